// The retry records that follow a document to another shard key. A repeated write must find its record there.
#pragma once

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "storage/read_view.h"
#include "terrane/v1/shard_log.pb.h"

namespace terrane::shard {

inline constexpr size_t kMostCarriedRetries = 100'000;
inline constexpr size_t kMostCarriedAnswerBytes = 1 << 20;

// All records of the document. Beyond the limit, the oldest ones lose the documents that they have returned, so a
// repetition of such a find-and-modify gets an error. kInvalidArgument: there are too many records. kAborted: there are
// some, and the view may not read the disk.
absl::StatusOr<std::vector<terrane::v1::RetryRecord>> CarriedRetries(const storage::ReadView& view, CopyId copy,
                                                                     const terrane::v1::Change& document);

}  // namespace terrane::shard
