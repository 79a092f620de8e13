#include "proxy/server/entry_worker.h"

#include <future>

#include "net/rpc/any_method.h"
#include "proxy/global/entry_work.h"

namespace terrane::proxy {

EntryWorker::EntryWorker(rpc::LeaderClient* metadata, const StatementEnvironment* environment)
    : metadata_(*metadata),
      environment_(*environment),
      last_(environment->calls->table->Get()),
      loop_([this] { Run(); }) {
  environment->calls->table->AddListener([this](const auto& map) { NoteRoutes(map); });
}

void EntryWorker::Stop() {
  loop_.Stop();
}

void EntryWorker::NoteRoutes(const std::shared_ptr<const routing::ChunkMap>& map) {
  const std::shared_ptr<const routing::ChunkMap> before = std::exchange(last_, map);
  for (const CollectionId id : map->DifferingFrom(*before)) {
    const routing::CollectionRoutes* const now = map->FindCollection(id);
    const routing::CollectionRoutes* const old = before->FindCollection(id);
    if (now == nullptr || now->global_indexes == nullptr ||
        (old != nullptr && old->global_indexes == now->global_indexes))
      continue;
    loop_.Poke();
  }
}

void EntryWorker::Run() {
  constexpr std::chrono::milliseconds kShortestPause(4);
  constexpr std::chrono::milliseconds kLongestPause(1000);
  constexpr std::chrono::milliseconds kTimeForAStep(500);
  const Clock& clock = *environment_.calls->clock;
  v1::EntryReport report;
  // Nothing happens until the routes have a global index.
  for (std::chrono::milliseconds pause = LoopThread::kUntilPoked; loop_.Pause(pause);) {
    pause = loop_.was_poked() ? kShortestPause : std::clamp(pause * 3 / 2, kShortestPause, kLongestPause);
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
