// Commands for chunks whose owner is gone, and for a lost metadata service (docs/internals/disasters.md).
#include <algorithm>
#include <vector>

#include "metadata/state/losses.h"
#include "metadata/state/transition.h"

namespace terrane::metadata {

using migration::Stage;

class Transition::Losses {
 public:
  explicit Losses(Transition* transition) : transition_(*transition), state_(transition->state_) {}

  absl::Status ForceRollback(uint64_t id) {
    v1::Migration* const move = transition_.FindMigration(id);
    if (move == nullptr)
      return transition_.Refuse(absl::StatusCode::kNotFound, v1::ErrorDetail::NO_SUCH_MIGRATION,
                                StrCat("no move ", id));
    const v1::Migration* const back = transition_.FindMigration(move->way_back());
    if (back != nullptr && back->forced()) return absl::OkStatus();
    if (!HasOldCopy(state_, *move))
      return Refuse("move ", id, " is ", migration::NameOf(migration::StageOf(*move)),
                    ", and has no old copy that could serve");
    if (!move->leased()) {
      return Refuse("shard ", move->target(), " serves the chunk of move ", id, " without a lease, so it could go on. ",
                    "If it is dead for good, this uses the old copy: terrane shard remove ", move->target());
    }
    transition_.Change();
    TakeOldCopy(move, v1::LostChunk::INDEXING);
    return absl::OkStatus();
  }

  void TakeOldCopy(v1::Migration* move, v1::LostChunk::Stage stage) {
    v1::Chunk& chunk = *transition_.FindExact(move->collection_id(), move->range());
    if (move->way_back() == 0) {
      if (move->stage() == v1::Migration::COMMITTED) transition_.EnterStage(move, Stage::kReversible);
      transition_.AddWayBack(move, &chunk);
    }
    v1::Migration& back = *transition_.FindMigration(move->way_back());
    back.set_forced(true);
    back.set_wish(v1::Migration::ROLLBACK);
    transition_.Abort(&back, StrCat("the old copy has taken over without shard ", back.source()));
    back.set_chunk_freed(true);
    transition_.FreeChunk(back);
    transition_.FollowWayBack(back);
    v1::LostChunk& lost = Add(chunk, stage);
    lost.set_heir(back.target());
    lost.set_copy_id(back.target_copy());
    lost.set_way_back(back.id());
    NoteLostChunk(chunk);
  }

  v1::LostChunk& Add(const v1::Chunk& chunk, v1::LostChunk::Stage stage) {
    const uint64_t id = state_.next_migration_id_++;
    v1::LostChunk& lost = state_.lost_chunks_[id];
    lost.set_id(id);
    lost.set_collection_id(chunk.collection_id());
    lost.set_min(chunk.range().min());
    lost.set_stage(stage);
    // A move of the chunk may still raise its token once.
    if (KeepsLosses()) lost.set_hidden_token(chunk.token() + 2);
    return lost;
  }

  void NoteLostChunk(const v1::Chunk& chunk) {
    if (!KeepsLosses()) return;
    v1::Loss& loss = state_.losses_[chunk.shard()];
    loss.set_shard(chunk.shard());
    loss.set_since_ms(transition_.now_ms_);
    AddToLoss(state_.collections_[chunk.collection_id()].record, &loss);
    state_.catalog_history_.Forget(transition_.hybrid_time_);
  }

  absl::Status Prepared(const v1::LossChange::Prepared& prepared) {
    const auto lost = state_.lost_chunks_.find(prepared.id());
    if (lost == state_.lost_chunks_.end() || lost->second.prepared()) return absl::OkStatus();
    transition_.Change();
    lost->second.set_prepared(true);
    lost->second.set_complete_ms(prepared.complete_ms());
    return absl::OkStatus();
  }

