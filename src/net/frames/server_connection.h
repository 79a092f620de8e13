// The server's end of a connection: runs the methods that its client calls. Internal to src/net/frames.
#pragma once

#include <cstdint>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "absl/container/flat_hash_map.h"
#include "common/runtime/budget.h"
#include "net/frames/connection.h"
#include "net/frames/server.h"

namespace terrane::frames {

class ServerConnection final : public Connection, public Guest {
 public:
  ServerConnection(Server* server, Loop* loop, Stream stream);
  // Sends the greeting and begins to read.
  void Begin();
  void CancelAll() override;
  void Leave() override { Close(); }

  void OnReady(uint32_t events) override;
  void OnRoundEnd() override;
  void OnTime() override;

 private:
  struct Running;
  struct Queued {
    Header header;
    std::string payload;
    std::optional<MonotonicTime> deadline;
  };

  void OnMessage(const Header& header, std::string_view payload) override;
  void OnClosed() override;
  // Returns false if the request may run.
  bool RefuseAsOverload(const Header& header);
  bool HasRoom() const;
  void Begin(const Header& header, std::string_view payload, std::optional<MonotonicTime> deadline);
  // Passes the request through the gate, and runs it. Both own `running` until it is answered.
  void Admit(Running* running);
  void Enter(Running* running, const absl::Status& ready);
  static void End(Running* running, absl::Status status);
  Arrival ArrivalOf(const Running& running);
  Origin& origin();
  void Answer(const Running& running, const absl::Status& status);
  uint64_t Time() const;
  // Call it after reading and writing. Begins queued requests, and pauses or closes a connection that needs too much.
  void Regulate();
  void AwaitRest();

  Server& server_;
  std::optional<Origin> origin_;                     // set with the first message
  absl::flat_hash_map<uint32_t, Running*> running_;  // by call
  size_t running_bytes_ = 0;                         // of their requests
  int running_of_applications_ = 0;
  std::list<Queued> queued_;  // read when there was no room; the connection is paused until all have begun
  Budget::Share partial_memory_;
  Budget::Share answer_memory_;
  std::optional<MonotonicTime> partial_since_;  // no message has become whole since then
  bool alarm_set_ = false;
};

}  // namespace terrane::frames
