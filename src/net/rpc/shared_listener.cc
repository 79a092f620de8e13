#include "net/rpc/shared_listener.h"

#include <future>

#include "common/base/status.h"
#include "net/rpc/status.h"

namespace terrane::rpc {
namespace {

constexpr std::chrono::milliseconds kCancelledCallsEnd(1000);

}  // namespace

SharedListener::SharedListener(ServerOptions options, std::string address, const std::vector<RoleService>& of_roles)
    : options_(std::move(options)),
      address_(std::move(address)),
      roles_(of_roles),
      services_(roles_.fronts()),
      loops_("loop", LoopsOfServer()) {
  methods_.WithoutShard(RoleIsAbsent());
  methods_.FollowShard(&latest_methods_);
}

SharedListener::~SharedListener() {
  Shutdown(std::chrono::milliseconds(0));
  ShutdownInside();
}

void SharedListener::Add(const std::vector<grpc::Service*>& services, const frames::Methods* methods,
                         frames::Gate* gate) {
  MutexLock lock(mutex_);
  services_.insert(services_.end(), services.begin(), services.end());
  if (methods != nullptr) methods_.Add(*methods);
  if (gate != nullptr) gate_ = gate;
}

absl::Status SharedListener::Start() {
  MutexLock lock(mutex_);
  ServerOptions inside = options_;
  inside.address.clear();
  inside.counter = &calls_inside_;
  TERRANE_ASSIGN_OR_RETURN(inside_, Server::Start(inside, services_));
  ServerOptions outside = options_;
  outside.methods = &methods_;
  outside.loops = &loops_;
  outside.gate = gate_;
  outside.serves_applications = gate_ != nullptr;
  outside.serving = false;
  outside.shard = [this] { return Shard(); };
  TERRANE_ASSIGN_OR_RETURN(server_, Server::Start(outside, services_));
  serves_ = true;
  return absl::OkStatus();
}

absl::StatusOr<std::shared_ptr<RoleCalls>> SharedListener::AddRole(const std::vector<grpc::Service*>& services,
                                                                   const frames::Methods* methods,
                                                                   const std::string& shard) {
  if (methods == nullptr) return roles_.Add(services);
  MutexLock lock(shard_mutex_);
  TERRANE_ASSIGN_OR_RETURN(std::shared_ptr<RoleCalls> role, roles_.Add(services));
  shard_ = shard;
  const auto counted = [role](const auto& run, const frames::Call& call, const frames::MessageLite& request,
                              frames::MessageLite* response, frames::Done done) {
    if (!role->Begin()) return done(RoleIsAbsent());
    run(call, request, response, [calls = role.get(), done = std::move(done)](absl::Status status) {
      done(std::move(status));
      calls->End();
    });
  };
  shard_methods_.emplace_back().AddWrapped(*methods, counted);
  latest_methods_ = &shard_methods_.back();
  return role;
}

void SharedListener::RemoveRole(RoleCalls& role, std::chrono::milliseconds grace) {
  role.Close(grace);
  // A handler that has answered may still be running on its loop.
  for (size_t i = 0; i < loops_.size(); ++i) {
    const auto passed = std::make_shared<std::promise<void>>();
    loops_[i].Post([passed] { passed->set_value(); });
    passed->get_future().wait();
  }
}

std::string SharedListener::Shard() const {
  MutexLock lock(shard_mutex_);
  return shard_;
}

void SharedListener::SetServing(bool serving) {
  MutexLock lock(mutex_);
  if (server_ != nullptr) server_->SetServing(serving);
}

std::shared_ptr<grpc::Channel> SharedListener::Channel(HybridClock* hybrid_clock) {
  MutexLock lock(mutex_);
  return inside_ == nullptr ? nullptr : inside_->InProcessChannel(hybrid_clock);
}

void SharedListener::Shutdown(std::chrono::milliseconds grace) {
  Server* server = nullptr;
  {
    MutexLock lock(mutex_);
    server = server_.get();
  }
  if (server != nullptr) server->Shutdown(grace);
}

void SharedListener::ShutdownInside() {
  Server* server = nullptr;
  {
    MutexLock lock(mutex_);
    server = inside_.get();
  }
  if (server == nullptr) return;
  (void)calls_inside_.AwaitNone(kCancelledCallsEnd);  // their handlers may make further calls
  server->Shutdown(std::chrono::milliseconds(0));
}

}  // namespace terrane::rpc
