// A tool that has the lock of a cutover. It runs rounds, and moves from phase to phase:
//
//   phase       source  Terrane  copies
//   following   open    closed   to Terrane
//   switching   closed  closed   to Terrane, the last rounds
//   switched    closed  open     to the source
//   going back  closed  closed   to the source, the last rounds
//
// It stores each phase before it acts on it, and every action may run twice. So a tool may die at any step, and the next
// one continues.
#pragma once

#include <functional>
#include <optional>

#include "tools/cutover/record.h"
#include "tools/cutover/source_link.h"

namespace terrane::cutover {

struct SessionOptions {
  Wish wish;               // if set, the session ends when it has answered this one
  bool may_begin = false;  // a new cutover
  int lock_seconds = 0;    // how long to wait for another tool to end
  Tell tell;
  std::function<void(const State&)> stored;  // after each write of the state
  std::function<bool()> interrupted;         // takes effect when a side is open
};

// Runs until the wish is answered, or the cutover is finished. `*tool` gets its number once it has taken over.
//   kCancelled      it was interrupted
//   kAlreadyExists  another tool has the lock
//   kUnavailable, kDeadlineExceeded, kAborted  a new session may succeed
absl::Status RunSession(client::Client& terrane, Source& source, const SessionOptions& options, int64_t* tool);

}  // namespace terrane::cutover
