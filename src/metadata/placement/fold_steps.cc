#include "metadata/placement/fold_steps.h"

#include <set>
#include <string>
#include <utility>

#include "common/base/random.h"
#include "common/base/status.h"
#include "common/runtime/logging.h"
#include "metadata/balancer/folds.h"
#include "metadata/state/resharding.h"

namespace terrane::metadata {
namespace {

constexpr std::chrono::seconds kTimeForAFoldCommand(5);

absl::Status BeginFold(Node& node, ChunkFrontend& chunks, const Survey& survey, const balancer::Fold& fold) {
  const v1::Collection& collection = survey.collections[survey.snapshot.chunks[fold.chunks.front()].collection];
  v1::MetadataCommand command;
  command.set_request_id(NewUniqueBytes());
  command.set_note(StrCat(collection.name(), " ", balancer::Describe(survey.snapshot, fold)));
  v1::MetadataCommand::FoldChunks& wanted = *command.mutable_fold_chunks();
  wanted.set_collection_id(collection.id());
  wanted.set_shard(survey.snapshot.shards[fold.shard].name);
  wanted.set_cause(StrCat(command.note(), ", so that lookups search fewer indexes"));
  std::vector<v1::Chunk> named;
  for (const balancer::ChunkIndex index : fold.chunks) {
    v1::Chunk& chunk = named.emplace_back();
    chunk.set_collection_id(collection.id());
    *chunk.mutable_range() = *wanted.add_ranges() = survey.RangeOf(index);
  }
  return chunks.CommitFor(named, std::move(command), node.clock()->Now() + kTimeForAFoldCommand).status();
}

}  // namespace

bool LetFoldsYield(Node& node, const Survey& survey, std::vector<balancer::Step>* steps) {
  std::set<uint64_t> in_the_way;
  std::erase_if(*steps, [&](const balancer::Step& step) {
    const auto move = survey.folding.find(step.chunk);
    if (move != survey.folding.end() && step.goal != balancer::Goal::kSize) in_the_way.insert(move->second);
    return move != survey.folding.end() ||
           (step.kind == balancer::Step::Kind::kMerge && survey.folding.contains(step.chunk + 1));
  });
  for (const auto& [chunk, move] : survey.folding) {
    if (IsBeingResharded(survey.collections[survey.snapshot.chunks[chunk].collection])) in_the_way.insert(move);
  }
  for (const uint64_t move : in_the_way) {
    v1::MetadataCommand command;
    command.set_request_id(NewUniqueBytes());
    command.mutable_request_abort()->set_id(move);
    command.mutable_request_abort()->set_why("its fold yields to more urgent work");
    // The move may have been committed meanwhile.
    if (absl::IsUnavailable(node.Commit(std::move(command), node.clock()->Now() + kTimeForAFoldCommand).status()))
      break;
  }
  return !in_the_way.empty();
}

void BeginFolds(Node& node, ChunkFrontend& chunks, const Survey& survey, const std::vector<balancer::Step>& steps) {
  for (const balancer::Fold& fold : balancer::ChooseFolds(survey.snapshot, survey.policy, steps)) {
    const absl::Status begun = BeginFold(node, chunks, survey, fold);
    LogInfo("balancer", begun.ok() ? "has begun a fold" : "could not begin a fold",
            {{"step", balancer::Describe(survey.snapshot, fold)}, {"status", begun}});
    if (absl::IsUnavailable(begun)) return;
  }
}

}  // namespace terrane::metadata
