// The bytes that a connection has to send. Long messages take turns, so that short ones need not wait for them. Pure.
#pragma once

#include <google/protobuf/message_lite.h>

#include <cstddef>
#include <deque>
#include <string>
#include <string_view>

#include "net/frames/frame.h"

namespace terrane::frames {

class Outbox {
 public:
  // Fills in `bytes` and `more`. The payload is at most kMessageBytes long.
  void Add(Header header, std::string_view payload);
  void Add(Header header, const google::protobuf::MessageLite& payload);

  // Bytes that are no frame. Call it before all frames.
  void AddBytes(std::string_view bytes) { ready_.append(bytes); }

  // Forgets what remains of a message that this side no longer wants to send.
  void Drop(uint32_t call);

  // What to write next; empty: nothing. Valid until the next call of another function.
  std::string_view Next();
  void Written(size_t bytes);

  // All that waits.
  size_t bytes() const { return ready_.size() - written_ + long_bytes_; }
  // What this object has allocated for it.
  size_t MemoryBytes() const { return ready_.capacity() + long_bytes_; }

 private:
  struct Long {
    Header header;
    std::string payload;
    size_t sent = 0;
  };
  void AddPiece(Header header, std::string_view payload);

  std::string ready_;
  size_t written_ = 0;  // of ready_
  std::deque<Long> long_;
  size_t long_bytes_ = 0;
};

}  // namespace terrane::frames
