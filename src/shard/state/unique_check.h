// Finds out whether a write would give two documents the same values in a unique index. It writes nothing.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "shard/state/effect_source.h"
#include "storage/prefetch_list.h"
#include "terrane/v1/shard_log.pb.h"

namespace terrane::shard {

struct UniqueCheck {
  absl::Status refusal;
  // The values that it has looked up, by UniqueValueName. A prepared transaction must not have taken one.
  std::vector<std::string> values;
  // Of a piece: the latches of other documents that have one of them. The other pieces must change all of these.
  std::vector<uint64_t> holders;
};

// The changes have no patches. `is_piece`: they are one of several pieces of a commit. An error is one of the disk.
absl::StatusOr<UniqueCheck> CheckUniqueValues(const EffectSource& source, const terrane::v1::WriteEntry& write,
                                              bool is_piece);

// Adds what that check reads when `old` becomes `document`.
void AddUniqueReads(CopyId copy, const IndexesOfCopy& indexes, std::optional<std::string_view> old,
                    std::string_view document, storage::PrefetchList* list);

}  // namespace terrane::shard
