#include "proxy/server/isolation_watch.h"

#include <algorithm>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "cluster/health/ask_members.h"
#include "common/runtime/logging.h"

namespace terrane::proxy {
namespace {

constexpr size_t kMostPingedShards = 4;
constexpr std::chrono::milliseconds kTimeForAPing(700);
constexpr std::chrono::milliseconds kBetweenGroupPings(250);
constexpr std::chrono::seconds kSilenceOfIsolation(2);
constexpr std::chrono::hours kLongestIsolation(24 * 365);
// Requests that drivers have sent before they knew arrive in this time.
constexpr std::chrono::milliseconds kUntilDriversKnow(250);
// Drivers repeat a request only once, and one without another proxy repeats it here.
constexpr std::chrono::seconds kTimeForRetries(30);

}  // namespace

IsolationWatch::IsolationWatch(const KnownEndpoints* metadata, const routing::RouteTable* routes,
                               rpc::ChannelPool* pool, std::function<void()> send_away)
    : metadata_(*metadata), routes_(*routes), pool_(*pool), send_away_(std::move(send_away)), loop_([this] {
        Run();
      }) {}

void IsolationWatch::NoteSilence() {
  loop_.Poke();
}

void IsolationWatch::SetListener(std::function<void(bool)> listener) {
  const MutexLock lock(listener_mutex_);
  listener_ = std::move(listener);
}

void IsolationWatch::Stop() {
  loop_.Stop();
}

void IsolationWatch::Run() {
  MonotonicTime spare_until = MonotonicTime::min();
  do {
    if (!loop_.Pause(LoopThread::kUntilPoked) || AwaitMajority(kSilenceOfIsolation) || loop_.stopping()) continue;
    LogWarn("proxy", "reaches no majority of a shard or of the metadata service; asks drivers to prefer another proxy");
    Announce(true);
    if (loop_.Sleep(kUntilDriversKnow) && Clock::System()->Now() > spare_until) {
      send_away_();
      spare_until = Clock::System()->Now() + kTimeForRetries;
    }
    if (AwaitMajority(kLongestIsolation)) LogInfo("proxy", "reaches the cluster again");
    Announce(false);
  } while (loop_.Sleep(kBetweenGroupPings));
}

bool IsolationWatch::ReachesMajority() const {
  std::vector<health::AskedMember> members;
  for (std::string& endpoint : metadata_.Present()) members.push_back({"", std::move(endpoint), std::nullopt});
  const auto routes = routes_.Get();
  size_t shards = 0;
  for (const auto& [name, shard] : routes->shards()) {
    if (++shards > kMostPingedShards) break;
    for (const std::string& endpoint : shard.replicas) members.push_back({name, endpoint, std::nullopt});
  }
  health::AskMembers(&pool_, kTimeForAPing, &members);
  std::map<std::string, int> margins;  // answers less silences, by group
  for (const health::AskedMember& member : members) margins[member.shard] += member.report ? 1 : -1;
  return std::ranges::any_of(margins, [](const auto& group) { return group.second > 0; });
}

bool IsolationWatch::AwaitMajority(std::chrono::nanoseconds most) {
  const MonotonicTime end = Clock::System()->Now() + most;
  for (std::chrono::nanoseconds pause{0}; Clock::System()->Now() < end && loop_.Sleep(pause);
       pause = kBetweenGroupPings) {
    if (ReachesMajority()) return true;
  }
  return false;
}

void IsolationWatch::Announce(bool cut_off) {
  const MutexLock lock(listener_mutex_);
  if (listener_) listener_(cut_off);
}

}  // namespace terrane::proxy
