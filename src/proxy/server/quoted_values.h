// The metadata service quotes documents when it says why an index, a resharding or a move has failed, and in the findings
// of checks. This file removes those quotes for users who may not read the documents. Pure.
#pragma once

#include <google/protobuf/message.h>

#include <functional>
#include <string>
#include <string_view>

#include "absl/status/status.h"

namespace terrane::proxy {

// Is asked for each quote. `place` is as in access::Need::On.
using MayShowValues = std::function<bool(std::string_view place)>;

// `place` is what the request was about. A collection within the answer counts as a place of its own.
void HideQuotedValues(const MayShowValues& may_show, std::string_view place, google::protobuf::Message* answer);
absl::Status HideQuotedValues(const MayShowValues& may_show, std::string_view place, const absl::Status& error);

}  // namespace terrane::proxy
