#include "metadata/placement/lost_chunks.h"

#include <set>

#include "common/base/hybrid_clock.h"
#include "common/base/status.h"
#include "common/base/time_text.h"
#include "common/limits/window_lease.h"
#include "common/runtime/logging.h"
#include "metadata/catalog/collection_steps.h"
#include "metadata/node.h"
#include "metadata/range_text.h"
#include "metadata/state/losses.h"
#include "metadata/waiting.h"

namespace terrane::metadata {
namespace {

constexpr std::chrono::seconds kTimeForAnHeir(5);

absl::StatusOr<migration::StepAnswer> TellHeir(Node& node, const std::string& heir,
                                               const migration::StepRequest& step) {
  const Waiting<absl::StatusOr<migration::StepAnswer>> waiting;
  node.shards().Send(heir, step, kTimeForAnHeir,
                     [waiting](absl::StatusOr<migration::StepAnswer> answer) { waiting.Set(std::move(answer)); });
  return waiting.Wait(node.clock()->Now() + kTimeForAnHeir).value_or(Unavailable("shard ", heir, " does not answer"));
}

// It also makes the heir refuse the snapshots of earlier times.
v1::TakeBackStep StepToTakeBack(const v1::Chunk& chunk, const v1::LostChunk& lost) {
  v1::TakeBackStep step;
  v1::TakeBack& entry = *step.mutable_entry();
  entry.mutable_move()->set_migration_id(lost.way_back() != 0 ? lost.way_back() : lost.id());
  entry.mutable_move()->set_attempt(UINT32_MAX);
  entry.set_collection_id(lost.collection_id());
  entry.set_copy_id(lost.copy_id());
  *entry.mutable_range() = chunk.range();
  entry.set_token(lost.hidden_token());
  return step;
}

std::string NoteOfOpening(const v1::Collection& collection, const v1::Chunk& chunk, const v1::LostChunk& lost) {
  return StrCat(collection.name(), " ", RangeText(collection, chunk.range()), " was lost with ", chunk.shard(),
                ", and ",
                lost.complete_ms() == 0
                    ? "begins again without documents"
                    : StrCat("serves again with the writes up to ", UtcText(WallTime(lost.complete_ms())), ","),
                " on ", lost.heir());
}

}  // namespace

absl::Status LostChunks::Commit(v1::MetadataCommand command) {
  return node_.Commit(std::move(command), node_.clock()->Now() + kTimeForAnHeir).status();
}

absl::Status LostChunks::CreateOnHeir(const v1::Collection& collection, const v1::Chunk& chunk, v1::LostChunk* lost) {
  v1::CreateChunkStep create;
  create.mutable_entry()->set_collection_id(collection.id());
  create.mutable_entry()->set_epoch(collection.epoch());
  *create.mutable_entry()->mutable_range() = chunk.range();
  create.mutable_entry()->set_copy_id(lost->copy_id());
  create.mutable_entry()->set_hidden(lost->hidden_token() != 0);
  create.mutable_entry()->set_token(lost->hidden_token() != 0 ? lost->hidden_token() : chunk.token() + 1);
  create.mutable_entry()->set_collection(collection.name());
  create.mutable_entry()->set_shard_key(collection.shard_key());
  create.mutable_entry()->set_lost(lost->id());
  TERRANE_RETURN_IF_ERROR(TellHeir(node_, lost->heir(), create).status());
  lost->set_prepared(node_.Read([&](const State& state) {
    const auto* const entry = state.FindCollection(CollectionId(lost->collection_id()));
    return entry != nullptr && entry->record.state() != v1::Collection::DROPPING;
  }));
  if (lost->prepared()) return absl::OkStatus();
  // The drop may have reached the heir before the chunk.
  v1::DropCopyStep drop;
  drop.mutable_entry()->set_collection_id(collection.id());
  drop.mutable_entry()->set_copy_id(lost->copy_id());
  drop.mutable_entry()->set_epoch(EpochOf(lost->id()));
  *drop.mutable_entry()->mutable_range() = chunk.range();
  return TellHeir(node_, lost->heir(), drop).status();
}

absl::Status LostChunks::TakeBack(const v1::Chunk& chunk, v1::LostChunk* lost) {
  // The operator has vouched that a removed shard is stopped.
  const bool may_have_lease = node_.Read([&](const State& state) {
    return !state.IsRemoved(chunk.shard()) && HasMissedForcedRollback(state, chunk.shard());
  });
  const auto known = leases_end_.find(lost->id());
  if (may_have_lease && known != leases_end_.end() && node_.clock()->Now() < known->second) return absl::OkStatus();
  TERRANE_ASSIGN_OR_RETURN(const migration::StepAnswer answer,
                           TellHeir(node_, lost->heir(), StepToTakeBack(chunk, *lost)));
  // From here on, neither this service nor the old shard renews the lease.
  if (may_have_lease && leases_end_.try_emplace(lost->id(), node_.clock()->Now() + kWaitForWindowLease).second)
    return absl::OkStatus();
  lost->set_prepared(true);
  // Other writes of that millisecond may be missing.
  lost->set_complete_ms(
      std::max<int64_t>(WallOfHybrid(std::get<v1::StepResponse>(answer).complete_time()).count() - 1, 1));
  return absl::OkStatus();
}

absl::Status LostChunks::Step(v1::LostChunk lost) {
  v1::Collection collection;
  v1::Chunk chunk;
  node_.Read([&](const State& state) {
    if (!state.lost_chunks().contains(lost.id())) return;
    collection = state.FindCollection(CollectionId(lost.collection_id()))->record;
    chunk = ChunkOf(state, lost);
  });
  // The heir may still have an import of the same keys.
  if (collection.id() == 0 || chunk.migration_id() != 0) return absl::OkStatus();
  v1::MetadataCommand command;
  if (!lost.prepared()) {
    TERRANE_RETURN_IF_ERROR(lost.way_back() != 0 ? TakeBack(chunk, &lost) : CreateOnHeir(collection, chunk, &lost));
    if (!lost.prepared()) return absl::OkStatus();
    v1::LossChange::Prepared& prepared = *command.mutable_change_loss()->mutable_prepared();
    prepared.set_id(lost.id());
    prepared.set_complete_ms(lost.complete_ms());
    const bool opens_empty = lost.stage() == v1::LostChunk::OPENING && lost.way_back() == 0;
    if (!opens_empty) TERRANE_RETURN_IF_ERROR(Commit(command));
  }
  if (lost.stage() == v1::LostChunk::LOADING || lost.stage() == v1::LostChunk::CHECKING) return absl::OkStatus();
  if (HasSchemaForShards(collection)) {
    const v1::SetIndexesStep indexes = IndexesStep(collection, lost.copy_id());
    TERRANE_ASSIGN_OR_RETURN(const migration::StepAnswer built, TellHeir(node_, lost.heir(), indexes));
    if (!std::get<v1::IndexesStatus>(built).settled()) return absl::OkStatus();
  }
  if (lost.stage() == v1::LostChunk::INDEXING) {
    v1::LossChange::Advance& advance = *command.mutable_change_loss()->mutable_advance();
    advance.add_ids(lost.id());
    advance.set_from(v1::LostChunk::INDEXING);
    return Commit(std::move(command));
  }
  if (lost.hidden_token() != 0)
    TERRANE_RETURN_IF_ERROR(TellHeir(node_, lost.heir(), StepToTakeBack(chunk, lost)).status());
  command.set_note(NoteOfOpening(collection, chunk, lost));
  command.mutable_replace_lost_chunk()->set_id(lost.id());
  command.mutable_replace_lost_chunk()->set_schema_revision(collection.schema_revision());
  return Commit(std::move(command));
}

bool LostChunks::Round() {
  const auto all = node_.Read([](const State& state) { return state.lost_chunks(); });
  std::erase_if(leases_end_, [&all](const auto& lease) { return !all.contains(lease.first); });
  std::set<std::string> failed;
  bool is_busy = false;
  for (const auto& [id, lost] : all) {
    const bool waits_for_command =
        lost.prepared() && (lost.stage() == v1::LostChunk::LOADING || lost.stage() == v1::LostChunk::CHECKING);
    if (waits_for_command || failed.contains(lost.heir())) continue;
    is_busy = true;
    const absl::Status status = Step(lost);
    if (status.ok()) continue;
    LogWarn("balancer", "cannot replace a lost chunk; trying again", {{"heir", lost.heir()}, {"status", status}});
    failed.insert(lost.heir());
  }
  return is_busy;
}

}  // namespace terrane::metadata
