#include "storage/archive/backup_store_s3.h"

#include <openssl/evp.h>
#include <openssl/sha.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <chrono>
#include <thread>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_format.h"
#include "common/base/mutex.h"
#include "common/base/status.h"
#include "common/base/utf8.h"
#include "common/runtime/process.h"
#include "storage/archive/curl_library.h"
#include "storage/archive/s3_keys.h"

namespace terrane::archive {
namespace {

constexpr std::chrono::milliseconds kFirstS3Pause(100);
constexpr std::chrono::milliseconds kLongestS3Pause(2000);
// An address that has never answered is more likely wrong than busy.
constexpr std::chrono::milliseconds kPatienceWithUnknownStore(2000);
constexpr long kS3ConnectSeconds = 10;
constexpr long kS3SilenceSeconds = 60;
constexpr size_t kLongestS3Answer = size_t{16} << 20;  // that is no file

struct S3Place {
  std::string endpoint;  // without a slash at the end
  std::string bucket;
  std::string prefix;  // empty, or with a slash at the end
  std::string region;
  std::string ca_file;
  std::string authorities;  // PEM, instead of that file
};

struct S3Request {
  const char* method = "GET";
  std::string target;                    // what follows the bucket in the URL
  std::string_view body;                 // of a PUT
  std::string range;                     // "0-99"; empty: everything
  size_t most_bytes = kLongestS3Answer;  // the rest of the answer is not read
};
struct S3Answer {
  long code = 0;
  std::string body;
  size_t most_bytes = 0;
};

// libcurl 7.88 signs the URL as it is, so the URL must have the encoding that the signature prescribes.
std::string S3Escape(std::string_view text, bool keep_slashes) {
  std::string escaped;
  for (const char c : text) {
    const auto byte = static_cast<unsigned char>(c);
    if (absl::ascii_isalnum(byte) || c == '-' || c == '.' || c == '_' || c == '~' || (c == '/' && keep_slashes)) {
      escaped.push_back(c);
    } else {
      absl::StrAppendFormat(&escaped, "%%%02X", byte);
    }
  }
  return escaped;
}

std::string S3PayloadHash(std::string_view body) {
  std::array<unsigned char, SHA256_DIGEST_LENGTH> hash{};
  SHA256(reinterpret_cast<const unsigned char*>(body.data()), body.size(), hash.data());
  std::string hex;
  for (const unsigned char byte : hash) absl::StrAppendFormat(&hex, "%02x", byte);
  return hex;
}

std::string S3ContentMd5(std::string_view body) {
  std::array<unsigned char, EVP_MAX_MD_SIZE> hash{};
  unsigned size = 0;
  EVP_Digest(body.data(), body.size(), hash.data(), &size, EVP_md5(), nullptr);
  return absl::Base64Escape({reinterpret_cast<const char*>(hash.data()), size});
}

// The text of an element of an error's XML, such as Code. Empty: there is none.
std::string_view S3ErrorPart(std::string_view xml, std::string_view element) {
  const size_t tag = xml.find(StrCat("<", element, ">"));
  if (tag == std::string_view::npos) return "";
  xml.remove_prefix(tag + element.size() + 2);
  return xml.substr(0, std::min<size_t>(xml.find('<'), 300));
}

class S3Store final : public BackupStore {
 public:
  S3Store(S3Place place, std::unique_ptr<S3KeySource> keys, std::chrono::milliseconds patience,
          std::function<bool()> cancelled)
      : place_(std::move(place)), keys_(std::move(keys)), patience_(patience), cancelled_(std::move(cancelled)) {}
  ~S3Store() override {
    for (CURL* const handle : idle_) curl_.easy_cleanup(handle);
  }

  std::string PathOf(std::string_view name) const override {
    std::string path = StrCat(kS3Scheme, place_.bucket, "/", place_.prefix, name);
    if (name.empty()) path.pop_back();
    return path;
  }

