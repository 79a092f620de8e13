#include "proxy/server/entry_worker.h"

#include <algorithm>
#include <future>

#include "common/runtime/machine_cores.h"
#include "net/rpc/any_method.h"
#include "proxy/global/entry_work.h"

namespace terrane::proxy {

EntryWorker::EntryWorker(rpc::LeaderClient* metadata, const StatementEnvironment* environment)
    : metadata_(*metadata),
      environment_(*environment),
      last_(environment->calls->table->Get()),
      loops_(static_cast<size_t>(std::max(2, CoresForThisProcess() / 2))) {
  for (size_t number = 0; number < loops_.size(); ++number) loops_[number].Start([this, number] { Run(number); });
  environment->calls->table->AddListener([this](const auto& map) { NoteRoutes(map); });
}

void EntryWorker::Stop() {
  for (LoopThread& loop : loops_) loop.BeginStop();
  for (LoopThread& loop : loops_) loop.Stop();
}

void EntryWorker::NoteRoutes(const std::shared_ptr<const routing::ChunkMap>& map) {
  const std::shared_ptr<const routing::ChunkMap> before = std::exchange(last_, map);
  for (const CollectionId id : map->DifferingFrom(*before)) {
    const routing::CollectionRoutes* const now = map->FindCollection(id);
    const routing::CollectionRoutes* const old = before->FindCollection(id);
    if (now == nullptr || now->global_indexes == nullptr ||
        (old != nullptr && old->global_indexes == now->global_indexes))
      continue;
    loops_.front().Poke();
  }
}

void EntryWorker::Run(size_t number) {
  LoopThread& loop = loops_[number];
  constexpr std::chrono::milliseconds kShortestPause(4);
  constexpr std::chrono::milliseconds kLongestPause(1000);
  constexpr std::chrono::milliseconds kTimeForAStep(500);
  const Clock& clock = *environment_.calls->clock;
  v1::EntryReport report;
  // Nothing happens until the routes have a global index.
  for (std::chrono::milliseconds pause = LoopThread::kUntilPoked; loop.Pause(pause);) {
    pause = loop.was_poked() ? kShortestPause : std::clamp(pause * 3 / 2, kShortestPause, kLongestPause);
    v1::EntryWork work;
    const auto attempt = [&](const std::shared_ptr<grpc::Channel>& channel, grpc::ClientContext* context) {
      return rpc::CallMethod(channel.get(), context, report, &work);
    };
    if (!metadata_.Call(clock.Now() + kLongestPause, attempt).ok()) continue;
    report.Clear();
    if (work.kind() == v1::EntryWork::NONE) {
      if (number > 0) pause = LoopThread::kUntilPoked;
      continue;
    }
    if (work.kind() != v1::EntryWork::SWEEP && number + 1 < loops_.size()) loops_[number + 1].Poke();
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
