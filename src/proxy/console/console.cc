#include "proxy/console/console.h"

#include <algorithm>
#include <array>
#include <utility>

#include "cluster/workload/filter_shape.h"
#include "common/base/status.h"
#include "document/builder.h"
#include "document/extended_json.h"
#include "net/rpc/headers.h"
#include "proxy/console/api.h"
#include "proxy/console/page_files.h"

namespace terrane::console {
namespace {

constexpr std::string_view kJsonType = "application/json";
constexpr std::array<std::pair<std::string_view, std::string_view>, 4> kFileTypes = {
    {{".html", "text/html; charset=utf-8"},
     {".js", "text/javascript; charset=utf-8"},
     {".css", "text/css; charset=utf-8"},
     {".svg", "image/svg+xml"}}};

web::HttpResponse AnswerWithFile(const std::string& asked) {
  const std::string path = asked == "/" ? "/index.html" : asked;
  const std::optional<std::string_view> content = PageFile(path);
  for (const auto& [ending, type] : kFileTypes) {
    if (content && path.ends_with(ending)) return {200, std::string(*content), type};
  }
  return {404, "there is no such page; the console is at /\n"};
}

// An error of the database is an answer like any other. With an HTTP error, browsers would log it as a fault of the page.
std::string ErrorJson(const absl::Status& error) {
  document::Builder json;
  json.Append("error", workload::Excerpt(MessageOf(error), 2000))
      .Append("code", absl::StatusCodeToString(error.code()));
  return document::ToRelaxedJson(json.Finish());
}

}  // namespace

web::Handler MakeConsole(proxy::Entrance proxy) {
  return [proxy = std::move(proxy)](web::HttpRequest& request) -> web::HttpResponse {
    constexpr std::string_view kApi = "/api/";
    if (!request.path.starts_with(kApi))
      return request.method == "GET" || request.method == "HEAD" ? AnswerWithFile(request.path)
                                                                 : web::HttpResponse{405, "expected GET\n"};
    if (request.method != "POST" || !request.Header("content-type").starts_with(kJsonType))
      return {415, "expected POST with the content type application/json\n"};
    const std::string_view authorization = request.Header(rpc::kAuthorizationKey);
    if (authorization.starts_with(rpc::kBearer)) request.origin.token = authorization.substr(rpc::kBearer.size());
    const absl::StatusOr<std::string> answer =
        CallApi(proxy, std::string_view(request.path).substr(kApi.size()), request.body, &request.origin);
    return {200, answer.ok() ? *answer : ErrorJson(answer.status()), kJsonType};
  };
}

}  // namespace terrane::console
