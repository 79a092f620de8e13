// A feed is a connection on which messages travel one way, in order and without answers. Each is a kRequest. The receiver
// sends an empty kAnswer within kReceiptDelay after it has read something, so the sender notices a connection that has died.
#pragma once

#include <chrono>
#include <functional>
#include <string_view>

#include "net/frames/stream.h"

namespace terrane::frames {

class Loop;
class Server;

inline constexpr std::chrono::milliseconds kReceiptDelay{500};

// Thread-safe.
class FeedReceiver {
 public:
  // Takes a message, which is valid during the call. Must not block. False: close the connection.
  using Take = std::function<bool(std::string_view message)>;

  virtual ~FeedReceiver() = default;
  // What a feed stands for in Arrival::method.
  virtual std::string_view feed_method() const = 0;
  // For a new connection that the server's gate has admitted.
  virtual Take OpenFeed() = 0;
};

// For ServerOptions::serve. The receiver must outlive the server.
void ServeFeed(FeedReceiver* receiver, Server* server, Loop* loop, Stream stream);

}  // namespace terrane::frames
