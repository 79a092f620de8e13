#include "proxy/server/workload_link.h"

#include "common/base/random.h"
#include "net/rpc/any_method.h"
#include "net/rpc/leader_client.h"

namespace terrane::proxy {

WorkloadLink::WorkloadLink(rpc::LeaderClient* metadata, access::Guard* guard, const routing::RouteTable* routes)
    : metadata_(*metadata),
      guard_(*guard),
      routes_(*routes),
      reporter_(NewUniqueBytes(), Clock::System()->Wall()),
      loop_([this] { Run(); }) {}

void WorkloadLink::Stop() {
  loop_.Stop();
}

void WorkloadLink::Run() {
  constexpr int kTurnsWhenIdle = 5;  // a new leader gets the sum of an idle proxy too
  for (int64_t turn = 1; loop_.Sleep(workload::kBetweenReports); ++turn) {
    const MutexLock lock(reporter_mutex_);
    Collect();
    if (reporter_.HasNews() || turn % kTurnsWhenIdle == 0) Send();
  }
}

void WorkloadLink::Report() {
  MutexLock lock(reporter_mutex_);
  Collect();
  Send();
}

void WorkloadLink::Collect() {
  v1::WorkloadFigures figures = guard_.operations().TakeWorkload();
  const int64_t refused = guard_.overloaded();
  workload::Tally refusals;
  refusals.AddRefused(Clock::System()->Wall(), refused - std::exchange(refused_, refused));
  refusals.WriteTo(&figures);
  reporter_.Add(figures);
  const std::shared_ptr<const routing::ChunkMap> map = routes_.Get();
  reporter_.ForgetDropped([&map](uint32_t id) { return map->FindCollection(CollectionId(id)) != nullptr; });
}

void WorkloadLink::Send() {
  // One that was lost, one that a new leader refuses, and the whole sum.
  constexpr int kMostReports = 3;
  constexpr std::chrono::seconds kTimeForReports(1);
  const MonotonicTime deadline = Clock::System()->Now() + kTimeForReports;
  for (int i = 0; i < kMostReports && (i == 0 || reporter_.HasNews()); ++i) {
    v1::WorkloadReceipt receipt;
    const auto attempt = [&](const std::shared_ptr<grpc::Channel>& channel, grpc::ClientContext* context) {
      reporter_mutex_.AssumeHeld();
      return rpc::CallMethod(channel.get(), context, reporter_.NextReport(), &receipt);
    };
    if (!metadata_.Call(deadline, attempt).ok()) return;
    reporter_.Take(receipt);
  }
}

}  // namespace terrane::proxy
