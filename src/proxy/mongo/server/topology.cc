#include "proxy/mongo/server/topology.h"

#include "common/runtime/files_at_rest.h"

namespace terrane::mongo {
namespace {

void ChangeMembers(const v1::ReplicaSetView& view, Topology::State* state) {
  constexpr std::chrono::minutes kTimeForDriversToGiveUp{2};
  const MonotonicTime now = Clock::System()->Now();
  std::erase_if(state->named_until, [now](const auto& member) { return member.second <= now; });
  for (const std::string& host : state->set.hosts()) {
    if (host != state->set.me()) state->named_until[host] = now + kTimeForDriversToGiveUp;
  }
  for (const std::string& host : view.hosts()) state->named_until.erase(host);
  state->set = view;
}

}  // namespace

void Topology::Join(proxy::AdminCalls* admin, const std::string& name, const std::string& address,
                    const std::string& region) {
  pose_ = Pose::kReplicaSet;
  set_name_ = name;
  region_ = region;
  {
    const MutexLock lock(mutex_);
    state_.set.add_hosts(address);
    state_.set.set_me(address);
    advertised_ = address;
  }
  heartbeats_ = std::thread([this, admin] {
    for (MutexLock lock(mutex_); !state_.stops; lock.lock()) {
      const std::string current = advertised_;
      lock.unlock();
      SendHeartbeats(admin, current);
    }
  });
}

void Topology::Advertise(std::string address) {
  const MutexLock lock(mutex_);
  advertised_ = std::move(address);
  leaves_.notify_all();
}

void Topology::SendHeartbeats(proxy::AdminCalls* admin, const std::string& address) {
  v1::ReplicaSetHeartbeatRequest request;
  request.set_name(set_name_);
  request.set_address(address);
  request.set_region(region_);
  while (true) {
    {
      const MutexLock lock(mutex_);
      request.set_declines(Clock::System()->Now() < declines_until_ || LockOfThisMember() == MemberLock::kOfSecondary);
    }
    v1::ReplicaSetView view;
    const absl::Status status =
        admin->Run(frames::Call(Clock::System()->Now() + kBetweenHeartbeats), "", request, &view);
    if (request.leaves()) return;
    if (status.ok() && view.SerializeAsString() != request.known().SerializeAsString())
      Change([&](State& state) { ChangeMembers(*request.mutable_known() = view, &state); });
    MutexLock lock(mutex_);
    if (status.ok()) state_.heard = Clock::System()->Wall();
    const auto leaves = [&]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) { return state_.stops || advertised_ != address; };
    request.set_leaves(leaves_.wait_for(lock, kBetweenHeartbeats, leaves));
  }
}

void Topology::DeclineUntil(MonotonicTime time) {
  const MutexLock lock(mutex_);
  declines_until_ = time;
}

void Topology::SetCutOff(bool is_cut_off) {
  Change([is_cut_off](State& state) { state.is_cut_off = is_cut_off; });
}

void Topology::Stop() {
  Change([](State& state) { state.stops = true; });
  leaves_.notify_all();
  if (heartbeats_.joinable()) heartbeats_.join();
}

void Topology::Change(absl::FunctionRef<void(State&)> change) {
  MutexLock lock(mutex_);
  change(state_);
  ++state_.counter;
  changed_.notify_all();
  const std::map<int32_t, frames::Done> waiting = std::exchange(waiting_, {});
  lock.unlock();
  for (const auto& [connection, done] : waiting) done(absl::OkStatus());
}

Topology::State Topology::Get() {
  const MutexLock lock(mutex_);
  return state_;
}

void Topology::Await(int32_t connection, int64_t counter, frames::Done done) {
  if (const MutexLock lock(mutex_); counter == state_.counter && !state_.stops) {
    waiting_[connection] = std::move(done);
    return;
  }
  done(absl::OkStatus());
}

bool Topology::BlockUntil(std::chrono::milliseconds limit, const std::function<bool(const State&)>& condition) {
  MutexLock lock(mutex_);
  return changed_.wait_for(lock, limit, [&]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) { return condition(state_); });
}

void Topology::Wake(int32_t connection) {
  MutexLock lock(mutex_);
  const auto waiting = waiting_.extract(connection);
  lock.unlock();
  if (waiting) waiting.mapped()(absl::OkStatus());
}

}  // namespace terrane::mongo
