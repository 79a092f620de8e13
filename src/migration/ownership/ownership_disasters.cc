// The entries of a forced rollback, and those with which the metadata service is rebuilt (docs/internals/disasters.md).
#include <algorithm>
#include <map>

#include "common/limits/epochs.h"
#include "migration/ownership/convert.h"
#include "migration/ownership/ownership.h"
#include "migration/ownership/ownership_result.h"

namespace terrane::shard {
namespace v1 = terrane::v1;
namespace {

MoveRef WholeMove(const v1::MoveRef& move) {
  return {MigrationId(move.migration_id()), Attempt(UINT32_MAX)};
}

// Nullopt: the entry is no such step, or IsDead refuses it.
std::optional<uint32_t> EpochOfStep(const v1::ShardEntry& entry) {
  if (entry.has_create_chunk()) return EpochOf(entry.create_chunk().token());
  if (entry.has_set_indexes()) return EpochOf(entry.set_indexes().schema_revision());
  if (entry.has_release_copy()) return EpochOf(entry.release_copy().move().migration_id());
  if (entry.has_own_copy()) return EpochOf(entry.own_copy().move().migration_id());
  if (entry.has_end_attempt()) return EpochOf(entry.end_attempt().move().migration_id());
  if (entry.has_reshard()) return EpochOf(entry.reshard().move().migration_id());
  if (entry.has_take_back()) return EpochOf(entry.take_back().move().migration_id());
  if (entry.has_give_up_copy()) return EpochOf(entry.give_up_copy().move().migration_id());
  if (entry.has_drop_empty_copy()) return EpochOf(entry.drop_empty_copy().move().migration_id());
  if (!entry.has_drop_copy()) return std::nullopt;
  return std::max(entry.drop_copy().epoch(), EpochOf(entry.drop_copy().move().migration_id()));
}

class RoutesByCopy {
 public:
  explicit RoutesByCopy(const google::protobuf::RepeatedPtrField<v1::Route>& routes) {
    for (const v1::Route& route : routes) routes_[{CopyId(route.copy_id()), route.range().min()}] = &route;
  }

  // The chunk may have been split since the survey. Null: no route has it.
  const v1::Route* Containing(const OwnedChunk& chunk) const {
    const auto next = routes_.upper_bound({chunk.copy, chunk.range.min});
    if (next == routes_.begin()) return nullptr;
    const v1::Route* const route = std::prev(next)->second;
    return CopyId(route->copy_id()) == chunk.copy && FromProto(route->range()).Contains(chunk.range) ? route : nullptr;
  }

 private:
  std::map<std::pair<CopyId, std::string_view>, const v1::Route*> routes_;
};

}  // namespace

void Ownership::Reopen(OwnedChunk* chunk, Token token) {
  Unpin(chunk->move.id);
  chunk->state = ChunkState::kOwned;
  chunk->token = token;
  chunk->move = {};
  chunk->fence = {};
  chunk->moved_to.Clear();
  chunk->import.reset();
  chunk->next_shard_key.clear();
  chunk->replaces = {};
  chunk->old_shard.clear();
  structure_changed_ = true;
}

void Ownership::NoteCompleteTime(CopyId copy, std::string_view key, uint64_t time) {
  OwnedChunk* const chunk = At(copy, key);
  chunk->complete_time = time;
  Touch(*chunk);
}

EntryResult Ownership::ApplyTakeBack(const v1::TakeBack& entry, Position position) {
  const CopyId copy(entry.copy_id());
  const KeyRange range = FromProto(entry.range());
  OwnedChunk* const chunk = FindExact(copy, range);
  // A late repetition must not open the fence of a later move.
  if (chunk == nullptr ? IsDead(WholeMove(entry.move())) : chunk->token >= Token(entry.token()))
    return Done(Outcome::kAlready, position);
  if (chunk == nullptr) return RefuseUnknown(copy, range);
  MarkDead(WholeMove(entry.move()));
  Reopen(chunk, Token(entry.token()));
  chunk->hidden_token = chunk->token;
  return Done(Outcome::kApplied, position);
}

EntryResult Ownership::ApplyGiveUp(const v1::GiveUpCopy& entry, Position position) {
  const MoveRef move = WholeMove(entry.move());
  // The chunk may return to this copy by a later move.
  if (IsDead(move)) return Done(Outcome::kAlready, position);
  MarkDead(move);
  Unpin(move.id);
  created_.insert(CollectionId(entry.collection_id()));
  if (const OwnedChunk* const chunk = FindExact(CopyId(entry.copy_id()), FromProto(entry.range()))) {
    Unpin(chunk->move.id);
    Unpin(chunk->leased_by);
    Drop(*chunk);
  }
  return Done(Outcome::kApplied, position);
}

bool Ownership::KeepsOldCopy(CopyId copy, std::string_view key, MigrationId move) const {
  for (const auto& own : copies_) {
    const OwnedChunk* const chunk = At(own.first, key);
    if (chunk == nullptr) continue;
    if (CopyId(chunk->moved_to.copy_id()) == copy) return true;
    if (chunk->state == ChunkState::kReadFenced && chunk->move.id == move) return true;
  }
  return false;
}

std::optional<EntryResult> Ownership::RefuseIfOfEarlierEpoch(const v1::ShardEntry& entry) const {
  if (epoch_ == 0 || EpochOfStep(entry).value_or(epoch_) >= epoch_) return std::nullopt;
  return Refuse(Outcome::kStaleAttempt, "the metadata service that has sent this step was replaced");
}

EntryResult Ownership::ApplyBeginEpoch(const v1::BeginEpoch& entry, Position position) {
  if (entry.epoch() < epoch_) return Refuse(Outcome::kStaleAttempt, "a later rebuild has begun");
  epoch_ = entry.epoch();
  structure_changed_ = true;
  return Done(Outcome::kApplied, position);
}

EntryResult Ownership::ApplySettleEpoch(const v1::SettleEpoch& entry, Position position) {
  if (entry.epoch() != epoch_) return Refuse(Outcome::kStaleAttempt, "a later rebuild has begun");
  const MigrationId first(FirstOfEpoch(epoch_));
  if (dead_below_ >= first) return Done(Outcome::kAlready, position);
  const RoutesByCopy owned(entry.owned());
  const RoutesByCopy dropping(entry.dropping());
  std::vector<std::pair<CopyId, KeyRange>> places;
  for (const OwnedChunk* const chunk : All()) places.emplace_back(chunk->copy, chunk->range);
  for (const auto& [copy, range] : places) {
    OwnedChunk* const chunk = FindExact(copy, range);
    if (const v1::Route* const route = owned.Containing(*chunk)) {
      Reopen(chunk, Token(route->token()));
    } else if (dropping.Containing(*chunk) == nullptr) {
      Drop(*chunk);
    }
  }
  pins_.clear();
  fillings_.clear();
  dead_.clear();
  dead_below_ = first;
  structure_changed_ = true;
  return Done(Outcome::kApplied, position);
}

}  // namespace terrane::shard
