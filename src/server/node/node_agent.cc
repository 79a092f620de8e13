#include "server/node/node_agent.h"

#include "common/base/status.h"
#include "common/runtime/files_at_rest.h"
#include "common/runtime/logging.h"
#include "common/runtime/process.h"
#include "server/node/roles.h"

namespace terrane::node {
namespace {

constexpr std::chrono::milliseconds kBetweenHeartbeats(1000);
constexpr std::chrono::milliseconds kBetweenUrgentHeartbeats(100);
constexpr std::chrono::milliseconds kTimeForHeartbeat(1500);

}  // namespace

NodeAgent::NodeAgent(NodeFile running, StoredNodeFile* stored, HeartbeatLink* link, AddressExchange* addresses,
                     ChangeRoles change_roles)
    : running_(std::move(running)),
      stored_(*stored),
      link_(*link),
      addresses_(*addresses),
      change_roles_(std::move(change_roles)),
      loop_([this] { Run(); }) {}

bool NodeAgent::HasAnswer() const {
  MutexLock lock(mutex_);
  return has_answer_;
}

absl::Status NodeAgent::Refusal() const {
  MutexLock lock(mutex_);
  return refusal_;
}

void NodeAgent::AnnounceStop() {
  MutexLock lock(mutex_);
  stops_ = true;
  loop_.Poke();
}

void NodeAgent::Stop() {
  loop_.BeginStop();
  link_.Cancel();
  loop_.Stop();
}

void NodeAgent::Run() {
  for (std::chrono::milliseconds pause(0); loop_.Pause(pause) && Refusal().ok();)
    pause = Beat() ? kBetweenUrgentHeartbeats : kBetweenHeartbeats;
}

bool NodeAgent::Beat() {
  v1::NodeHeartbeatRequest request;
  MutexLock lock(mutex_);
  request.set_stops(stops_);
  lock.unlock();
  if (change_.valid() && change_.wait_for(std::chrono::seconds(0)) == std::future_status::ready) {
    change_ = {};
    running_ = stored_.Get();
  }
  const absl::StatusOr<v1::NodeHeartbeatResponse> answer = link_.Beat(running_, request, kTimeForHeartbeat);
  absl::Status status = answer.status();
  if (answer.ok()) addresses_.Confirm(*answer);
  // During a change, the answer is about roles that the node has left.
  if (answer.ok() && !change_.valid() && !request.stops()) status = Follow(*answer);
  const bool is_too_old = absl::IsUnimplemented(status);
  lock.lock();
  has_answer_ = has_answer_ || answer.ok() || is_too_old;
  if (absl::IsFailedPrecondition(answer.status())) {
    refusal_ = status;
    has_answer_ = true;
    LogWarn("node", "this node stops", {{"status", status}});
    StopSignal::RequestStop();
  } else if (!std::exchange(has_failed_, !status.ok()) && !status.ok() && !is_too_old && !loop_.stopping()) {
    LogWarn("node", "the heartbeat has failed; trying again", {{"status", status}});
  }
  return change_.valid() || (!answer.ok() && !is_too_old);
}

absl::Status NodeAgent::Follow(const v1::NodeHeartbeatResponse& answer) {
  if (FilesAreAtRest()) return absl::OkStatus();  // a later answer says the same
  NodeFile next;
  TERRANE_RETURN_IF_ERROR(stored_.Change([&](NodeFile* file) { next = *file = FollowGroups(*file, answer); }));
  running_.registered = true;
  if (!HaveSameRoles(next, running_)) change_ = change_roles_();
  return absl::OkStatus();
}

}  // namespace terrane::node
