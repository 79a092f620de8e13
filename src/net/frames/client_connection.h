// The client's end of a connection, for callers that do not wait. Lives on a loop.
#pragma once

#include <cstdint>
#include <functional>
#include <string_view>

#include "common/base/hybrid_clock.h"
#include "net/frames/connection.h"
#include "net/frames/peer.h"

namespace terrane::frames {

class ClientConnection final : public Connection, public Peer {
 public:
  // `hybrid_clock`: null if frames carry no times.
  ClientConnection(Loop* loop, Stream stream, HybridClock* hybrid_clock)
      : Connection(loop, std::move(stream)), hybrid_clock_(hybrid_clock) {}

  void NameCluster(std::string_view cluster) { Send({.kind = Kind::kToken, .method = kNamesCluster}, cluster); }

  bool gone() const override { return closed(); }
  void Run(std::function<void()> task) override { loop()->Post(std::move(task)); }
  void OnTime() override { Expire(); }

 private:
  void OnMessage(const Header& header, std::string_view payload) override;
  void OnClosed() override;
  void Begin(uint32_t call, uint16_t method, const google::protobuf::MessageLite& request,
             MonotonicTime deadline) override;
  void Abandon(uint32_t call) override;
  void WakeAt(MonotonicTime time) override { loop()->WakeAt(time, weak_from_this()); }

  HybridClock* const hybrid_clock_;
};

}  // namespace terrane::frames
