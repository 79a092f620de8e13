// Marks that a replica's log is sound but its state is not: it is damaged, deleted, or older than the log. A start then
// keeps log and vote, and fetches a state from a peer.
#pragma once

#include <filesystem>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "raft/replication/file_system.h"

namespace terrane::replication {

// `directory` is that of the replica. Both are durable on return.
absl::Status MarkLackOfState(FileSystem* file_system, const std::filesystem::path& directory, std::string_view why);
absl::Status RemoveLackOfState(FileSystem* file_system, const std::filesystem::path& directory);
// The reason; nullopt: there is no mark.
std::optional<std::string> LackOfState(FileSystem* file_system, const std::filesystem::path& directory);

// Reasons travel in messages, which take only valid UTF-8. This leaves out all but printable ASCII.
std::string PrintableText(std::string_view text);

// For a state in the directory `state` that cannot be opened. Renames it to `aside`, marks the replica, and calls `start`.
// If that returns kDataLoss, the log is damaged too, and the state is put back.
absl::Status StartWithoutState(const std::filesystem::path& directory, const std::filesystem::path& state,
                               const std::filesystem::path& aside, const absl::Status& why,
                               const std::function<absl::Status()>& start);

// Says that an error of a start comes from the state, and not from the log.
absl::Status OfTheState(absl::Status status);
bool IsDamagedState(const absl::Status& status);

}  // namespace terrane::replication
