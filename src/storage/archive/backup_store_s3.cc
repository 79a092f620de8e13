#include "storage/archive/backup_store_s3.h"

#include <openssl/evp.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <chrono>
#include <thread>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "common/base/status.h"
#include "common/base/utf8.h"
#include "common/runtime/process.h"
#include "storage/archive/aws_xml.h"
#include "storage/archive/curl_library.h"
#include "storage/archive/s3_errors.h"
#include "storage/archive/s3_keys.h"

namespace terrane::archive {
namespace {

constexpr std::chrono::milliseconds kFirstS3Pause(100);
constexpr std::chrono::milliseconds kLongestS3Pause(2000);
// An address that has never answered is more likely wrong than busy.
constexpr std::chrono::milliseconds kPatienceWithUnknownStore(2000);

std::string S3ContentMd5(std::string_view body) {
  std::array<unsigned char, EVP_MAX_MD_SIZE> hash{};
  unsigned size = 0;
  EVP_Digest(body.data(), body.size(), hash.data(), &size, EVP_md5(), nullptr);
  return absl::Base64Escape({reinterpret_cast<const char*>(hash.data()), size});
}

class S3Store final : public BackupStore {
 public:
  S3Store(S3Place place, std::unique_ptr<S3KeySource> keys, HttpClient::Options options,
          std::chrono::milliseconds patience)
      : place_(std::move(place)), keys_(std::move(keys)), http_(std::move(options)), patience_(patience) {}

  std::string PathOf(std::string_view name) const override {
    std::string path = StrCat(kS3Scheme, place_.bucket, "/", place_.prefix, name);
    if (name.empty()) path.pop_back();
    return path;
  }

  absl::StatusOr<std::string> Read(const std::string& name, size_t offset, size_t most) const override {
    HttpRequest request{.address = place_.AddressOf(name)};
    if (most != kWholeFile || offset != 0)
      request.headers["range"] = StrCat("bytes=", offset, "-", most == kWholeFile ? "" : StrCat(offset + most - 1));
    request.most_bytes = most == kWholeFile ? most : std::max(request.most_bytes, offset + most);
    TERRANE_ASSIGN_OR_RETURN(HttpAnswer answer, Send(request));
    if (answer.code == 416) return std::string();  // the file ends before `offset`
    TERRANE_RETURN_IF_ERROR(StatusOf(answer, request, name));
    // A server may ignore the range.
    if (answer.code == 200) answer.body.erase(0, offset);
    if (answer.body.size() > most) answer.body.resize(most);
    return std::move(answer.body);
  }

  absl::StatusOr<bool> IsEmpty() const override {
    bool is_empty = true;
    TERRANE_RETURN_IF_ERROR(VisitObjects("", {{"max-keys", "2"}}, [&is_empty](const std::string& key, int64_t) {
      // Consoles create a folder as an object whose name ends with a slash.
      is_empty = key.ends_with('/');
      return is_empty;
    }));
    return is_empty;
  }

  absl::StatusOr<Sizes> List(const std::string& folder) const override {
    Sizes names;
    TERRANE_RETURN_IF_ERROR(VisitObjects(folder, {}, [&](const std::string& key, int64_t size) {
      // The store may spell the prefix otherwise, but not the names that backups give.
      if (const size_t begin = key.rfind(folder); begin != std::string::npos) names[key.substr(begin)] = size;
      return true;
    }));
    return names;
  }

  v1::ArchivePlace Describe() const override {
    v1::ArchivePlace place = place_.ToProto();
    if (place.bucket().empty()) return place;
    const std::string& ca_file = http_.options().ca_file;
    const std::string authorities = ca_file.empty() ? "" : ReadWholeFile(ca_file).value_or("");
    if (IsUtf8(authorities)) place.set_authorities(authorities);
    const AwsKeys keys = keys_->Get().keys;
    place.mutable_credentials()->set_id(keys.id);
    place.mutable_credentials()->set_secret(keys.secret);
    place.mutable_credentials()->set_session_token(keys.session_token);
    return place;
  }

  absl::Status BeginWriting() override { return absl::OkStatus(); }

  absl::Status Write(const std::string& name, std::string_view content) override {
    const HttpRequest request = PutOf(name, content);
    TERRANE_ASSIGN_OR_RETURN(const HttpAnswer answer, Send(request));
    return StatusOf(answer, request, name);
  }