  absl::Status Advance(const v1::LossChange::Advance& advance) {
    v1::Loss* loss = nullptr;
    for (const uint64_t id : advance.ids()) {
      const auto found = state_.lost_chunks_.find(id);
      if (found == state_.lost_chunks_.end()) continue;
      v1::LostChunk& lost = found->second;
      if (lost.stage() != advance.from() || lost.stage() == v1::LostChunk::OPENING || !lost.prepared()) continue;
      transition_.Change();
      if (lost.stage() == v1::LostChunk::LOADING) lost.set_complete_ms(advance.complete_ms());
      lost.set_stage(lost.stage() == v1::LostChunk::LOADING    ? v1::LostChunk::INDEXING
                     : lost.stage() == v1::LostChunk::INDEXING ? v1::LostChunk::CHECKING
                                                               : v1::LostChunk::OPENING);
      loss = LossOf(lost);
    }
    if (loss == nullptr) return absl::OkStatus();
    loss->set_set_aside(loss->set_aside() + advance.set_aside());
    loss->set_half_transactions(loss->half_transactions() + advance.half_transactions());
    return absl::OkStatus();
  }

  absl::Status GiveUp(const std::string& shard) {
    for (auto& [id, lost] : state_.lost_chunks_) {
      if (lost.stage() != v1::LostChunk::LOADING || ChunkOf(state_, lost).shard() != shard) continue;
      transition_.Change();
      lost.set_stage(v1::LostChunk::OPENING);
    }
    return absl::OkStatus();
  }

  absl::Status Dismiss(const std::string& shard) {
    if (!state_.losses_.contains(shard))
      return NotFound("the cluster knows of no loss with shard ", shard, " (terrane status)");
    for (const auto& [id, lost] : state_.lost_chunks_) {
      if (ChunkOf(state_, lost).shard() == shard)
        return Refuse("chunks of shard ", shard, " are still closed (terrane status)");
    }
    transition_.Change();
    state_.losses_.erase(shard);
    return absl::OkStatus();
  }

  // Call it just before the heir gets the chunk.
  void NoteOpening(const v1::LostChunk& lost) {
    const v1::Collection& collection = state_.collections_[lost.collection_id()].record;
    if (collection.entries_of() != 0) return transition_.RefillEntries(collection.id());
    v1::Loss* const loss = LossOf(lost);
    if (loss == nullptr) return;
    if (lost.complete_ms() == 0) {
      loss->set_empty_chunks(loss->empty_chunks() + 1);
    } else if (loss->complete_ms() == 0 || lost.complete_ms() < loss->complete_ms()) {
      loss->set_complete_ms(lost.complete_ms());
    }
    if (!lost.prepared()) return;
    state_.catalog_history_.Forget(transition_.hybrid_time_);
    // The entries are those of later documents.
    for (const v1::Index& index : collection.indexes()) {
      if (index.global().entries() != 0) transition_.RefillEntries(index.global().entries());
    }
  }

  bool KeepsLosses() const { return state_.feature_level() >= kVersion03Level; }

 private:
  template <typename... Parts>
  absl::Status Refuse(const Parts&... parts) {
    return transition_.Refuse(absl::StatusCode::kFailedPrecondition, v1::ErrorDetail::UNKNOWN, StrCat(parts...));
  }

  // Null: the chunk was lost below feature level 21.
  v1::Loss* LossOf(const v1::LostChunk& lost) {
    const auto loss = state_.losses_.find(ChunkOf(state_, lost).shard());
    return loss == state_.losses_.end() ? nullptr : &loss->second;
  }

