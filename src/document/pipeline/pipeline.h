// Aggregation pipelines: [{$match: ..}, {$group: ..}, ..]. They mean what they mean in MongoDB; docs/guide/aggregation.md
// lists stages, accumulators, limits and the few differences. run.h and flow.h execute them.
//
// A pipeline over several shards is split. The first part runs where the documents are, once for each range of them:
//
//   Pipeline::Split split = pipeline.SplitForShards();
//   send split.shard.ToBson() to the shards; there Pipeline::FromBson and a Run over the documents of the range
//   a Run of split.merge here takes all results, those of one range after those of the other
//
// If the ranges come in the same order as in a run without shards, so do the results. A pipeline without $sort promises
// no order, as in MongoDB.
//
// Immutable, cheap to copy, thread-safe, never blocks.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "document/collation.h"
#include "document/filter.h"

namespace terrane::query {

struct Output;
struct Step;

// A pipeline may have this many stages, with those of the pipelines in it, and this many bytes of BSON.
inline constexpr size_t kMaxStages = 1000;
inline constexpr size_t kMaxPipelineBytes = size_t{15} << 20;

class Pipeline {
 public:
  struct Split;

  // A pipeline without stages, which gives all documents.
  Pipeline();

  // `bson` is an array of stages. kInvalidArgument names number and name of the stage, and the field: "stage 2, $group:
  // field 'total': accumulator $foo is not supported".
  //
  // `now_ms` is $$NOW in the whole pipeline, on all shards. An element {$collation: ..} sets the collation of all stages,
  // and has no number.
  static absl::StatusOr<Pipeline> Parse(std::string_view bson, int64_t now_ms);

  // A filter that all documents meet which the pipeline needs: the conditions of $match that can be checked first.
  // It has no $expr. {} if there is no such condition.
  std::string filter() const;
  // Whether the results are documents of the collection as they are stored: there are only $match, $sort, $skip and
  // $limit.
  bool keeps_documents() const;

  // Whether it begins with $documents, and so does not read its own collection.
  bool makes_documents() const;
  // The names in $lookup and $unionWith, each once. They belong to the database of the pipeline's own collection.
  std::vector<std::string> OtherCollections() const;
  // What the last stage writes. Null: the pipeline only reads. Valid as long as this object.
  const Output* output() const;
  // REQUIRES: output() is not null.
  Pipeline WithoutOutput() const;
  // The same pipeline over the documents that match the filter, which has no $expr. REQUIRES: it has no collation.
  absl::StatusOr<Pipeline> WithFirstMatch(std::string_view filter) const;

  // The same pipeline over the results of another one, which has the same collation or none.
  absl::StatusOr<Pipeline> After(const Pipeline& first) const;
  // Whether validated stages have the element $collation, even a simple one.
  static bool NamesCollation(std::string_view bson);
  // The stages, with their collations pinned to this version of ICU (document/collation.h). They need not be validated.
  static std::string PinCollations(std::string bson, uint32_t icu);
  // The same pipeline with a collation, unless it has one already.
  absl::StatusOr<Pipeline> WithCollation(document::Collation collation) const;
  // kInvalidArgument: a stage is wrong under this collation. A pipeline may get its collation only after Parse.
  absl::Status CheckCollation(document::Collation collation) const;
  document::Collation collation() const { return collation_; }
  // The filter with $text or $near among its first stages; null: there is none. Only a shard can decide it.
  const document::Filter* ranked_filter() const;

  // Cuts the pipeline at the first stage that needs the documents of all ranges, or another collection.
  Split SplitForShards() const;

  // The pipeline as a message for servers of this version or a newer one. It also says which partial results it gives.
  std::string ToBson() const;
  // kFailedPrecondition: the message is for newer servers. kInvalidArgument: it is none.
  static absl::StatusOr<Pipeline> FromBson(std::string_view bson);
  // Whether it comes from FromBson. Then its results are not those of the request yet.
  bool is_for_shards() const { return is_for_shards_; }

  // "$match", "$group".
  std::vector<std::string> StepNames() const;

  // For Run and Flow.
  const std::vector<Step>& steps() const { return *steps_; }
  Pipeline WithSteps(std::vector<Step> steps) const;
  int64_t now_ms() const { return now_ms_; }

 private:
  Pipeline(std::vector<Step> steps, int64_t now_ms, document::Collation collation = {});

  std::shared_ptr<const std::vector<Step>> steps_;
  int64_t now_ms_;
  document::Collation collation_;  // the filters of steps_ name it too
  bool is_for_shards_ = false;
};

struct Pipeline::Split {
  Pipeline shard;
  Pipeline merge;
};

// The names of all stages and accumulators: "$match", "$sum".
std::vector<std::string_view> StageNames();
std::vector<std::string_view> AccumulatorNames();

}  // namespace terrane::query