  absl::StatusOr<Version> VersionOf(const std::string& name) const override {
    const HttpRequest request{.address = place_.AddressOf(name), .headers = {{"range", "bytes=0-0"}}};
    TERRANE_ASSIGN_OR_RETURN(const HttpAnswer answer, Send(request));
    const absl::Status status = answer.code == 416 ? absl::OkStatus() : StatusOf(answer, request, name);
    if (absl::IsNotFound(status)) return kNoFile;
    TERRANE_RETURN_IF_ERROR(status);
    return Version(answer.Header("etag"));
  }

  absl::StatusOr<bool> WriteIf(const std::string& name, std::string_view content, const Version& expected) override {
    if (expected != "" && !lacks_conditions_) {
      HttpRequest request = PutOf(name, content);
      request.headers[expected ? "if-match" : "if-none-match"] = expected.value_or("*");
      TERRANE_ASSIGN_OR_RETURN(const HttpAnswer answer, Send(request));
      if (answer.is_success()) return true;
      const bool may_dislike_condition =
          answer.code == 412 || answer.code == 404 || answer.code == 400 || answer.code == 501;
      if (!may_dislike_condition) return StatusOf(answer, request, name);
      TERRANE_ASSIGN_OR_RETURN(const Version present, VersionOf(name));
      if (present != expected) return Has(name, content);  // an attempt whose answer was lost may have written it
    }
    // The condition holds, so the store does not understand it. Or it has refused for another cause, and does so again.
    TERRANE_RETURN_IF_ERROR(Write(name, content));
    if (expected != "") lacks_conditions_ = true;
    return true;
  }

  absl::Status Remove(const std::string& name) override {
    const HttpRequest request{.method = "DELETE", .address = place_.AddressOf(name)};
    TERRANE_ASSIGN_OR_RETURN(const HttpAnswer answer, Send(request));
    const absl::Status status = StatusOf(answer, request, name);
    return absl::IsNotFound(status) ? absl::OkStatus() : status;
  }

 private:
  absl::StatusOr<bool> Has(const std::string& name, std::string_view content) const {
    const absl::StatusOr<std::string> stored = Read(name, 0, content.size() + 1);
    if (!stored.ok() && !absl::IsNotFound(stored.status())) return stored.status();
    return stored.ok() && *stored == content;
  }

  HttpRequest PutOf(const std::string& name, std::string_view content) const {
    HttpRequest request{.method = "PUT", .address = place_.AddressOf(name), .body = content};
    request.headers["content-type"] = "application/octet-stream";
    request.headers["content-md5"] = S3ContentMd5(content);  // Amazon demands it for buckets with Object Lock
    if (!place_.encryption.empty()) request.headers["x-amz-server-side-encryption"] = place_.encryption;
    if (!place_.kms_key.empty()) request.headers["x-amz-server-side-encryption-aws-kms-key-id"] = place_.kms_key;
    return request;
  }

  // Until `visit` returns false. A page may be empty although more follow.
  absl::Status VisitObjects(const std::string& folder, HttpFields query,
                            const std::function<bool(const std::string& key, int64_t size)>& visit) const {
    HttpRequest request{.address = place_.AddressOfBucket(), .query = std::move(query)};
    request.query["list-type"] = "2";
    request.query["prefix"] = place_.prefix + folder;
    while (true) {
      TERRANE_ASSIGN_OR_RETURN(const HttpAnswer answer, Send(request));
      TERRANE_RETURN_IF_ERROR(StatusOf(answer, request, folder));
      std::string key;
      for (const std::string_view object : XmlElements(answer.body, "Contents")) {
        key = XmlText(object, "Key");
        int64_t size = 0;
        if (!absl::SimpleAtoi(XmlText(object, "Size"), &size)) size = 0;
        if (!visit(key, size)) return absl::OkStatus();
      }
      if (XmlText(answer.body, "IsTruncated") != "true") return absl::OkStatus();
      const std::string token = XmlText(answer.body, "NextContinuationToken");
      const std::string& next = token.empty() ? key : token;
      if (next.empty() ||
          std::exchange(request.query[token.empty() ? "start-after" : "continuation-token"], next) == next)
        return FailedPrecondition(PathOf(folder),
                                  ": the store's list has more files, but does not say where it continues");
    }
  }

