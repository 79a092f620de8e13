#include "backup/change_reader.h"

#include <algorithm>
#include <thread>
#include <utility>

namespace terrane::tools {
namespace {

constexpr std::chrono::milliseconds kFirstCallForChanges(2000);  // each further one has twice the time
// A proxy answers UNAVAILABLE only near the deadline. So calls grow beyond this only if a page may be too large for them.
constexpr std::chrono::milliseconds kLongestCallWhileUnavailable(4000);
constexpr std::chrono::milliseconds kBetweenCallsForChanges(100);

}  // namespace

// A proxy names a shard that is down only just before the deadline. If the client repeated the call with the rest of that
// time, it would get no answer and blame the proxy. So this function repeats it, and keeps the cause.
absl::StatusOr<v1::ReadChangesResponse> ReadPageOfChanges(client::Client& client, const v1::ReadChangesRequest& request,
                                                          client::CallOptions call, const ChangeWaiting& waiting) {
  const std::chrono::milliseconds patience = call.deadline.value_or(kFirstCallForChanges);
  const auto end = std::chrono::steady_clock::now() + patience;
  call.deadline = std::min(kFirstCallForChanges, patience);
  for (absl::Status cause;;) {
    v1::ReadChangesResponse page;
    absl::Status status = client.Administer(request, &page, call, /*once=*/true);
    if (status.ok()) return page;
    if (call.cancelled && call.cancelled()) return absl::CancelledError("interrupted");
    const bool is_unavailable = absl::IsUnavailable(status);
    if (!is_unavailable && !absl::IsDeadlineExceeded(status)) return status;
    const bool is_first = cause.ok();
    if (is_unavailable || !absl::IsUnavailable(cause)) cause = std::move(status);
    if (!waiting.is_endless && std::chrono::steady_clock::now() >= end) return cause;
    if (is_first && waiting.tell) waiting.tell(cause);
    if (!is_unavailable || *call.deadline < kLongestCallWhileUnavailable)
      call.deadline = std::min(2 * *call.deadline, patience);
    std::this_thread::sleep_for(kBetweenCallsForChanges);
    if (waiting.is_endless) continue;
    const auto left = std::chrono::ceil<std::chrono::milliseconds>(end - std::chrono::steady_clock::now());
    if (left.count() <= 0) return cause;
    call.deadline = std::min(*call.deadline, left);
  }
}

}  // namespace terrane::tools
