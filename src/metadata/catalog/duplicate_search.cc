#include "metadata/catalog/duplicate_search.h"

#include <algorithm>
#include <deque>
#include <set>
#include <thread>
#include <utility>

#include "common/base/polling.h"
#include "document/builder.h"
#include "metadata/catalog/collection_steps.h"
#include "metadata/catalog/global_index_loop.h"
#include "metadata/node.h"
#include "metadata/state/global_indexes.h"
#include "metadata/waiting.h"
#include "migration/ranges.h"
#include "migration/stages.h"

namespace terrane::metadata {
namespace {

using SearchedCopies = std::set<std::pair<std::string, uint32_t>>;  // shard, copy id

struct SearchAnswers {
  std::vector<KeyRange> searched;
  std::set<std::string> duplicates;  // source and target of a move may name the same ones
  size_t bytes = 0;

  void Add(const v1::IndexesStatus& status) {
    constexpr size_t kMostBytesOfDuplicates = size_t{1} << 20;
    for (const v1::KeyRange& range : status.searched()) searched.push_back(migration::FromProto(range));
    for (const std::string& group : status.duplicates()) {
      if (bytes < kMostBytesOfDuplicates && duplicates.insert(group).second) bytes += group.size();
    }
  }
};

// Empty: the collection has changed.
SearchedCopies PresentCopies(Node& node, const v1::Collection& collection) {
  SearchedCopies copies;
  node.Read([&](const State& state) {
    const State::CollectionEntry* const entry = state.FindCollection(collection.name());
    if (entry == nullptr || entry->record.id() != collection.id() ||
        entry->record.schema_revision() != collection.schema_revision())
      return;
    for (const auto& [min, chunk] : entry->chunks) copies.emplace(chunk.shard(), chunk.copy_id());
  });
  return copies;
}

// A copy that does not answer only leaves a gap.
SearchAnswers AskForDuplicates(Node& node, const SearchedCopies& copies, v1::SetIndexesStep step) {
  constexpr size_t kCopiesAtOnce = 64;
  constexpr std::chrono::seconds kTimeForAnAnswer(2);
  using Answer = absl::StatusOr<migration::StepAnswer>;
  SearchAnswers answers;
  std::deque<std::pair<Waiting<Answer>, MonotonicTime>> asked;
  for (auto next = copies.begin(); next != copies.end() || !asked.empty(); asked.pop_front()) {
    for (; next != copies.end() && asked.size() < kCopiesAtOnce; ++next) {
      const Waiting<Answer> answer;
      asked.emplace_back(answer, node.clock()->Now() + kTimeForAnAnswer);
      step.mutable_entry()->set_copy_id(next->second);
      node.shards().Send(next->first, step, kTimeForAnAnswer, [answer](Answer got) { answer.Set(std::move(got)); });
    }
    const std::optional<Answer> answer = asked.front().first.Wait(asked.front().second);
    if (answer && answer->ok()) answers.Add(std::get<v1::IndexesStatus>(**answer));
  }
  return answers;
}

}  // namespace

bool CoverAllKeys(std::vector<KeyRange> ranges) {
  std::ranges::sort(ranges, {}, &KeyRange::min);
  std::string reached;
  for (const KeyRange& range : ranges) {
    if (range.min > reached) return false;
    if (!range.max) return true;
    reached = std::max(reached, *range.max);
  }
  return false;
}

std::optional<std::vector<std::string>> SearchDuplicates(Node& node, const v1::Collection& collection, uint32_t index,
                                                         const std::string& search_id, MonotonicTime until) {
  v1::SetIndexesStep step = IndexesStep(collection, /*copy=*/0);
  step.mutable_search()->set_id(search_id);
  step.mutable_search()->set_index(index);
  const MonotonicTime began = node.clock()->Now();
  while (true) {
    const MonotonicTime asked = node.clock()->Now();
    const SearchedCopies copies = PresentCopies(node, collection);
    SearchAnswers answers = AskForDuplicates(node, copies, step);
    if (CoverAllKeys(std::move(answers.searched)))
      return std::vector<std::string>(answers.duplicates.begin(), answers.duplicates.end());
    const MonotonicTime now = node.clock()->Now();
    if (copies.empty() || now >= until || !node.CheckLeader().ok()) return std::nullopt;
    // With very many chunks, the questions would keep the shards from searching.
    std::this_thread::sleep_for(std::max<std::chrono::nanoseconds>(PauseBetweenLooks(now - began), now - asked));
  }
}

std::optional<std::vector<std::string>> SearchGlobalDuplicates(Node& node, const v1::Collection& collection,
                                                               const v1::Index& index, const std::string& search_id,
                                                               MonotonicTime until) {
  EntryPasses::Progress progress;
  for (const MonotonicTime began = node.clock()->Now();;) {
    if (!LacksEntries(index))
      progress = AskForPass(node, collection, index, v1::EntryWork::FILL, StrCat("search ", search_id));
    if (progress.is_done) break;
    const MonotonicTime now = node.clock()->Now();
    if (now >= until || PresentCopies(node, collection).empty() || !node.CheckLeader().ok()) return std::nullopt;
    std::this_thread::sleep_for(PauseBetweenLooks(now - began));
  }
  std::map<std::string, document::ArrayBuilder> by_entry;
  std::set<std::pair<std::string_view, std::string_view>> named;
  for (const v1::EntryReport::Duplicate& pair : progress.duplicates) {
    for (const document::Field& id : document::Fields(pair.ids())) {
      if (named.emplace(pair.entry(), id.value.bytes()).second) by_entry[pair.entry()].Add(id.value);
    }
  }
  std::vector<std::string> groups;
  groups.reserve(by_entry.size());
  for (const auto& [entry, ids] : by_entry) groups.push_back(ids.Finish());
  return groups;
}

}  // namespace terrane::metadata
