// Saves the ownership as records of the column family `state`, and loads it.
#include <utility>

#include "common/base/status.h"
#include "migration/ownership/convert.h"
#include "migration/ownership/ownership.h"

namespace terrane::shard {
namespace v1 = terrane::v1;

Ownership::ChangedRecords Ownership::TakeChanges() {
  ChangedRecords result;
  result.structure = std::exchange(structure_changed_, false);
  for (auto& [key, there] : progress_changed_) (there ? result.progress : result.gone).push_back(key);
  progress_changed_.clear();
  return result;
}

v1::OwnershipState Ownership::Save() const {
  v1::OwnershipState state = SaveWithoutChunks();
  for (const OwnedChunk* chunk : All()) *state.add_chunks() = shard::ToProto(*chunk);
  return state;
}

v1::OwnershipState Ownership::SaveWithoutChunks() const {
  v1::OwnershipState state;
  for (const Pin& pin : pins_) {
    v1::Pin* added = state.add_pins();
    *added->mutable_move() = shard::ToProto(pin.move);
    added->set_position(pin.position.value());
  }
  for (const auto& [id, attempt] : dead_) *state.add_dead() = shard::ToProto(MoveRef{id, attempt});
  state.set_dead_below(dead_below_.value());
  state.set_epoch(epoch_);
  for (const v1::DropCopy& dropping : dropping_) *state.add_dropping() = dropping;
  for (CollectionId collection : created_) state.add_created(collection.value());
  for (const auto& [collection, filling] : fillings_) {
    v1::Filling* added = state.add_fillings();
    added->set_id(filling.id.value());
    added->set_collection_id(collection.value());
    added->set_old_key(filling.old_key);
    added->set_term(filling.last.first);
    added->set_number(filling.last.second);
    storage::ToProto(filling.digest, added->mutable_digest());
    added->set_collision(filling.collision);
    added->set_rivals(filling.rivals);
    for (const auto& [shard, sender] : filling.senders) *added->add_senders() = sender;
  }
  return state;
}

absl::StatusOr<Ownership> Ownership::Load(const v1::OwnershipState& state) {
  Ownership result;
  for (const v1::OwnedChunk& record : state.chunks()) {
    OwnedChunk chunk = shard::FromProto(record);
    if (chunk.copy.value() == 0 || chunk.range.Empty()) return DataLoss("ownership: a chunk without copy id or range");
    if ((chunk.state == ChunkState::kImporting || chunk.state == ChunkState::kComplete) && !chunk.import) {
      return DataLoss("ownership: copy ", chunk.copy.value(), " is ", StateName(chunk.state), " without an import");
    }
    const Chunks& others = result.copies_[chunk.copy];
    const auto next = others.lower_bound(chunk.range.min);
    if (result.At(chunk.copy, chunk.range.min) != nullptr ||
        (next != others.end() && next->second.range.Overlaps(chunk.range))) {
      return DataLoss("ownership: copy ", chunk.copy.value(), " has two chunks that hold ", chunk.range.ToString());
    }
    result.Insert(std::move(chunk));
  }
  for (const v1::Pin& pin : state.pins()) {
    result.pins_.push_back({shard::FromProto(pin.move()), Position(pin.position())});
  }
  for (const v1::MoveRef& dead : state.dead()) result.MarkDead(shard::FromProto(dead));
  result.dead_below_ = MigrationId(state.dead_below());
  result.epoch_ = state.epoch();
  for (const v1::DropCopy& dropping : state.dropping()) result.dropping_.push_back(dropping);
  for (uint32_t collection : state.created()) result.created_.insert(CollectionId(collection));
  for (const v1::Filling& filling : state.fillings()) {
    result.fillings_[CollectionId(filling.collection_id())] = {.id = MigrationId(filling.id()),
                                                               .old_key = filling.old_key(),
                                                               .last = {filling.term(), filling.number()},
                                                               .digest = storage::FromProto(filling.digest()),
                                                               .collision = filling.collision(),
                                                               .rivals = filling.rivals()};
    for (const v1::FillSender& sender : filling.senders())
      result.fillings_[CollectionId(filling.collection_id())].senders[sender.shard()] = sender;
  }
  result.TakeChanges();
  return result;
}

std::optional<v1::ChunkProgress> Ownership::Progress(CopyId copy, const std::string& min) const {
  const OwnedChunk* chunk = At(copy, min);
  if (chunk == nullptr || chunk->range.min != min) return std::nullopt;
  v1::ChunkProgress progress;
  *progress.mutable_digest() = storage::ToProto(chunk->digest);
  if (chunk->side) *progress.mutable_side() = storage::ToProto(chunk->side->sum);
  if (chunk->import) progress.set_cursor(chunk->import->cursor.value());
  progress.set_complete_time(chunk->complete_time);
  return progress;
}

void Ownership::SetProgress(CopyId copy, const std::string& min, const v1::ChunkProgress& progress) {
  OwnedChunk* chunk = At(copy, min);
  if (chunk == nullptr || chunk->range.min != min) return;
  chunk->digest = storage::FromProto(progress.digest());
  if (chunk->side) chunk->side->sum = storage::FromProto(progress.side());
  if (chunk->import) chunk->import->cursor = Position(progress.cursor());
  chunk->complete_time = progress.complete_time();
}

}  // namespace terrane::shard
