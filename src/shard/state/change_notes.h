// What the oplog says about a change for the sake of change streams, and how they read it. Pure.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "terrane/v1/changes.pb.h"
#include "terrane/v1/shard_log.pb.h"

namespace terrane::shard {

// `old` is the document before the change, and `pattern` the collection's shard key. Takes paths and steps out of the change.
void FillNote(terrane::v1::Change* change, const std::optional<std::string>& old, std::string_view pattern,
              terrane::v1::ChangeNote* note);

// One write to a document, as a stream is to show it.
struct NotedWrite {
  terrane::v1::ChangeNote::Kind kind = terrane::v1::ChangeNote::NOTHING;
  std::string_view document;
  std::string_view before;    // empty: there is no pre-image
  std::string_view paths;     // empty: the note's description counts
  std::string_view keyed{};   // a version with the key as this write has it. Empty: the note's key counts
  std::string description{};  // of an update without paths. Empty: that of the note
};
// What has become of the document in a whole entry of the log. `document` is that of the change.
NotedWrite WholeWriteOf(const terrane::v1::ChangeNote& note, std::string_view document, bool with_paths);

// Sets kind, key, document, description and pre-image. The write must have changed something.
void DescribeWrite(const NotedWrite& write, const terrane::v1::ChangeNote& note,
                   const terrane::v1::ShardChangesRequest& request, terrane::v1::ShardChange* out);

// Visits the steps of the note from the last one back, until `visit` returns false. `document` is that of the change.
// `joins_key_changes`: as in ReadChangesRequest.
absl::Status VisitSteps(const terrane::v1::ChangeNote& note, std::string_view document, bool joins_key_changes,
                        absl::FunctionRef<bool(const NotedWrite&, uint32_t place)> visit);

}  // namespace terrane::shard
