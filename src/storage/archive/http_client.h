// Sends single HTTP requests with libcurl, and keeps the connections.
#pragma once

#include <chrono>
#include <cstddef>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "common/base/mutex.h"

namespace terrane::archive {

struct HttpAddress {
  std::string scheme;  // "http" or "https"
  std::string host;    // with the port, unless that is the scheme's own
  std::string path;    // escaped; empty, or with a slash in front

  // nullopt: it is no such URL, or it has a user or a fragment. A query stays in `path`.
  static std::optional<HttpAddress> Parse(std::string_view url);
  std::string ToString() const { return scheme + "://" + host + path; }
};

using HttpFields = std::map<std::string, std::string>;

struct HttpRequest {
  std::string method = "GET";
  HttpAddress address;
  HttpFields query;    // not escaped
  HttpFields headers;  // with names in lower case
  std::string_view body;
  size_t most_bytes = size_t{16} << 20;  // of the answer; the rest is not read
};

struct HttpAnswer {
  long code = 0;
  HttpFields headers;  // with names in lower case
  std::string body;

  bool is_success() const { return code / 100 == 2; }
  // Empty: there is none.
  std::string Header(const std::string& name) const { return headers.contains(name) ? headers.at(name) : ""; }
};

// Escapes all but letters, digits and - . _ ~
std::string EscapeForUrl(std::string_view text, bool keeps_slashes = false);
// "a=1&b=2", escaped and in the order of the names.
std::string QueryText(const HttpFields& query);

// Thread-safe.
class HttpClient {
 public:
  struct Options {
    std::string ca_file;
    std::string authorities;  // PEM, instead of that file
    std::chrono::seconds connect_time{10};
    std::chrono::seconds longest_silence{60};
    bool avoids_proxies = false;      // whatever the environment says
    std::function<bool()> cancelled;  // may be null. It does not end a DELETE, which cleans up
  };
  explicit HttpClient(Options options) : options_(std::move(options)) {}
  ~HttpClient();
  HttpClient(const HttpClient&) = delete;
  HttpClient& operator=(const HttpClient&) = delete;

  // Blocks. kUnavailable: there is no answer, but another attempt may get one.
  absl::StatusOr<HttpAnswer> Send(const HttpRequest& request) const;
  const Options& options() const { return options_; }

 private:
  absl::StatusOr<HttpAnswer> SendWith(void* handle, const HttpRequest& request) const;

  const Options options_;
  mutable Mutex mutex_;
  mutable std::vector<void*> idle_ ABSL_GUARDED_BY(mutex_);  // handles of libcurl
};

}  // namespace terrane::archive
