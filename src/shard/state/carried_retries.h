// The retry records that follow a document to another shard key. A repeated write must find its record there.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "storage/read_view.h"
#include "terrane/v1/shard_log.pb.h"

namespace terrane::shard {

inline constexpr size_t kMostCarriedRetries = 100'000;
inline constexpr size_t kMostCarriedAnswerBytes = 1 << 20;

// The records for the new key. Those of single writes stay behind if they are too many, or if the documents that they have
// returned are too large. A mark then takes their place, and makes retries search all shards.
//
// Below feature level 21 nothing stays behind: large records lose their documents, so their retries get an error.
// kInvalidArgument: too many records must follow. kAborted: there are some, and the view may not read the disk.
absl::StatusOr<std::vector<terrane::v1::RetryRecord>> CarriedRetries(const storage::ReadView& view, CopyId copy,
                                                                     const terrane::v1::Change& document,
                                                                     uint32_t feature_level);

// Whether the document has that mark.
absl::StatusOr<bool> HasLeftRetries(const storage::ReadView& view, CopyId copy, std::string_view shard_key,
                                    std::string_view id);

}  // namespace terrane::shard
