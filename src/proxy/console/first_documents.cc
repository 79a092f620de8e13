#include "proxy/console/first_documents.h"

#include <future>
#include <memory>
#include <utility>

#include "cluster/workload/filter_shape.h"
#include "common/base/status.h"
#include "document/builder.h"
#include "document/extended_json.h"

namespace terrane::console {
namespace {

constexpr int kShownDocuments = 50;
constexpr size_t kShownBytes = 20'000;  // of each

struct ShownDocuments final : proxy::FindStream {
  void Write(proxy::FoundPage page) override {
    for (const std::string_view document : page.documents) {
      more = shown.size() == kShownDocuments;
      if (!more) shown.Add(workload::Excerpt(document, kShownBytes));
    }
  }

  document::ArrayBuilder shown;
  bool more = false;
};

}  // namespace

absl::StatusOr<std::string> FirstDocuments(const proxy::DocumentHandlers& handlers, const frames::Call& call,
                                           const v1::FindRequest& find) {
  v1::FindRequest request = find;
  request.set_format(v1::EXTENDED_JSON);
  request.set_limit(kShownDocuments + 1);
  ShownDocuments stream;
  const auto ended = std::make_shared<std::promise<absl::Status>>();
  std::future<absl::Status> status = ended->get_future();
  handlers.Find(call, &request, &stream, [ended](absl::Status end) { ended->set_value(std::move(end)); });
  TERRANE_RETURN_IF_ERROR(status.get());
  return document::ToRelaxedJson(
      document::Builder().Append("documents", stream.shown).Append("more", stream.more).Finish());
}

}  // namespace terrane::console
