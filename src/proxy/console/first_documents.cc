#include "proxy/console/first_documents.h"

#include <future>
#include <memory>
#include <utility>

#include "cluster/workload/filter_shape.h"
#include "common/base/mutex.h"
#include "common/base/status.h"
#include "document/builder.h"
#include "document/extended_json.h"

namespace terrane::console {
namespace {

constexpr int kShownDocuments = 50;
constexpr size_t kShownBytes = 20'000;  // of each

// Has its own request and call, because the statement may use them after its answer.
class ShownDocuments final : public proxy::FindStream {
 public:
  ShownDocuments(const frames::Call& call, v1::FindRequest its_find)
      : find(std::move(its_find)), call_(call.deadline()) {
    call_.SetId(call.id());
    call_.SetUserRoles(call.user_roles());
    find.set_format(v1::EXTENDED_JSON);
    find.set_limit(kShownDocuments + 1);
  }

  const frames::Call& call() const override { return call_; }
  void Cancel() { call_.MarkCancelled(); }
  void WriteThen(proxy::FoundPage page, std::function<void(bool)> then) override {
    Take(page);
    then(true);
  }
  void WriteAndFinish(proxy::FoundPage page, absl::Status status) override {
    Take(page);
    Finish(std::move(status));
  }
  void Finish(absl::Status status) override {
    MutexLock lock(mutex_);
    if (std::exchange(finished_, true)) return;
    const std::string json =
        document::ToRelaxedJson(document::Builder().Append("documents", shown_).Append("more", more_).Finish());
    result.set_value(status.ok() ? absl::StatusOr<std::string>(json) : status);
  }

  v1::FindRequest find;
  std::promise<absl::StatusOr<std::string>> result;

 private:
  void Take(const proxy::FoundPage& page) {
    MutexLock lock(mutex_);
    for (const std::string_view document : page.documents) {
      more_ = shown_.size() == kShownDocuments;
      if (!more_) shown_.Add(workload::Excerpt(document, kShownBytes));
    }
  }

  frames::Call call_;
  Mutex mutex_;
  document::ArrayBuilder shown_ ABSL_GUARDED_BY(mutex_);
  bool more_ ABSL_GUARDED_BY(mutex_) = false;
  bool finished_ ABSL_GUARDED_BY(mutex_) = false;
};

}  // namespace

absl::StatusOr<std::string> FirstDocuments(const proxy::DocumentHandlers& handlers, const frames::Call& call,
                                           const v1::FindRequest& find) {
  const auto stream = std::make_shared<ShownDocuments>(call, find);
  std::future<absl::StatusOr<std::string>> result = stream->result.get_future();
  handlers.Find(&stream->find, stream);
  while (result.wait_for(std::chrono::milliseconds(100)) != std::future_status::ready) {
    if (call.cancelled()) stream->Cancel();
  }
  call.AddWork(stream->call().TakeWork());
  return result.get();
}

}  // namespace terrane::console
