#include "rpc/shared_listener.h"

#include "common/status.h"
#include "rpc/status.h"

namespace terrane::rpc {
namespace {

constexpr std::chrono::milliseconds kCancelledCallsEnd(1000);

}  // namespace

SharedListener::SharedListener(ServerOptions options, std::string address, int roles)
    : options_(std::move(options)), address_(std::move(address)), missing_(roles), loops_("loop", LoopsOfServer()) {}

SharedListener::~SharedListener() {
  Shutdown(std::chrono::milliseconds(0));
  ShutdownInside();
}

absl::Status SharedListener::Add(const std::vector<grpc::Service*>& services, const frames::Methods* methods,
                                 frames::Gate* gate) {
  std::lock_guard lock(mutex_);
  services_.insert(services_.end(), services.begin(), services.end());
  if (methods != nullptr) methods_.Add(*methods);
  if (gate != nullptr) gate_ = gate;
  if (--missing_ > 0) return absl::OkStatus();
  methods_.WithoutShard(NoConnection("the node at this address has another role"));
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
  TERRANE_ASSIGN_OR_RETURN(server_, Server::Start(outside, services_));
  serves_ = true;
  return absl::OkStatus();
}

void SharedListener::SetServing(bool serving) {
  std::lock_guard lock(mutex_);
  if (server_ != nullptr) server_->SetServing(serving);
}

std::shared_ptr<grpc::Channel> SharedListener::Channel(HybridClock* hybrid_clock) {
  std::lock_guard lock(mutex_);
  return inside_ == nullptr ? nullptr : inside_->InProcessChannel(hybrid_clock);
}

void SharedListener::Shutdown(std::chrono::milliseconds grace) {
  Server* server = nullptr;
  {
    std::lock_guard lock(mutex_);
    server = server_.get();
  }
  if (server != nullptr) server->Shutdown(grace);
}

void SharedListener::ShutdownInside() {
  Server* server = nullptr;
  {
    std::lock_guard lock(mutex_);
    server = inside_.get();
  }
  if (server == nullptr) return;
  (void)calls_inside_.AwaitNone(kCancelledCallsEnd);  // their handlers may make further calls
  server->Shutdown(std::chrono::milliseconds(0));
}

}  // namespace terrane::rpc
