// Internal: the sources of a flow. Each pulls documents from the one before it.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "document/pipeline/flow.h"
#include "document/pipeline/pipeline.h"
#include "document/pipeline/stage.h"
#include "document/pipeline/step.h"

namespace terrane::query {

// What all sources of a flow share.
struct FlowState {
  // For each turn of a long loop. True: return kWaiting.
  bool ShouldPause() { return host != nullptr && ++turns % kTurnsBetweenPauses == 0 && host->WantsPause(); }
  const Pace* pace() const { return host != nullptr ? host->pace() : nullptr; }
  // Whether the client has written since the last call with `changes`.
  bool HasChanged(uint64_t* changes) const {
    return pace() != nullptr && std::exchange(*changes, pace()->changes) != pace()->changes;
  }

  static constexpr uint32_t kTurnsBetweenPauses = 64;
  RunState run;
  // One of these two is set.
  FlowHost* host = nullptr;
  const MemoryCollections* collections = nullptr;
  uint32_t turns = 0;
};

// A step that makes documents or contains pipelines. Only a flow can run it.
class SourcePlan {
 public:
  virtual ~SourcePlan() = default;
  // `step` and `state` must outlive the source. `input` is null if the step begins a pipeline without a collection.
  virtual std::unique_ptr<Source> MakeSource(const Step& step, FlowState* state,
                                             std::unique_ptr<Source> input) const = 0;
  // As Step::Needs.
  virtual document::FieldSet Needs(document::FieldSet later) const = 0;

  // Parses a pipeline inside of this step, and adds to `collections`. `what` names it in errors.
  absl::StatusOr<Pipeline> AddPipeline(std::string_view what, std::string_view bson, int64_t now_ms);

  std::vector<std::string> collections;  // which the step reads, also by its pipelines
  std::string joined_path;               // not empty: the step passes each document on, and changes only this path
};

// Both give the pipeline the collation of the flow.
//
// The results of a pipeline over a collection, which is named as in FlowHost::Read.
std::unique_ptr<Source> OpenPipeline(const Pipeline& pipeline, const std::string& collection, FlowState* state);
// The results of a pipeline over `input`.
std::unique_ptr<Source> PipeThrough(const Pipeline& pipeline, std::unique_ptr<Source> input, FlowState* state);

// The part of OpenPipeline for a flow with a host.
std::unique_ptr<Source> OpenOnShards(const Pipeline& pipeline, const std::string& collection, FlowState* state);

// The same if the pipeline sorts, and then needs only the first or last document of each group. Null: it does not, or the
// shards cannot sort.
std::unique_ptr<Source> OpenEndsOfGroups(const Pipeline& pipeline, const std::string& collection, FlowState* state);

// Checks what $lookup and $unionWith read: a collection, or a pipeline that makes its own documents. `option` is the one
// that names the collection.
absl::Status CheckOtherCollection(std::string_view option, std::string_view name, const Pipeline& pipeline);

using ParsedSource = absl::StatusOr<std::shared_ptr<const SourcePlan>>;
ParsedSource ParseDocuments(document::ValueView operand);
ParsedSource ParseFacet(document::ValueView operand, int64_t now_ms);
ParsedSource ParseGraphLookup(document::ValueView operand, int64_t now_ms);
ParsedSource ParseLookup(document::ValueView operand, int64_t now_ms);
ParsedSource ParseUnionWith(document::ValueView operand, int64_t now_ms);

}  // namespace terrane::query
