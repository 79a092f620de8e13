#include "server/mongod/member_lock.h"

#include <algorithm>
#include <thread>

#include "common/base/status.h"
#include "common/limits/request_settings.h"
#include "server/mongod/newest_routes.h"
#include "terrane/v1/cluster.pb.h"

namespace terrane::server::mongod {

MemberLock LockByRole(mongo::Topology& topology) {
  const v1::ReplicaSetView set = topology.Get().set;
  return set.primary().empty() || set.primary() == set.me() ? MemberLock::kOfPrimary : MemberLock::kOfSecondary;
}

void AwaitLeadersObey(const proxy::Entrance& proxy, const std::string& address) {
  constexpr std::chrono::seconds kForLeaders(10);
  constexpr std::chrono::milliseconds kBetweenLooksAtLeaders(50);
  const auto is_unheard = [&address](const v1::ReplicaStatus& replica) {
    if (replica.endpoint() != address) return false;
    return !replica.condition().is_locked() || (replica.leader() && !replica.condition().holds_writes());
  };
  const auto obeys = [&](const v1::Shard& shard) {
    return shard.replicas_size() <= 1 || std::ranges::none_of(shard.statistics().replicas(), is_unheard);
  };
  const MonotonicTime end = Clock::System()->Now() + kForLeaders;
  while (Clock::System()->Now() < end) {
    v1::StatusResponse cluster;
    if (proxy.admin->Run(frames::Call(end), "", v1::StatusRequest(), &cluster).ok() &&
        std::ranges::all_of(cluster.shards(), obeys))
      return;
    std::this_thread::sleep_for(kBetweenLooksAtLeaders);
  }
}

absl::Status LiftLocksOfCluster(const proxy::Entrance& proxy) {
  TERRANE_RETURN_IF_ERROR(AwaitNewestRoutes(proxy));
  if (proxy.routes->Get()->request_settings().write_locks().empty()) return absl::OkStatus();
  v1::SetSettingRequest request;
  request.set_name(kWriteLocksSetting);
  v1::SetSettingResponse response;
  const frames::Call call(Clock::System()->Now() + proxy.default_deadline);
  TERRANE_RETURN_IF_ERROR(Annotate(proxy.admin->Run(call, "", request, &response), "cannot lift the lock of fsync"));
  return AwaitNewestRoutes(proxy);
}

}  // namespace terrane::server::mongod
