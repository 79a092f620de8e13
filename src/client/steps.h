// Runs statements that a proxy carries out in steps. After each step the proxy reports its progress. Internal to
// src/client.
#pragma once

#include <chrono>
#include <functional>
#include <optional>
#include <string>
#include <utility>

#include "absl/status/statusor.h"
#include "client/client.h"
#include "common/base/clock.h"
#include "net/rpc/status.h"

namespace terrane::client {

// How long a running step may continue after the application has cancelled. Most steps end in this time, so that their
// result is known.
inline constexpr std::chrono::seconds kLastStep{2};

inline ManyProgress ProgressOf(const terrane::v1::UpdateManyResponse& answer) {
  return {.matched = answer.matched(), .modified = answer.modified(), .resume_token = answer.resume_token()};
}
inline ManyProgress ProgressOf(const terrane::v1::DeleteManyResponse& answer) {
  return {.deleted = answer.deleted(), .resume_token = answer.resume_token()};
}

// Sends the steps until the statement is done, and returns the last answer. `send` sends one request and retries it.
template <typename Request, typename Response>
absl::StatusOr<Response> RunSteps(
    Request request, const ManyOptions& options,
    const std::function<absl::StatusOr<Response>(const Request&, const CallOptions&)>& send) {
  const auto cancelled = [&options] { return options.cancelled && options.cancelled(); };
  request.set_resume_token(options.resume_token);
  request.set_first_use(options.first_use);
  for (bool is_first = true;; is_first = false) {
    CallOptions call{.deadline = options.idle_deadline};
    if (options.cancelled) {
      call.cancelled = [&cancelled, since = std::optional<MonotonicTime>()]() mutable {
        if (!cancelled()) return false;
        const MonotonicTime now = Clock::System()->Now();
        if (!since) since = now;
        return now - *since >= kLastStep;
      };
    }
    absl::StatusOr<Response> answer = send(request, call);
    // OVERLOADED would say that the whole statement can be sent again.
    if (!is_first && rpc::ReasonOf(answer.status()) == v1::ErrorDetail::OVERLOADED)
      return rpc::WithReason(answer.status(), v1::ErrorDetail::OUTCOME_UNKNOWN);
    if (!answer.ok()) return answer;
    if (options.progress) options.progress(ProgressOf(*answer));
    if (answer->resume_token().empty()) return answer;
    if (cancelled()) return absl::CancelledError("cancelled between two steps");
    request.set_resume_token(std::move(*answer->mutable_resume_token()));
    request.set_first_use(false);
  }
}

}  // namespace terrane::client
