#include "net/frames/feed.h"

#include <memory>
#include <utility>

#include "net/frames/connection.h"
#include "net/frames/server.h"

namespace terrane::frames {
namespace {

class FeedConnection final : public Connection, public Guest {
 public:
  FeedConnection(FeedReceiver* receiver, Gate* gate, Loop* loop, Stream stream)
      : Connection(loop, std::move(stream)), receiver_(*receiver), gate_(gate) {}

  void Begin() {
    Open();
    SendBytes(kGreeting);
  }
  void CancelAll() override {}
  void Leave() override { Close(); }

  void OnReady(uint32_t events) override {
    Connection::OnReady(events);
    // The gate decides before a stranger has filled the memory.
    if (!closed() && take_ == nullptr && partial_bytes() > 0 && !Admit()) Close();
    if (closed() || take_ == nullptr || std::exchange(owes_receipt_, true)) return;
    loop()->WakeAt(Clock::System()->Now() + kReceiptDelay, weak_from_this());
  }
  void OnTime() override {
    owes_receipt_ = false;
    if (!closed() && waiting_bytes() == 0) Send({.kind = Kind::kAnswer});
  }

 private:
  bool Admit() {
    Origin origin = stream().origin();
    Call call(std::nullopt);
    if (gate_ != nullptr && !call.End(gate_->Enter({&origin, receiver_.feed_method()}, &call)).ok()) return false;
    take_ = receiver_.OpenFeed();
    return true;
  }

  void OnMessage(const Header& header, std::string_view payload) override {
    if (header.kind != Kind::kRequest || (take_ == nullptr && !Admit()) || !take_(payload)) Close();
  }
  void OnClosed() override {}

  FeedReceiver& receiver_;
  Gate* const gate_;
  FeedReceiver::Take take_;  // null: not admitted yet
  bool owes_receipt_ = false;
};

}  // namespace

void ServeFeed(FeedReceiver* receiver, Server* server, Loop* loop, Stream stream) {
  const auto connection = std::make_shared<FeedConnection>(receiver, server->options().gate, loop, std::move(stream));
  if (server->Welcome(loop, connection)) connection->Begin();
}

}  // namespace terrane::frames
