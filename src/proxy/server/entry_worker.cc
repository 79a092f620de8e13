#include "proxy/server/entry_worker.h"

#include <future>

#include "proxy/global/entry_work.h"
#include "rpc/any_method.h"

namespace terrane::proxy {

EntryWorker::EntryWorker(rpc::LeaderClient* metadata, const StatementEnvironment* environment)
    : metadata_(*metadata),
      environment_(*environment),
      last_(environment->calls->table->Get()),
      thread_([this] { Run(); }) {
  environment->calls->table->AddListener([this](const auto& map) { NoteRoutes(map); });
}

void EntryWorker::Stop() {
  {
    const std::lock_guard lock(mutex_);
    stopping_ = true;
  }
  wake_.notify_all();
  if (thread_.joinable()) thread_.join();
}

void EntryWorker::NoteRoutes(const std::shared_ptr<const routing::ChunkMap>& map) {
  const std::shared_ptr<const routing::ChunkMap> before = std::exchange(last_, map);
  for (const CollectionId id : map->DifferingFrom(*before)) {
    const routing::CollectionRoutes* const now = map->FindCollection(id);
    const routing::CollectionRoutes* const old = before->FindCollection(id);
    if (now == nullptr || now->global_indexes == nullptr ||
        (old != nullptr && old->global_indexes == now->global_indexes))
      continue;
    const std::lock_guard lock(mutex_);
    has_met_any_ = expects_work_ = true;
    wake_.notify_all();
  }
}

void EntryWorker::Run() {
  constexpr std::chrono::milliseconds kShortestPause(4);
  constexpr std::chrono::milliseconds kLongestPause(1000);
  constexpr std::chrono::milliseconds kTimeForAStep(500);
  const Clock& clock = *environment_.calls->clock;
  v1::EntryReport report;
  for (std::chrono::milliseconds pause(0);;) {
    std::unique_lock lock(mutex_);
    wake_.wait(lock, [this] { return stopping_ || has_met_any_; });
    wake_.wait_for(lock, pause, [this] { return stopping_ || expects_work_; });
    pause =
        std::exchange(expects_work_, false) ? kShortestPause : std::clamp(pause * 3 / 2, kShortestPause, kLongestPause);
    if (stopping_) return;
    lock.unlock();
    v1::EntryWork work;
    const auto attempt = [&](const std::shared_ptr<grpc::Channel>& channel, grpc::ClientContext* context) {
      return rpc::CallMethod(channel.get(), context, report, &work);
    };
    if (!metadata_.Call(clock.Now() + kLongestPause, attempt).ok()) continue;
    report.Clear();
    if (work.kind() == v1::EntryWork::NONE) continue;
    const MonotonicTime began = clock.Now();
    const auto done = std::make_shared<std::promise<v1::EntryReport>>();
    std::future<v1::EntryReport> result = done->get_future();
    WhenEnded(DoEntryWork(&environment_, work, began + kTimeForAStep),
              [done](v1::EntryReport made) { done->set_value(std::move(made)); });
    report = result.get();
    // A sweep is not urgent, so it leaves half of the time to applications.
    const auto took = std::chrono::duration_cast<std::chrono::milliseconds>(clock.Now() - began);
    pause = std::min(took, work.kind() == v1::EntryWork::SWEEP ? kLongestPause : std::chrono::milliseconds(0));
  }
}

}  // namespace terrane::proxy
