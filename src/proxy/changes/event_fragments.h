// The stage $changeStreamSplitLargeEvent, which divides an event that is larger than a document. Pure.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "proxy/changes/change_position.h"

namespace terrane::proxy {

inline constexpr std::string_view kSplitStage = "$changeStreamSplitLargeEvent";

// Removes that stage from the array, and returns whether it was there. kInvalidArgument: it has options, or is not the last.
absl::StatusOr<bool> TakeSplitStage(std::string* stages);

struct EventFragment {
  std::string document;
  ChangePosition next;  // its resume token
};

// Gives each top-level field to one fragment, the small ones first. `position` is that of the event. A fragment is still too
// large if one field is.
std::vector<EventFragment> SplitEvent(std::string_view event, const ChangePosition& position);

}  // namespace terrane::proxy
