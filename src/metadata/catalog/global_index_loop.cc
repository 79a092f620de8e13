#include "metadata/catalog/global_index_loop.h"

#include <algorithm>

#include "common/base/random.h"
#include "common/runtime/logging.h"
#include "metadata/catalog/collection_creation.h"
#include "metadata/catalog/index_backend.h"
#include "metadata/node.h"
#include "metadata/state/global_indexes.h"

namespace terrane::metadata {
namespace {

constexpr std::chrono::seconds kTimeForGlobalStep(2);
constexpr std::chrono::minutes kTimeToFirstSweep(10);
constexpr std::string_view kPassOfBuild = "build";

std::string NameOfPass(const v1::Collection& collection, const v1::Index& index, std::string_view purpose) {
  return StrCat(collection.id(), " ", index.global().entries(), " ", index.global().losses(), " ", purpose);
}

// One step for each chunk, from the key `from` on.
std::vector<v1::EntryWork> StepsOfPass(const State& state, const v1::EntryWork& work, const std::string& from) {
  const State::CollectionEntry* const read =
      state.FindCollection(CollectionId(work.kind() == v1::EntryWork::SWEEP ? work.entries() : work.collection_id()));
  std::vector<v1::EntryWork> steps;
  if (read == nullptr) return steps;
  for (const auto& [min, chunk] : read->chunks) {
    if (!chunk.range().unbounded() && chunk.range().max() <= from) continue;
    v1::KeyRange& range = *steps.emplace_back(work).mutable_range() = chunk.range();
    if (range.min() < from) range.set_min(from);
  }
  return steps;
}

bool IsReadyCollection(const Node& node, uint32_t id) {
  return node.Read([id](const State& state) {
    const State::CollectionEntry* const entry = state.FindCollection(CollectionId(id));
    return entry != nullptr && entry->record.state() == v1::Collection::READY;
  });
}

// For chunks of equal width. Each zone gets the same number of them. None: no shard of some zone is usable.
std::vector<std::string> ShardsInZones(const State& state, const std::vector<v1::Zone>& zones,
                                       const std::vector<std::string>& usable) {
  if (zones.empty()) return usable;
  std::vector<std::vector<std::string>> pools;
  size_t most = 0;
  for (const v1::Zone& zone : zones) {
    std::ranges::copy_if(usable, std::back_inserter(pools.emplace_back()), [&](const std::string& name) {
      const auto shard = state.shards().find(name);
      return shard != state.shards().end() && std::ranges::contains(shard->second.tags(), zone.name());
    });
    if (pools.back().empty()) return {};
    most = std::max(most, pools.back().size());
  }
  std::vector<std::string> shards;
  for (const std::vector<std::string>& pool : pools) {
    for (size_t i = 0; i < most; ++i) shards.push_back(pool[i % pool.size()]);
  }
  return shards;
}

}  // namespace

EntryPasses::Progress AskForPass(Node& node, const v1::Collection& collection, const v1::Index& index,
                                 v1::EntryWork::Kind kind, std::string_view purpose) {
  v1::EntryWork work;
  work.set_kind(kind);
  work.set_collection_id(collection.id());
  work.set_entries(index.global().entries());
  const auto divide = [&] {
    return node.Read([&](const State& state) { return StepsOfPass(state, work, index.global().filled()); });
  };
  return node.entry_passes().Ask(NameOfPass(collection, index, purpose), divide, node.clock()->Now());
}

EntryPasses::Progress ProgressOfFilling(Node& node, const v1::Collection& collection, const v1::Index& index) {
  constexpr std::chrono::seconds kLongSilence(20);
  std::optional<EntryPasses::Progress> progress = node.entry_passes().Find(NameOfPass(collection, index, kPassOfBuild));
  if (!progress) return {};
  if (progress->problem.empty() && node.clock()->Now() - progress->advanced > kLongSilence)
    progress->problem = "no proxy works on its global entries";
  return *std::move(progress);
}

std::chrono::milliseconds PauseAfterSweep(int64_t seen, int64_t found, std::chrono::milliseconds since_last) {
  // It grows slowly, because deletes may begin at any time.
  const double factor = found == 0 ? 2 : std::min(2.0, static_cast<double>(seen) / static_cast<double>(5 * found));
  return std::clamp<std::chrono::milliseconds>(
      std::chrono::duration_cast<std::chrono::milliseconds>(since_last * factor), kTimeToFirstSweep,
      std::chrono::days(7));
}

void GlobalIndexLoop::Lead(bool leads) {
  leads_ = leads;
  loop_.Poke();
}

void GlobalIndexLoop::Changed() {
  loop_.Poke();
}

void GlobalIndexLoop::Stop() {
  loop_.Stop();
}

void GlobalIndexLoop::Run() {
  constexpr std::chrono::milliseconds kShortestPause(2);
  constexpr std::chrono::milliseconds kPauseInBuild(200);
  constexpr std::chrono::milliseconds kIdlePause(5000);
  std::chrono::milliseconds pause = kShortestPause;
  for (bool builds = false; loop_.Pause(builds ? pause : kIdlePause); builds = leads_ && Round())
    pause = loop_.was_poked() ? kShortestPause : std::min(pause * 3 / 2, kPauseInBuild);
}

bool GlobalIndexLoop::Round() {
  const auto is_due = [now = node_.clock()->Wall().count()](const v1::Index& index) {
    return LacksEntries(index) || (index.has_global() && index.global().next_sweep_ms() <= now);
  };
  std::vector<v1::Collection> due;
  node_.Read([&](const State& state) {
    const std::set<uint32_t> used = state.UsedEntries();
    for (const State::CollectionEntry* const entry : state.CollectionsOfGlobalIndexes()) {
      const v1::Collection& record = entry->record;
      if (record.entries_of() != 0
              ? !used.contains(record.id())
              : record.state() == v1::Collection::READY && std::ranges::any_of(record.indexes(), is_due))
        due.push_back(record);
    }
  });
  earlier_waits_ = std::exchange(waits_, {});
  for (const v1::Collection& collection : due) {
    absl::Status status = collection.entries_of() != 0 ? DropUnused(collection) : absl::OkStatus();
    for (const v1::Index& index : collection.indexes()) {
      if (status.ok() && is_due(index)) status = Step(collection, index);
    }
    if (status.ok() || absl::IsAborted(status)) continue;
    LogInfo("indexes", "a step for a global index has failed", {{"collection", collection.name()}, {"status", status}});
    if (!node_.CheckLeader().ok()) break;
  }
  return std::ranges::any_of(due, [](const v1::Collection& one) { return UnreadyGlobalIndex(one) != nullptr; });
}

absl::Status GlobalIndexLoop::Step(const v1::Collection& collection, const v1::Index& index) {
  const v1::GlobalIndex& global = index.global();
  if (global.stage() <= v1::GlobalIndex::CREATING) return Create(collection, index);
  if (global.stage() == v1::GlobalIndex::READY) {
    const EntryPasses::Progress sweep =
        AskForPass(node_, collection, index, v1::EntryWork::SWEEP, StrCat("sweep ", global.swept_ms()));
    if (!sweep.is_done) return absl::OkStatus();
    v1::MetadataCommand::AdvanceGlobalIndex swept;
    swept.set_sweep_in_ms(
        PauseAfterSweep(sweep.seen, sweep.found, node_.clock()->Wall() - WallTime(global.swept_ms())).count());
    return Advance(collection, index, v1::GlobalIndex::READY, std::move(swept));
  }
  // Each stage counts on what the shards do since the last one.
  if (!indexes_.AwaitShards(CollectionId(collection.id()), collection.schema_revision(), node_.clock()->Now()))
    return absl::OkStatus();
  return global.stage() == v1::GlobalIndex::ANNOUNCED ? Advance(collection, index, v1::GlobalIndex::FILLING)
                                                      : Fill(collection, index);
}

absl::Status GlobalIndexLoop::Create(const v1::Collection& collection, const v1::Index& index) {
  constexpr std::chrono::seconds kPatienceWithShards(30);
  if (const uint32_t entries = index.global().entries(); entries != 0) {
    if (IsReadyCollection(node_, entries)) return Advance(collection, index, v1::GlobalIndex::ANNOUNCED);
    // After that, it begins again with the shards that answer.
    if (!HasWaited("creation", entries, kPatienceWithShards)) return absl::OkStatus();
  }
  TERRANE_ASSIGN_OR_RETURN(const std::vector<std::string> usable,
                           ShardsForChunks(node_, node_.clock()->Now() + kTimeForGlobalStep));
  std::vector<std::string> shards =
      node_.Read([&](const State& state) { return ShardsInZones(state, ZonesOfEntries(collection), usable); });
  // As for the documents, the balancer repairs that when the zone has a shard again.
  if (shards.empty()) shards = usable;
  v1::MetadataCommand::AdvanceGlobalIndex create;
  create.mutable_shards()->Add(shards.begin(), shards.end());
  return Advance(collection, index, v1::GlobalIndex::CREATING, std::move(create));
}

absl::Status GlobalIndexLoop::Fill(const v1::Collection& collection, const v1::Index& index) {
  constexpr std::chrono::seconds kBetweenStoredKeys(10);
  const EntryPasses::Progress progress = AskForPass(node_, collection, index, v1::EntryWork::FILL, kPassOfBuild);
  const bool has_duplicate = index.unique() && !progress.duplicates.empty();
  if (has_duplicate && index.state() == v1::Index::BUILDING) {
    node_.entry_passes().End(NameOfPass(collection, index, kPassOfBuild));
    v1::MetadataCommand command;
    command.mutable_end_index_build()->set_collection_id(collection.id());
    command.mutable_end_index_build()->set_index_id(index.id());
    command.mutable_end_index_build()->set_problem(progress.duplicates[0].text());
    return Commit(std::move(command));
  }
  v1::MetadataCommand::AdvanceGlobalIndex details;
  if (progress.is_done) {
    // It may have been written while a part of the entries was lost.
    if (has_duplicate)
      LogWarn("indexes", "a unique index has duplicates; terrane verify names them",
              {{"collection", collection.name()}, {"index", index.name()}});
    details.set_sweep_in_ms(std::chrono::milliseconds(kTimeToFirstSweep).count());
    return Advance(collection, index, v1::GlobalIndex::READY, std::move(details));
  }
  if (!HasWaited("progress", index.global().entries(), kBetweenStoredKeys) ||
      progress.reached <= index.global().filled())
    return absl::OkStatus();
  details.set_filled(progress.reached);
  return Advance(collection, index, v1::GlobalIndex::FILLING, std::move(details));
}

absl::Status GlobalIndexLoop::Advance(const v1::Collection& collection, const v1::Index& index,
                                      v1::GlobalIndex::Stage to, v1::MetadataCommand::AdvanceGlobalIndex details) {
  details.set_collection_id(collection.id());
  details.set_index_id(index.id());
  *details.mutable_from() = index.global();
  details.set_to(to);
  v1::MetadataCommand command;
  *command.mutable_advance_global_index() = std::move(details);
  return Commit(std::move(command));
}

absl::Status GlobalIndexLoop::DropUnused(const v1::Collection& entries) {
  // At once, because a proxy with old routes would trust them.
  v1::MetadataCommand command;
  command.mutable_drop_collection()->set_name(entries.name());
  return Commit(std::move(command));
}

absl::Status GlobalIndexLoop::Commit(v1::MetadataCommand command) {
  return node_.Commit(std::move(command), node_.clock()->Now() + kTimeForGlobalStep).status();
}

bool GlobalIndexLoop::HasWaited(std::string_view situation, uint32_t entries, std::chrono::seconds time) {
  const std::string name = StrCat(situation, " ", entries);
  const MonotonicTime now = node_.clock()->Now();
  const MonotonicTime since = earlier_waits_.try_emplace(name, now).first->second;
  if (now - since < time) waits_[name] = since;
  return now - since >= time;
}

}  // namespace terrane::metadata
