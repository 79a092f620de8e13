#include "tools/status_query.h"

#include <algorithm>
#include <optional>

#include "common/base/status.h"
#include "common/limits/blank_service.h"
#include "terrane/v1/diagnostics.pb.h"

namespace terrane::tools {

absl::StatusOr<v1::StatusResponse> AskForStatus(client::Client& client, std::chrono::milliseconds limit) {
  using std::chrono::milliseconds;
  using Steady = std::chrono::steady_clock;
  constexpr milliseconds kFirstPatience(1'500);  // longer than an election
  constexpr milliseconds kTimeForView(1'500);
  const Steady::time_point end = Steady::now() + limit;
  std::optional<v1::StatusResponse> view;
  // A call to a frozen leader ends only with its deadline. The next one goes to the new leader.
  for (milliseconds patience = kFirstPatience;; patience *= 2) {
    const Steady::time_point began = Steady::now();
    const milliseconds left = std::max(std::chrono::duration_cast<milliseconds>(end - began), milliseconds(1));
    const bool is_last = left < patience + 2 * kTimeForView;
    absl::StatusOr<v1::StatusResponse> status = client.Status({.deadline = is_last ? left : patience});
    if (!absl::IsUnavailable(status.status()) && !absl::IsDeadlineExceeded(status.status())) return status;
    if (MessageOf(status.status()).contains(kServiceIsBlank)) return Unavailable(kServiceIsBlank);
    if (is_last) return view ? *std::move(view) : status;
    // The client has found no proxy.
    if (Steady::now() - began < patience / 2) return status;
    v1::SurveyReplicasResponse survey;
    if (!client.Administer(v1::SurveyReplicasRequest(), &survey, {.deadline = kTimeForView}).ok()) continue;
    view = std::move(*survey.mutable_status());
    if (!survey.metadata_has_majority()) return *std::move(view);
  }
}

}  // namespace terrane::tools
