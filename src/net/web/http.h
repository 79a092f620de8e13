// A request and its response, as the handlers of the HTTP port see them.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "net/frames/origin.h"

namespace terrane::web {

struct HttpRequest {
  std::string method;
  std::string path;                                         // without the query
  std::map<std::string, std::string, std::less<>> headers;  // by their names in lower case
  std::string body;
  frames::Origin origin;

  // Empty: there is none.
  std::string_view Header(std::string_view name) const {
    const auto found = headers.find(name);
    return found == headers.end() ? std::string_view() : found->second;
  }
};

struct HttpResponse {
  int status = 200;
  std::string body;
  std::string_view type = "text/plain; charset=utf-8";
};

// Runs on a worker, so it may block.
using Handler = std::function<HttpResponse(HttpRequest&)>;

}  // namespace terrane::web