  Transition& transition_;
  State& state_;
};

absl::Status Transition::Apply(const v1::LossChange& change) {
  switch (change.change_case()) {
    case v1::LossChange::kForceRollback:
      return Losses(this).ForceRollback(change.force_rollback().move());
    case v1::LossChange::kPrepared:
      return Losses(this).Prepared(change.prepared());
    case v1::LossChange::kAdvance:
      return Losses(this).Advance(change.advance());
    case v1::LossChange::kGiveUp:
      return Losses(this).GiveUp(change.give_up());
    case v1::LossChange::kDismiss:
      return Losses(this).Dismiss(change.dismiss());
    case v1::LossChange::CHANGE_NOT_SET:
      break;
  }
  return Refuse(absl::StatusCode::kUnimplemented, v1::ErrorDetail::NOT_SUPPORTED,
                "a command that this version does not know");
}

absl::Status Transition::CheckHasOwner(const v1::Chunk& chunk) {
  if (state_.IsRemoved(chunk.shard())) return LiveShard(chunk.shard()).status();
  if (!state_.IsLost(chunk)) return absl::OkStatus();
  return Refuse(absl::StatusCode::kFailedPrecondition, v1::ErrorDetail::UNKNOWN,
                "the chunk is closed until its forced rollback has ended (terrane status)");
}

void Transition::TakeOldCopiesOf(const v1::MetadataCommand::RemoveShard& command) {
  if (!Losses(this).KeepsLosses()) return;
  for (const uint64_t id : MovesWithOldCopies(state_, command.name()))
    Losses(this).TakeOldCopy(FindMigration(id), command.restores() ? v1::LostChunk::INDEXING : v1::LostChunk::OPENING);
}

void Transition::LoseChunks(const v1::MetadataCommand::RemoveShard& command) {
  Losses losses(this);
  const v1::LostChunk::Stage first_stage = command.restores() ? v1::LostChunk::LOADING : v1::LostChunk::OPENING;
  std::vector<const v1::Chunk*> chunks;
  std::erase_if(state_.lost_chunks_, [&](const auto& earlier) {
    if (earlier.second.heir() == command.name()) chunks.push_back(&ChunkOf(state_, earlier.second));
    return earlier.second.heir() == command.name();
  });
  for (const auto& [id, entry] : state_.collections_) {
    if (entry.record.state() == v1::Collection::DROPPING) continue;
    for (const auto& [min, chunk] : entry.chunks) {
      if (chunk.shard() != command.name() || state_.IsLost(chunk)) continue;
      chunks.push_back(&chunk);
      losses.NoteLostChunk(chunk);
    }
  }
  int turn = 0;
  for (const v1::Chunk* const chunk : chunks) {
    // The unsharded collections of a database stay together.
    const bool unsharded = state_.collections_[chunk->collection_id()].record.unsharded();
    // Removing an heir does not give up the chunks that wait for it.
    const bool waits = chunk->shard() != command.name() && losses.KeepsLosses();
    v1::LostChunk& lost = losses.Add(*chunk, waits ? v1::LostChunk::LOADING : first_stage);
    lost.set_heir(command.heirs(unsharded ? 0 : turn++ % command.heirs_size()));
    lost.set_copy_id(state_.next_copy_id_++);
  }
}

void Transition::PassToHeir(uint64_t lost_id) {
  const v1::LostChunk lost = std::move(state_.lost_chunks_.extract(lost_id).mapped());
  v1::Chunk& chunk = state_.collections_[lost.collection_id()].chunks.at(lost.min());
  // Only when the collection is dropped. The chunk stays on the removed shard, where the drop counts as done.
  if (chunk.migration_id() != 0) return;
  chunk.set_token(std::max(chunk.token(), lost.hidden_token()));
  GiveChunk(&chunk, lost.heir(), lost.copy_id());
  chunk.clear_pinned();
  Tell(chunk);
}

absl::Status Transition::Apply(const v1::MetadataCommand::ReplaceLostChunk& command) {
  const auto lost = state_.lost_chunks_.find(command.id());
  if (lost == state_.lost_chunks_.end()) return absl::OkStatus();
  const State::CollectionEntry& entry = state_.collections_[lost->second.collection_id()];
  if (entry.record.schema_revision() != command.schema_revision() ||
      entry.chunks.at(lost->second.min()).migration_id() != 0 || lost->second.stage() != v1::LostChunk::OPENING)
    return Refuse(absl::StatusCode::kAborted, v1::ErrorDetail::UNKNOWN,
                  "the chunk or its indexes have changed meanwhile");
  Change();
  out_.collections.push_back(entry.record.id());  // an index may wait for this chunk
  Losses(this).NoteOpening(lost->second);
  PassToHeir(command.id());
  return absl::OkStatus();
}

absl::Status Transition::Apply(const v1::MetadataState& rebuilt) {
  if (!state_.IsBlank()) {
    return Refuse(absl::StatusCode::kFailedPrecondition, v1::ErrorDetail::UNKNOWN,
                  "the metadata service has its data, so it needs no rebuild");
  }
  TERRANE_ASSIGN_OR_RETURN(state_, State::FromProto(rebuilt));
  Change();
  out_.rebuilt = true;
  return absl::OkStatus();
}

}  // namespace terrane::metadata
