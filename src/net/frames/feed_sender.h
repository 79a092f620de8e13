// The sending end of a feed (feed.h), for a thread that may block.
#pragma once

#include <atomic>
#include <memory>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "common/base/clock.h"
#include "net/frames/host_addresses.h"
#include "net/frames/outbox.h"
#include "net/frames/stream.h"
#include "net/frames/tls.h"

namespace terrane::frames {

// Use it on one thread at a time. After a function has returned false, the connection is over, and messages may be lost.
class FeedSender {
 public:
  struct Options {
    std::string address;
    std::string host;                         // that the server's certificate must name
    const Tls* tls = nullptr;                 // null: unencrypted
    const std::atomic<bool>* stop = nullptr;  // ends each wait; must outlive the sender
    std::chrono::milliseconds silence{4000};  // after which the connection counts as dead
  };
  // Errors as of OpenStream.
  static absl::StatusOr<FeedSender> Open(const Options& options);

  // Whether the receiver is still there, at an address that its name still has. Cheap.
  bool IsAlive();
  // The message leaves with the next Flush at the latest.
  bool Add(const google::protobuf::MessageLite& message);
  bool Flush();
  // Sends a short message without waiting. False: call Flush, which sends the rest or finds that the connection is over.
  bool SendAtOnce(const google::protobuf::MessageLite& message);

 private:
  FeedSender(Options options, Stream stream, std::shared_ptr<const HostAddresses::List> addresses)
      : options_(std::move(options)), stream_(std::move(stream)), addresses_(std::move(addresses)) {}

  bool CheckAlive(MonotonicTime now);
  // Returns what Stream::Write does.
  int WriteSome();

  Options options_;
  Stream stream_;
  std::shared_ptr<const HostAddresses::List> addresses_;  // when it connected; null: the address has no name
  Outbox outbox_;
  MonotonicTime checked_{0};
  bool is_over_ = false;
  std::optional<MonotonicTime> unanswered_since_;
};

}  // namespace terrane::frames
