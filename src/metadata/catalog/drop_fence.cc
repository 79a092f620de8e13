#include "metadata/catalog/drop_fence.h"

#include <algorithm>
#include <chrono>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "metadata/catalog/collection_steps.h"
#include "metadata/node.h"
#include "metadata/waiting.h"
#include "net/rpc/status.h"

namespace terrane::metadata {
namespace {

// Mostly the copies are gone within this time, so they need no fence.
constexpr std::chrono::milliseconds kUsualTimeOfDrop(500);

// The removal of a copy waits for moves and for the outcomes of transactions, and so for other shards. Its fence does not.
bool FenceDroppedCopies(Node& node, CollectionId dropped, MonotonicTime deadline) {
  v1::Collection record;
  std::map<uint32_t, std::string> shards;  // by copy
  node.Read([&](const State& state) {
    const State::CollectionEntry* const entry = state.FindCollection(dropped);
    if (entry == nullptr) return;
    record = entry->record;
    for (const auto& [min, chunk] : entry->chunks) shards.try_emplace(chunk.copy_id(), chunk.shard());
  });
  const auto patience = std::chrono::ceil<std::chrono::milliseconds>(deadline - node.clock()->Now());
  std::vector<Waiting<bool>> answers(shards.size());
  auto answer = answers.begin();
  for (const auto& [copy, shard] : shards) {
    node.shards().Send(shard, IndexesStep(record, copy), patience,
                       [has_fence = *answer++](const absl::StatusOr<migration::StepAnswer>& told) {
                         has_fence.Set(told.ok() || rpc::ReasonOf(told.status()) == v1::ErrorDetail::NO_SUCH_CHUNK);
                       });
  }
  return std::ranges::all_of(answers,
                             [deadline](const Waiting<bool>& one) { return one.Wait(deadline).value_or(false); });
}

}  // namespace

bool AwaitDropFence(Node& node, CollectionId dropped, MonotonicTime deadline) {
  const auto is_gone = [dropped](const State& state) { return state.FindCollection(dropped) == nullptr; };
  return node.machine().WaitUntil(std::min<MonotonicTime>(deadline, node.clock()->Now() + kUsualTimeOfDrop), is_gone) ||
         FenceDroppedCopies(node, dropped, deadline) || node.machine().WaitUntil(deadline, is_gone);
}

}  // namespace terrane::metadata