  absl::StatusOr<std::string> Read(const std::string& name, size_t offset, size_t most) const override {
    S3Request request{.target = TargetOf(name)};
    if (most != kWholeFile) {
      request.range = StrCat(offset, "-", offset + most - 1);
    } else if (offset != 0) {
      request.range = StrCat(offset, "-");
    }
    request.most_bytes = most == kWholeFile ? most : std::max(request.most_bytes, offset + most);
    TERRANE_ASSIGN_OR_RETURN(S3Answer answer, Send(request));
    if (answer.code == 416) return std::string();  // the file ends before `offset`
    TERRANE_RETURN_IF_ERROR(StatusOf(answer, name));
    // A server may ignore the range.
    if (answer.code == 200) answer.body.erase(0, offset);
    if (answer.body.size() > most) answer.body.resize(most);
    return std::move(answer.body);
  }

  absl::StatusOr<bool> IsEmpty() const override {
    const std::string query = "?list-type=2&max-keys=2&prefix=" + S3Escape(place_.prefix, false);
    TERRANE_ASSIGN_OR_RETURN(const S3Answer answer, Send({.target = query}));
    TERRANE_RETURN_IF_ERROR(StatusOf(answer, ""));
    const size_t first = answer.body.find("<Key>");
    if (first == std::string::npos) return true;
    // Consoles create a folder as an object whose name ends with a slash.
    return first == answer.body.rfind("<Key>") && answer.body.find("/</Key>") != std::string::npos;
  }

  absl::StatusOr<Sizes> List(const std::string& folder) const override {
    const std::string query = "?list-type=2&prefix=" + S3Escape(place_.prefix + folder, false);
    Sizes names;
    for (size_t known = SIZE_MAX; std::exchange(known, names.size()) != names.size();) {
      const std::string after =
          names.empty() ? "" : "&start-after=" + S3Escape(place_.prefix + names.rbegin()->first, false);
      TERRANE_ASSIGN_OR_RETURN(const S3Answer answer, Send({.target = query + after}));
      TERRANE_RETURN_IF_ERROR(StatusOf(answer, folder));
      const std::string_view xml = answer.body;
      // XML may have escaped the prefix, but not the names that backups give.
      for (size_t end = xml.find("</Key>"); end != std::string::npos; end = xml.find("</Key>", end + 1)) {
        const size_t begin = xml.rfind(folder, end);
        const size_t object = xml.rfind("<Contents>", end);
        if (begin == std::string::npos || object == std::string::npos) continue;
        int64_t& size = names[std::string(xml.substr(begin, end - begin))];
        if (!absl::SimpleAtoi(std::string(S3ErrorPart(xml.substr(object), "Size")), &size)) size = 0;
      }
      if (S3ErrorPart(xml, "IsTruncated") != "true") break;
    }
    return names;
  }

  v1::ArchivePlace Describe() const override {
    v1::ArchivePlace place;
    const std::string authorities = place_.ca_file.empty() ? "" : ReadWholeFile(place_.ca_file).value_or("");
    if (!IsUtf8(place_.bucket + place_.prefix)) return place;
    place.set_bucket(place_.bucket);
    place.set_prefix(place_.prefix);
    place.set_endpoint(place_.endpoint);
    place.set_region(place_.region);
    if (IsUtf8(authorities)) place.set_authorities(authorities);
    const S3Keys keys = keys_->Get();
    place.mutable_credentials()->set_id(keys.id);
    place.mutable_credentials()->set_secret(keys.secret);
    place.mutable_credentials()->set_session_token(keys.session_token);
    return place;
  }

  absl::Status BeginWriting() override { return absl::OkStatus(); }

  absl::Status Write(const std::string& name, std::string_view content) override {
    TERRANE_ASSIGN_OR_RETURN(const S3Answer answer, Send({.method = "PUT", .target = TargetOf(name), .body = content}));
    return StatusOf(answer, name);
  }