  absl::Status StatusOf(const HttpAnswer& answer, const HttpRequest& request, const std::string& name) const {
    if (answer.is_success()) return absl::OkStatus();
    return StatusOfAnswer(answer, request, place_, PathOf(name), keys_->Get().origin);
  }

  absl::StatusOr<HttpAnswer> Send(const HttpRequest& request) const {
    const auto began = std::chrono::steady_clock::now();
    bool renewed = false;
    for (std::chrono::milliseconds pause = kFirstS3Pause;; pause = std::min(2 * pause, kLongestS3Pause)) {
      const AwsKeys keys = keys_->Get().keys;
      HttpRequest with_signature = request;
      SignForAws(keys, place_.region, "s3", std::chrono::system_clock::now(), &with_signature);
      absl::StatusOr<HttpAnswer> answer = http_.Send(with_signature);
      if (answer.ok()) has_answered_ = true;
      if (answer.ok() && RefusesKeys(*answer) && !std::exchange(renewed, true)) {
        TERRANE_ASSIGN_OR_RETURN(const bool has_others, keys_->Renew(keys));
        if (has_others) continue;
      }
      const bool may_pass = answer.ok() ? IsBusyAnswer(*answer) : absl::IsUnavailable(answer.status());
      const auto limit = began + (has_answered_ ? patience_ : kPatienceWithUnknownStore);
      // A single attempt can take all the time.
      if (!may_pass || (pause > kFirstS3Pause && std::chrono::steady_clock::now() >= limit)) {
        if (answer.ok() || absl::IsCancelled(answer.status())) return answer;
        return Annotate(answer.status(), "the store at " + place_.endpoint.ToString());
      }
      if (http_.options().cancelled && http_.options().cancelled()) return absl::CancelledError("interrupted");
      std::this_thread::sleep_for(pause);
    }
  }

  const S3Place place_;
  const std::unique_ptr<S3KeySource> keys_;
  const HttpClient http_;
  const std::chrono::milliseconds patience_;
  mutable std::atomic<bool> has_answered_{false};
  std::atomic<bool> lacks_conditions_{false};
};

}  // namespace

absl::StatusOr<std::unique_ptr<BackupStore>> OpenS3Store(std::string_view name, const S3Options& options,
                                                         std::chrono::milliseconds patience,
                                                         std::function<bool()> cancelled) {
  const AwsSettings settings(AwsSettings::OfThisProcess());
  absl::StatusOr<S3Place> place = S3Place::Parse(name, options, settings);
  // The profile may have the address.
  if (const absl::Status profile = settings.FindProfile(settings.profile_name()).status();
      !place.ok() && !profile.ok() && (!absl::IsNotFound(profile) || !settings.Variable("AWS_PROFILE").empty()))
    return InvalidArgument(MessageOf(place.status()), ". Also, ", MessageOf(profile));
  TERRANE_RETURN_IF_ERROR(place.status());
  TERRANE_ASSIGN_OR_RETURN(std::unique_ptr<S3KeySource> keys,
                           S3KeySource::Find(settings.environment(), options.instance_role));
  TERRANE_RETURN_IF_ERROR(Curl().status);
  HttpClient::Options http = settings.HttpOptions();
  http.cancelled = std::move(cancelled);
  return std::make_unique<S3Store>(*std::move(place), std::move(keys), std::move(http), patience);
}

absl::StatusOr<std::unique_ptr<BackupStore>> OpenS3Store(const v1::ArchivePlace& described,
                                                         std::chrono::milliseconds patience,
                                                         std::function<bool()> cancelled) {
  TERRANE_ASSIGN_OR_RETURN(S3Place place, S3Place::FromProto(described));
  TERRANE_RETURN_IF_ERROR(Curl().status);
  const v1::ArchivePlace::Keys& given = described.credentials();
  auto keys = std::make_unique<S3KeySource>(
      S3KeySource::Found{{given.id(), given.secret(), given.session_token()}, "the command"});
  const HttpClient::Options http{.authorities = described.authorities(), .cancelled = std::move(cancelled)};
  return std::make_unique<S3Store>(std::move(place), std::move(keys), http, patience);
}

}  // namespace terrane::archive
