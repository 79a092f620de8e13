// Calls of one role of this process to another, without a socket and without copies of the response. Lives on a loop.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>

#include "absl/container/flat_hash_map.h"
#include "net/frames/loop.h"
#include "net/frames/methods.h"
#include "net/frames/peer.h"

namespace terrane::frames {

class InnerPeer final : public Loop::Watcher, public Peer, public std::enable_shared_from_this<InnerPeer> {
 public:
  // Both must outlive this object.
  InnerPeer(Loop* loop, const Methods* methods) : loop_(*loop), methods_(*methods) {}

  bool gone() const override { return gone_; }
  void Run(std::function<void()> task) override { loop_.Post(std::move(task)); }
  // Ends all calls.
  void Leave();

  void OnReady(uint32_t) override {}
  void OnTime() override { Expire(); }

 private:
  struct Running;
  void Begin(uint32_t call, uint16_t method, const google::protobuf::MessageLite& request,
             MonotonicTime deadline) override;
  void Abandon(uint32_t call) override;
  void WakeAt(MonotonicTime time) override { loop_.WakeAt(time, weak_from_this()); }
  void Answer(const Running& running, absl::Status status);

  Loop& loop_;
  const Methods& methods_;
  absl::flat_hash_map<uint32_t, Running*> running_;
  int depth_ = 0;  // how many answers have come during the call that they answer, and led to this one
  bool gone_ = false;
};

}  // namespace terrane::frames