  absl::Status Remove(const std::string& name) override {
    TERRANE_ASSIGN_OR_RETURN(const S3Answer answer, Send({.method = "DELETE", .target = TargetOf(name)}));
    const absl::Status status = StatusOf(answer, name);
    return absl::IsNotFound(status) ? absl::OkStatus() : status;
  }

 private:
  std::string TargetOf(const std::string& name) const { return "/" + S3Escape(place_.prefix + name, true); }

  static bool IsBusy(const S3Answer& answer) {
    if (answer.code == 400) return S3ErrorPart(answer.body, "Code") == "RequestTimeout";
    return answer.code == 408 || answer.code == 429 || (answer.code >= 500 && answer.code != 501);
  }

  static bool RefusesKeys(const S3Answer& answer) {
    if (answer.code == 400) return S3ErrorPart(answer.body, "Code").find("Token") != std::string_view::npos;
    return answer.code == 401 || answer.code == 403;
  }

  absl::Status StatusOf(const S3Answer& answer, const std::string& name) const {
    if (answer.code / 100 == 2) return absl::OkStatus();
    const std::string_view code = S3ErrorPart(answer.body, "Code");
    if (code == "NoSuchBucket")
      return FailedPrecondition(place_.endpoint, " has no bucket ", place_.bucket, "; create it first");
    if (answer.code == 404) return NotFound(PathOf(name), " does not exist");
    const std::string text = StrCat(PathOf(name), ": ", place_.endpoint, " answers ", answer.code, " ", code, " (",
                                    S3ErrorPart(answer.body, "Message"), ")");
    if (code == "ExpiredToken") return FailedPrecondition(text, "; TERRANE_S3_KEYS_COMMAND can renew the keys");
    if (answer.code == 401 || answer.code == 403)
      return absl::PermissionDeniedError(text + "; check AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_REGION");
    return IsBusy(answer) ? Unavailable(text) : FailedPrecondition(text);
  }

  absl::StatusOr<S3Answer> Send(const S3Request& request) const {
    const auto began = std::chrono::steady_clock::now();
    bool renewed = false;
    for (std::chrono::milliseconds pause = kFirstS3Pause;; pause = std::min(2 * pause, kLongestS3Pause)) {
      const S3Keys keys = keys_->Get();
      CURL* const handle = TakeHandle();
      if (handle == nullptr) return absl::ResourceExhaustedError("libcurl cannot begin a request");
      absl::StatusOr<S3Answer> answer = SendOnce(handle, request, keys);
      curl_.easy_reset(handle);
      {
        MutexLock lock(mutex_);
        idle_.push_back(handle);
      }
      if (answer.ok()) has_answered_ = true;
      if (answer.ok() && RefusesKeys(*answer) && !std::exchange(renewed, true)) {
        TERRANE_ASSIGN_OR_RETURN(const bool has_others, keys_->Renew(keys));
        if (has_others) continue;
      }
      const bool may_pass = answer.ok() ? IsBusy(*answer) : absl::IsUnavailable(answer.status());
      const auto limit = began + (has_answered_ ? patience_ : kPatienceWithUnknownStore);
      // A single attempt can take all the time.
      if (!may_pass || (pause > kFirstS3Pause && std::chrono::steady_clock::now() >= limit)) return answer;
      if (cancelled_ && cancelled_()) return absl::CancelledError("interrupted");
      std::this_thread::sleep_for(pause);
    }
  }

  // A handle keeps its connection for the next request.
  CURL* TakeHandle() const {
    MutexLock lock(mutex_);
    if (idle_.empty()) return curl_.easy_init();
    CURL* const handle = idle_.back();
    idle_.pop_back();
    return handle;
  }

