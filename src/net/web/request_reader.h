// Reads one HTTP request from pieces of any size. Pure.
#pragma once

#include <http_parser.h>

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "net/web/http.h"

namespace terrane::web {

class RequestReader {
 public:
  static constexpr size_t kMostBytes = size_t{256} << 10;  // of headers and body together

  RequestReader();
  RequestReader(const RequestReader&) = delete;
  RequestReader& operator=(const RequestReader&) = delete;

  // Returns the response if the request is refused. Do not call it again after that, or when the request is complete.
  std::optional<HttpResponse> Take(std::string_view bytes);
  bool complete() const { return complete_; }
  HttpRequest& request() { return request_; }

 private:
  static RequestReader& Of(http_parser* parser) { return *static_cast<RequestReader*>(parser->data); }
  static const http_parser_settings& Callbacks();
  void EndHeader();

  http_parser parser_{};
  HttpRequest request_;
  std::string name_;  // of the header that is being read
  std::optional<std::string> value_;
  size_t bytes_ = 0;
  bool complete_ = false;
};

// The bytes to send. They tell the browser to run only this server's own scripts, and to close the connection.
std::string Encode(const HttpResponse& response, bool with_body);

}  // namespace terrane::web
