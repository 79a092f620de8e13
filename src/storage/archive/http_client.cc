#include "storage/archive/http_client.h"

#include <algorithm>
#include <array>

#include "absl/strings/ascii.h"
#include "absl/strings/str_format.h"
#include "common/base/status.h"
#include "storage/archive/curl_library.h"

namespace terrane::archive {
namespace {

struct Reception {
  HttpAnswer answer;
  size_t most_bytes = 0;
};

size_t ReceiveBody(char* bytes, size_t, size_t size, void* target) {
  Reception& reception = *static_cast<Reception*>(target);
  return reception.answer.body.append(bytes, size).size() > reception.most_bytes ? 0 : size;
}

size_t ReceiveHeader(char* bytes, size_t, size_t size, void* target) {
  const absl::string_view line(bytes, size);
  if (const size_t colon = line.find(':'); colon != absl::string_view::npos) {
    static_cast<Reception*>(target)->answer.headers[absl::AsciiStrToLower(line.substr(0, colon))] =
        std::string(absl::StripAsciiWhitespace(line.substr(colon + 1)));
  }
  return size;
}

int AskCancelled(void* options, curl_off_t, curl_off_t, curl_off_t, curl_off_t) {
  const std::function<bool()>& cancelled = static_cast<const HttpClient::Options*>(options)->cancelled;
  return cancelled && cancelled() ? 1 : 0;
}

bool HasControlCharacter(std::string_view text) {
  return std::ranges::any_of(text, [](unsigned char byte) { return absl::ascii_iscntrl(byte); });
}

}  // namespace

std::optional<HttpAddress> HttpAddress::Parse(std::string_view url) {
  const size_t colon = url.find("://");
  if (colon == std::string_view::npos || url.find_first_of("@# ") != std::string_view::npos || HasControlCharacter(url))
    return std::nullopt;
  HttpAddress address{.scheme = std::string(url.substr(0, colon))};
  url.remove_prefix(colon + 3);
  address.host = url.substr(0, url.find('/'));
  address.path = url.substr(address.host.size());
  const std::string_view own_port = address.scheme == "https" ? ":443" : ":80";
  if (address.host.ends_with(own_port)) address.host.resize(address.host.size() - own_port.size());
  if ((address.scheme != "https" && address.scheme != "http") || address.host.empty()) return std::nullopt;
  return address;
}

std::string EscapeForUrl(std::string_view text, bool keeps_slashes) {
  std::string escaped;
  for (const char c : text) {
    const auto byte = static_cast<unsigned char>(c);
    if (absl::ascii_isalnum(byte) || c == '-' || c == '.' || c == '_' || c == '~' || (c == '/' && keeps_slashes)) {
      escaped.push_back(c);
    } else {
      absl::StrAppendFormat(&escaped, "%%%02X", byte);
    }
  }
  return escaped;
}

std::string QueryText(const HttpFields& query) {
  std::string text;
  for (const auto& [name, value] : query) StrAppend(&text, text.empty() ? "" : "&", name, "=", EscapeForUrl(value));
  return text;
}

HttpClient::~HttpClient() {
  for (CURL* const handle : idle_) Curl().easy_cleanup(handle);
}

absl::StatusOr<HttpAnswer> HttpClient::Send(const HttpRequest& request) const {
  TERRANE_RETURN_IF_ERROR(Curl().status);
  for (const auto& [name, value] : request.headers) {
    if (HasControlCharacter(value)) return InvalidArgument("the value for ", name, " has a control character");
  }
  MutexLock lock(mutex_);
  CURL* const handle = idle_.empty() ? Curl().easy_init() : idle_.back();
  if (!idle_.empty()) idle_.pop_back();
  lock.unlock();
  if (handle == nullptr) return absl::ResourceExhaustedError("libcurl cannot begin a request");
  absl::StatusOr<HttpAnswer> answer = SendWith(handle, request);
  Curl().easy_reset(handle);
  lock.lock();
  idle_.push_back(handle);
  return answer;
}

absl::StatusOr<HttpAnswer> HttpClient::SendWith(void* handle, const HttpRequest& request) const {
  const CurlLibrary& curl = Curl();
  CURLcode code = CURLE_OK;
  const auto set = [&](CURLoption option, auto value) {
    if (code == CURLE_OK) code = curl.easy_setopt(handle, option, value);
  };
  curl_slist* headers = nullptr;
  for (const auto& [name, value] : request.headers)
    headers = curl.slist_append(headers, StrCat(name, ": ", value).c_str());
  if (request.method == "PUT" || request.method == "POST") {
    set(CURLOPT_POSTFIELDSIZE_LARGE, static_cast<curl_off_t>(request.body.size()));
    set(CURLOPT_POSTFIELDS, request.body.empty() ? "" : request.body.data());
  }
  Reception reception{.most_bytes = request.most_bytes};
  std::array<char, CURL_ERROR_SIZE> cause{};
  set(CURLOPT_URL,
      StrCat(request.address.ToString(), request.query.empty() ? "" : "?", QueryText(request.query)).c_str());
  set(CURLOPT_CUSTOMREQUEST, request.method.c_str());
  set(CURLOPT_HTTPHEADER, headers);
  if (!options_.ca_file.empty()) set(CURLOPT_CAINFO, options_.ca_file.c_str());
  curl_blob authorities{const_cast<char*>(options_.authorities.data()), options_.authorities.size(), CURL_BLOB_COPY};
  if (!options_.authorities.empty()) set(CURLOPT_CAINFO_BLOB, &authorities);
  if (options_.avoids_proxies) set(CURLOPT_NOPROXY, "*");
  set(CURLOPT_NOSIGNAL, 1L);
  set(CURLOPT_CONNECTTIMEOUT, long{options_.connect_time.count()});
  set(CURLOPT_LOW_SPEED_LIMIT, 1L);
  set(CURLOPT_LOW_SPEED_TIME, long{options_.longest_silence.count()});
  set(CURLOPT_WRITEFUNCTION, &ReceiveBody);
  set(CURLOPT_WRITEDATA, &reception);
  set(CURLOPT_HEADERFUNCTION, &ReceiveHeader);
  set(CURLOPT_HEADERDATA, &reception);
  set(CURLOPT_XFERINFOFUNCTION, &AskCancelled);
  set(CURLOPT_XFERINFODATA, &options_);
  set(CURLOPT_NOPROGRESS, request.method == "DELETE" ? 1L : 0L);
  set(CURLOPT_ERRORBUFFER, cause.data());
  if (code == CURLE_OK) code = curl.easy_perform(handle);
  if (code == CURLE_OK || reception.answer.body.size() > reception.most_bytes)
    code = curl.easy_getinfo(handle, CURLINFO_RESPONSE_CODE, &reception.answer.code);
  curl.slist_free_all(headers);
  if (code == CURLE_OK) return std::move(reception.answer);
  if (code == CURLE_ABORTED_BY_CALLBACK) return absl::CancelledError("interrupted");
  const bool lasts = code == CURLE_PEER_FAILED_VERIFICATION || code == CURLE_SSL_CACERT_BADFILE ||
                     code == CURLE_URL_MALFORMAT || code == CURLE_UNKNOWN_OPTION;
  return MakeStatus(lasts ? absl::StatusCode::kFailedPrecondition : absl::StatusCode::kUnavailable,
                    cause[0] == '\0' ? curl.easy_strerror(code) : cause.data());
}

}  // namespace terrane::archive