  static size_t Receive(char* bytes, size_t, size_t size, void* target) {
    S3Answer& answer = *static_cast<S3Answer*>(target);
    return answer.body.append(bytes, size).size() > answer.most_bytes ? 0 : size;
  }
  static int AskCancelled(void* store, curl_off_t, curl_off_t, curl_off_t, curl_off_t) {
    const std::function<bool()>& cancelled = static_cast<const S3Store*>(store)->cancelled_;
    return cancelled && cancelled() ? 1 : 0;
  }

  absl::StatusOr<S3Answer> SendOnce(CURL* handle, const S3Request& request, const S3Keys& keys) const {
    CURLcode code = CURLE_OK;
    const auto set = [&](CURLoption option, auto value) {
      if (code == CURLE_OK) code = curl_.easy_setopt(handle, option, value);
    };
    // The server compares the body with this hash, so it stores nothing that was damaged on the way.
    curl_slist* headers = curl_.slist_append(nullptr, ("x-amz-content-sha256: " + S3PayloadHash(request.body)).c_str());
    if (!keys.session_token.empty())
      headers = curl_.slist_append(headers, ("x-amz-security-token: " + keys.session_token).c_str());
    if (std::string_view(request.method) == "PUT") {
      headers = curl_.slist_append(headers, "content-type: application/octet-stream");
      // Amazon demands it for buckets with Object Lock.
      headers = curl_.slist_append(headers, ("content-md5: " + S3ContentMd5(request.body)).c_str());
      set(CURLOPT_POSTFIELDSIZE_LARGE, static_cast<curl_off_t>(request.body.size()));
      set(CURLOPT_POSTFIELDS, request.body.empty() ? "" : request.body.data());
    }
    S3Answer answer{.most_bytes = request.most_bytes};
    std::array<char, CURL_ERROR_SIZE> cause{};
    set(CURLOPT_URL, StrCat(place_.endpoint, "/", S3Escape(place_.bucket, false), request.target).c_str());
    set(CURLOPT_CUSTOMREQUEST, request.method);
    set(CURLOPT_HTTPHEADER, headers);
    if (!request.range.empty()) set(CURLOPT_RANGE, request.range.c_str());
    set(CURLOPT_AWS_SIGV4, StrCat("aws:amz:", place_.region, ":s3").c_str());
    set(CURLOPT_USERNAME, keys.id.c_str());
    set(CURLOPT_PASSWORD, keys.secret.c_str());
    if (!place_.ca_file.empty()) set(CURLOPT_CAINFO, place_.ca_file.c_str());
    curl_blob authorities{const_cast<char*>(place_.authorities.data()), place_.authorities.size(), CURL_BLOB_COPY};
    if (!place_.authorities.empty()) set(CURLOPT_CAINFO_BLOB, &authorities);
    set(CURLOPT_NOSIGNAL, 1L);
    set(CURLOPT_CONNECTTIMEOUT, kS3ConnectSeconds);
    set(CURLOPT_LOW_SPEED_LIMIT, 1L);
    set(CURLOPT_LOW_SPEED_TIME, kS3SilenceSeconds);
    set(CURLOPT_WRITEFUNCTION, &Receive);
    set(CURLOPT_WRITEDATA, &answer);
    set(CURLOPT_XFERINFOFUNCTION, &AskCancelled);
    set(CURLOPT_XFERINFODATA, this);
    // An interrupted command may still remove what it has written.
    set(CURLOPT_NOPROGRESS, std::string_view(request.method) == "DELETE" ? 1L : 0L);
    set(CURLOPT_ERRORBUFFER, cause.data());
    if (code == CURLE_OK) code = curl_.easy_perform(handle);
    if (code == CURLE_OK || answer.body.size() > answer.most_bytes)
      code = curl_.easy_getinfo(handle, CURLINFO_RESPONSE_CODE, &answer.code);
    curl_.slist_free_all(headers);
    if (code == CURLE_OK) return answer;
    if (code == CURLE_ABORTED_BY_CALLBACK) return absl::CancelledError("interrupted");
    const bool lasts = code == CURLE_PEER_FAILED_VERIFICATION || code == CURLE_SSL_CACERT_BADFILE ||
                       code == CURLE_URL_MALFORMAT || code == CURLE_UNKNOWN_OPTION;
    return MakeStatus(lasts ? absl::StatusCode::kFailedPrecondition : absl::StatusCode::kUnavailable, "the store at ",
                      place_.endpoint, ": ", cause[0] == '\0' ? curl_.easy_strerror(code) : cause.data());
  }

