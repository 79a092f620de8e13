// Builds the command with which a person repeats a write whose outcome is unknown, or continues an interrupted one.
// Pure.
//
// Each write of the CLI has a RetryId, which is shown as a UUID. The same command with the same UUID has only one
// effect.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "common/base/clock.h"

namespace terrane::tools {

// Returns the session for a new RetryId: 16 bytes, which are a UUID of version 7 (RFC 9562). It contains its creation
// time.
std::string NewRetrySession(WallTime now);
std::string ToUuid(std::string_view session);
// Converts back. kInvalidArgument: `uuid` is not a UUID. kFailedPrecondition: it was created more than
// rpc::kRetryIdProtects ago.
absl::StatusOr<std::string> ParseRetrySession(std::string_view uuid, WallTime now);

// Returns the command line `words`, with `options` instead of its own --retry-id, --resume and --first-use. Quoted for
// a POSIX shell.
std::string RepeatCommand(const std::vector<std::string>& words, const std::vector<std::string>& options);

}  // namespace terrane::tools
