#include "net/frames/inner_peer.h"

#include <utility>

#include "net/frames/errors.h"

namespace terrane::frames {
namespace {

// A handler may answer at once, and the answer may lead to the next call, and so on. After this many the next answer
// waits for its turn, so that the stack stays small.
constexpr int kGreatestDepth = 8;

}  // namespace

struct InnerPeer::Running {
  Running(std::shared_ptr<InnerPeer> its_peer, uint32_t number, const Methods::Method& method,
          const MessageLite& original, MonotonicTime deadline)
      : peer(std::move(its_peer)),
        id(number),
        call(deadline),
        request(method.request->New()),
        response(method.response->New()) {
    // The handler may still read it when the caller has given up.
    request->CheckTypeAndMergeFrom(original);
  }

  const std::shared_ptr<InnerPeer> peer;
  const uint32_t id;
  frames::Call call;
  const std::unique_ptr<MessageLite> request;
  const std::unique_ptr<MessageLite> response;
};

void InnerPeer::Begin(uint32_t call, uint16_t method, const google::protobuf::MessageLite& request,
                      MonotonicTime deadline) {
  const Methods::Method* found = methods_.Find(method);
  if (found == nullptr) return End(call, methods_.Missing(method), {});
  // Done owns it.
  auto* const running = new Running(shared_from_this(), call, *found, request, deadline);
  running_.emplace(call, running);
  ++depth_;
  found->run(running->call, *running->request, running->response.get(), [running](absl::Status status) {
    InnerPeer& peer = *running->peer;
    if (Loop::Current() == &peer.loop_ && peer.depth_ < kGreatestDepth) {
      const std::unique_ptr<Running> owned(running);
      return owned->peer->Answer(*owned, std::move(status));
    }
    // Shared, so that it also ends with a loop that has stopped.
    peer.loop_.Post([owned = std::shared_ptr<Running>(running), status = std::move(status)] {
      owned->peer->Answer(*owned, status);
    });
  });
  --depth_;
}

void InnerPeer::Answer(const Running& running, absl::Status status) {
  running_.erase(running.id);
  End(running.id, std::move(status), {.message = running.response.get()});
}

void InnerPeer::Abandon(uint32_t call) {
  if (const auto running = running_.find(call); running != running_.end()) running->second->call.MarkCancelled();
}

void InnerPeer::Leave() {
  gone_ = true;
  for (const auto& [call, running] : running_) running->call.MarkCancelled();
  EndAll(Broken());
}

}  // namespace terrane::frames
