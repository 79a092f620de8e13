// One end of a connection that carries frames. Lives on a loop; all functions are for its thread.
#pragma once

#include <google/protobuf/message_lite.h>

#include <memory>
#include <string_view>

#include "net/frames/inbox.h"
#include "net/frames/loop.h"
#include "net/frames/outbox.h"
#include "net/frames/stream.h"

namespace terrane::frames {

class Connection : public Loop::Watcher, public std::enable_shared_from_this<Connection> {
 public:
  // Begins to read.
  void Open();
  // OnClosed is called, if the connection was open.
  void Close();
  bool closed() const { return closed_; }

  void OnReady(uint32_t events) override;
  void OnRoundEnd() override;

 protected:
  Connection(Loop* loop, Stream stream);
  virtual void OnMessage(const Header& header, std::string_view payload) = 0;
  // The connection is over. Called once.
  virtual void OnClosed() = 0;

  // Sends at the end of this round.
  void Send(const Header& header, std::string_view payload = {});
  void Send(const Header& header, const google::protobuf::MessageLite& payload);
  void SendBytes(std::string_view bytes);  // that are no frame
  void Drop(uint32_t call) { outbox_.Drop(call); }
  // What is not sent yet.
  size_t waiting_bytes() const { return outbox_.bytes(); }
  // What has come of messages that are not whole yet.
  size_t partial_bytes() const { return inbox_.bytes(); }
  // While paused, the connection reads nothing, so the other side has to wait.
  void Pause(bool paused);
  Loop* loop() const { return loop_; }
  const Stream& stream() const { return stream_; }

 private:
  void Read();
  void ReadLater();
  void Flush();
  void FlushLater();
  void Watch();

  Loop* const loop_;
  Stream stream_;
  Inbox inbox_;
  Outbox outbox_;
  uint32_t watched_ = 0;        // events
  bool flushes_later_ = false;  // at the end of this round
  bool wants_out_ = false;      // waits until the socket can be written
  bool paused_ = false;
  bool closed_ = true;
};

}  // namespace terrane::frames
