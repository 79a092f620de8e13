// The time limit of a stream of pages.
#pragma once

#include <chrono>
#include <functional>

#include "net/rpc/longest_wait.h"
#include "proxy/statement.h"

namespace terrane::proxy {

// Returns the deadline for the next page. If the client gave a deadline, it is the one for all pages. Otherwise each page
// has the time that the client waits for it, or the default.
inline std::function<MonotonicTime()> PageDeadline(const StatementContext& context) {
  if (context.caller == nullptr || context.caller->deadline())
    return [deadline = context.deadline] { return deadline; };
  std::chrono::nanoseconds step = context.environment->default_deadline;
  if (const auto said = context.caller->StepTimeout()) {
    const std::chrono::milliseconds timeout = rpc::BoundedWait(*said);
    step = timeout - rpc::AnswerTime(timeout);
  }
  return [step, clock = &context.clock()] { return clock->Now() + step; };
}

}  // namespace terrane::proxy
