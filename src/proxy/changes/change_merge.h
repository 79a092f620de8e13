// Merges the pages of all shards and the changes of names into the events of a change stream. Pure.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "document/pipeline/pipeline.h"
#include "proxy/changes/change_position.h"
#include "terrane/v1/changes.pb.h"

namespace terrane::proxy {

// kInvalidArgument: a stage is wrong, or needs more than one event.
absl::StatusOr<query::Pipeline> ParseChangePipeline(std::string_view stages, int64_t now_ms);

// What is asked of the cluster for one page of a stream.
struct ChangeRound {
  std::string scope;
  ChangePosition from;
  uint64_t until = 0;  // at least from.time - 1
  bool full_document = false;
  bool only_with_images = false;
  bool each_write = false;
  bool joins_key_changes = false;
  // Set: events of updates have the present document. It is called for those whose shard no longer has it, with the name of
  // the collection and the document's key. Empty: there is none.
  std::function<absl::StatusOr<std::string>(const std::string&, std::string_view)> look_up;
  v1::ReadChangesRequest::PreImages pre_images = v1::ReadChangesRequest::OFF;
  bool expanded = false;
  bool without_internal = false;
  bool without_positions = false;  // leaves out the documents of kStreamCollection
  int32_t limit = 0;               // of events; 0: none
  query::Pipeline pipeline;
  bool splits_events = false;           // after the pipeline
  std::function<absl::Status()> check;  // as in query::RunSettings
  v1::ChangeSourcesResponse sources;
};

// A token within a time names the order of its events, so the stream must finish that time in the same order. Call it when
// `from` and `until` are set. Returns whether it has made `until` earlier.
bool ChooseOrder(bool each_write, ChangeRound* round);

// The request for one of round.sources.shards().
v1::ShardChangesRequest RequestForShard(const ChangeRound& round, const std::string& shard);

// `pages` has the answers to these requests, in the order of the shards. The events are BSON. Errors come from the
// pipeline; if it fails after some events, the page ends with these instead. kFailedPrecondition with BAD_UPDATE: it has changed the _id of an event.
absl::StatusOr<v1::ReadChangesResponse> MergeChanges(const ChangeRound& round,
                                                     std::span<const v1::ShardChangesResponse> pages);

// The time from which these pages show that the scope has no event, up to round.until. nullopt: they do not show that.
std::optional<uint64_t> QuietSince(const ChangeRound& round, std::span<const v1::ShardChangesResponse> pages);

}  // namespace terrane::proxy