  const CurlLibrary& curl_ = Curl();
  const S3Place place_;
  const std::unique_ptr<S3KeySource> keys_;
  const std::chrono::milliseconds patience_;
  mutable std::atomic<bool> has_answered_{false};
  const std::function<bool()> cancelled_;
  mutable Mutex mutex_;
  mutable std::vector<CURL*> idle_ ABSL_GUARDED_BY(mutex_);
};

bool IsS3Endpoint(const std::string& endpoint) {
  return (endpoint.starts_with("https://") || endpoint.starts_with("http://")) &&
         endpoint.find_first_of("@?#") == std::string::npos;
}

}  // namespace

absl::StatusOr<std::unique_ptr<BackupStore>> OpenS3Store(std::string_view place, std::string endpoint,
                                                         std::chrono::milliseconds patience,
                                                         std::function<bool()> cancelled) {
  std::string path(place.substr(kS3Scheme.size()));
  if (!path.ends_with('/')) path.push_back('/');
  for (const char* const odd : {"//", "/./", "/../"}) {
    if (("/" + path).find(odd) != std::string::npos)
      return InvalidArgument(place, " has a part that is empty, '.' or '..'; expected s3://BUCKET/PREFIX");
  }
  if (endpoint.empty()) endpoint = S3Variable("AWS_ENDPOINT_URL");
  if (endpoint.ends_with('/')) endpoint.pop_back();
  if (!IsS3Endpoint(endpoint)) {
    return InvalidArgument(place, " needs the address of its store in --s3-endpoint or AWS_ENDPOINT_URL; expected ",
                           "https://HOST[:PORT] or http://HOST[:PORT]");
  }
  const size_t slash = path.find('/');
  S3Place parts{.endpoint = std::move(endpoint),
                .bucket = path.substr(0, slash),
                .prefix = path.substr(slash + 1),
                .region = S3Variable("AWS_REGION"),
                .ca_file = S3Variable("AWS_CA_BUNDLE")};
  if (parts.region.empty()) parts.region = "us-east-1";
  TERRANE_ASSIGN_OR_RETURN(std::unique_ptr<S3KeySource> keys, S3KeySource::FromEnvironment());
  TERRANE_RETURN_IF_ERROR(Curl().status);
  return std::make_unique<S3Store>(std::move(parts), std::move(keys), patience, std::move(cancelled));
}

absl::StatusOr<std::unique_ptr<BackupStore>> OpenS3Store(const v1::ArchivePlace& place,
                                                         std::chrono::milliseconds patience,
                                                         std::function<bool()> cancelled) {
  if (!IsS3Endpoint(place.endpoint())) return InvalidArgument("endpoint: expected https://HOST or http://HOST");
  const v1::ArchivePlace::Keys& keys = place.credentials();
  // They become headers.
  if ((keys.id() + keys.session_token() + place.region()).find_first_of("\r\n") != std::string::npos)
    return InvalidArgument("credentials: they have a line break");
  TERRANE_RETURN_IF_ERROR(Curl().status);
  S3Place parts{.endpoint = place.endpoint(),
                .bucket = place.bucket(),
                .prefix = place.prefix(),
                .region = place.region(),
                .authorities = place.authorities()};
  auto source = std::make_unique<S3KeySource>(S3Keys{keys.id(), keys.secret(), keys.session_token()});
  return std::make_unique<S3Store>(std::move(parts), std::move(source), patience, std::move(cancelled));
}

}  // namespace terrane::archive
