// Writes the ranges of chunks for people. In messages of shards, in logs and in the results of log entries, bounds are
// bytes: [-inf, 1340240000000000..). Only the metadata service knows the shard key of every collection, so it replaces
// the bytes by keys before it answers: [-inf, {"k": 10}). Pure.
#pragma once

#include <string>

#include "absl/status/status.h"
#include "terrane/v1/common.pb.h"
#include "terrane/v1/metadata_state.pb.h"

namespace terrane::metadata {

std::string RangeText(const v1::Collection& collection, const v1::KeyRange& range);
std::string KeyText(const v1::Collection& collection, const std::string& key);

// Returns the text with keys instead of the bytes of this range.
std::string WithRangeText(const std::string& text, const v1::Collection& collection, const v1::KeyRange& range);
// The same for the message of a status, which keeps its payloads.
absl::Status WithRangeText(const absl::Status& status, const v1::Collection& collection, const v1::KeyRange& range);
// The same for the texts in a migration's record.
void WriteRangeText(const v1::Collection& collection, v1::Migration* migration);

}  // namespace terrane::metadata
