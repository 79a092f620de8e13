#include "net/web/request_reader.h"

#include <utility>

#include "absl/strings/ascii.h"
#include "common/base/strings.h"

namespace terrane::web {

RequestReader::RequestReader() {
  http_parser_init(&parser_, HTTP_REQUEST);
  parser_.data = this;
}

void RequestReader::EndHeader() {
  if (!value_) return;
  request_.headers[absl::AsciiStrToLower(std::exchange(name_, ""))] = *std::exchange(value_, std::nullopt);
}

const http_parser_settings& RequestReader::Callbacks() {
  static const http_parser_settings callbacks = {
      .on_url =
          [](http_parser* parser, const char* bytes, size_t size) {
            Of(parser).request_.path.append(bytes, size);
            return 0;
          },
      .on_header_field =
          [](http_parser* parser, const char* bytes, size_t size) {
            Of(parser).EndHeader();
            Of(parser).name_.append(bytes, size);
            return 0;
          },
      .on_header_value =
          [](http_parser* parser, const char* bytes, size_t size) {
            std::optional<std::string>& value = Of(parser).value_;
            (value ? *value : value.emplace()).append(bytes, size);
            return 0;
          },
      .on_headers_complete =
          [](http_parser* parser) {
            Of(parser).EndHeader();
            return 0;
          },
      .on_body =
          [](http_parser* parser, const char* bytes, size_t size) {
            Of(parser).request_.body.append(bytes, size);
            return 0;
          },
      .on_message_complete =
          [](http_parser* parser) {
            Of(parser).complete_ = true;
            http_parser_pause(parser, 1);  // a further request on this connection is not read
            return 0;
          }};
  return callbacks;
}

std::optional<HttpResponse> RequestReader::Take(std::string_view bytes) {
  bytes_ += bytes.size();
  if (bytes_ > kMostBytes) return HttpResponse{413, StrCat("a request may have up to ", kMostBytes >> 10, " KiB\n")};
  http_parser_execute(&parser_, &Callbacks(), bytes.data(), bytes.size());
  if (complete_) {
    request_.method = http_method_str(static_cast<http_method>(parser_.method));
    request_.path.resize(std::min(request_.path.size(), request_.path.find('?')));
  } else if (HTTP_PARSER_ERRNO(&parser_) != HPE_OK) {
    return HttpResponse{
        400, StrCat("this is not an HTTP request: ", http_errno_description(HTTP_PARSER_ERRNO(&parser_)), "\n")};
  }
  return std::nullopt;
}

std::string Encode(const HttpResponse& response, bool with_body) {
  return StrCat(
      "HTTP/1.1 ", response.status, " ", http_status_str(static_cast<http_status>(response.status)),
      "\r\nContent-Type: ", response.type, "\r\nContent-Length: ", response.body.size(),
      "\r\nContent-Security-Policy: default-src 'self'; frame-ancestors 'none'; base-uri 'none'; form-action 'none'",
      "\r\nX-Content-Type-Options: nosniff\r\nCache-Control: no-store\r\nConnection: close\r\n\r\n",
      with_body ? std::string_view(response.body) : "");
}

}  // namespace terrane::web
