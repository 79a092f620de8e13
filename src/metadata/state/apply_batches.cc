// The commands that begin a batch or a fold, and how its moves follow each other (migration/batches.h).
#include <algorithm>
#include <vector>

#include "common/base/status.h"
#include "common/limits/batch_limits.h"
#include "metadata/state/transition.h"
#include "migration/batches.h"
#include "migration/ranges.h"
#include "migration/stages.h"

namespace terrane::metadata {

bool State::WaitsInBatch(const v1::Migration& record) const {
  return migration::WaitsInBatch(record, FindMigration(migration::PredecessorInBatch(record)));
}

absl::StatusOr<std::vector<v1::Chunk*>> Transition::ChunksForBatch(uint32_t collection, const std::string& target,
                                                                   const std::vector<v1::KeyRange>& ranges,
                                                                   bool is_fold) {
  const auto changed = [this] {
    return Refuse(absl::StatusCode::kAborted, v1::ErrorDetail::NO_SUCH_CHUNK,
                  "a chunk was split, merged, moved or dropped meanwhile");
  };
  if (ranges.size() < 2 || ranges.size() > kMostMovesOfABatch) {
    return Refuse(absl::StatusCode::kInvalidArgument, v1::ErrorDetail::UNKNOWN,
                  StrCat(is_fold ? "a fold" : "a batch", " takes 2 to ", kMostMovesOfABatch, " chunks"));
  }
  const State::CollectionEntry* const entry = state_.FindCollection(CollectionId(collection));
  if (entry == nullptr || entry->record.state() != v1::Collection::READY || ReplacementOf(collection) != 0)
    return changed();
  TERRANE_RETURN_IF_ERROR(RefuseWhileResharded(entry->record, is_fold ? "fold its chunks" : "move its chunks"));
  std::vector<v1::Chunk*> chunks;
  for (const v1::KeyRange& range : ranges) {
    v1::Chunk* const chunk = FindExact(collection, range);
    if (chunk == nullptr || (chunk->shard() == target) != is_fold || chunk->migration_id() != 0 ||
        (!chunks.empty() && chunks.back()->range().min() >= range.min()))
      return changed();
    TERRANE_RETURN_IF_ERROR(CheckTarget(*chunk, target));
    chunks.push_back(chunk);
  }
  return chunks;
}

absl::Status Transition::Apply(const v1::MetadataCommand::FoldChunks& command) {
  TERRANE_ASSIGN_OR_RETURN(const std::vector<v1::Chunk*> chunks,
                           ChunksForBatch(command.collection_id(), command.shard(),
                                          {command.ranges().begin(), command.ranges().end()}, /*is_fold=*/true));
  Change();
  const uint32_t copy = state_.next_copy_id_++;
  const uint64_t first = state_.next_migration_id_;
  for (v1::Chunk* const chunk : chunks) {
    v1::Migration& record = AddMigration(chunk, command.shard(), copy);
    record.set_fold(first);
    record.set_fold_moves(static_cast<uint32_t>(chunks.size()));
    record.set_cause(command.cause());
  }
  Answer(*FindMigration(first));
  return absl::OkStatus();
}

absl::Status Transition::Apply(const v1::MetadataCommand::StartBatch& command) {
  if (command.turns() == 0)
    return Refuse(absl::StatusCode::kInvalidArgument, v1::ErrorDetail::UNKNOWN, "a batch needs at least one turn");
  std::vector<v1::KeyRange> ranges;
  for (const auto& move : command.moves()) ranges.push_back(move.range());
  TERRANE_ASSIGN_OR_RETURN(const std::vector<v1::Chunk*> chunks,
                           ChunksForBatch(command.collection_id(), command.target(), ranges, /*is_fold=*/false));
  for (int i = 0; const v1::Chunk* const chunk : chunks) {
    if (chunk->token() != command.moves(i++).expected_token() || chunk->pinned())
      return Refuse(absl::StatusCode::kAborted, v1::ErrorDetail::STALE_ROUTE, "a chunk was moved or pinned meanwhile");
  }
  Change();
  const uint32_t copy = state_.next_copy_id_++;
  const uint64_t first = state_.next_migration_id_;
  for (int i = 0; v1::Chunk* const chunk : chunks) {
    v1::Migration& record = AddMigration(chunk, command.target(), copy);
    record.set_batch(first);
    record.set_batch_turns(command.turns());
    record.set_fold_moves(static_cast<uint32_t>(chunks.size()));
    record.set_cause(command.moves(i++).cause());
  }
  Answer(*FindMigration(first));
  return absl::OkStatus();
}

std::vector<v1::Migration*> Transition::MovesOfBatch(const v1::Migration& record) {
  std::vector<v1::Migration*> moves;
  const uint64_t first = migration::BatchOf(record);
  const auto end = state_.migrations_.lower_bound(first + record.fold_moves());
  for (auto move = state_.migrations_.lower_bound(first); move != end; ++move) moves.push_back(&move->second);
  return moves;
}

void Transition::FollowBatch(const v1::Migration& record) {
  const v1::Migration* const successor = FindMigration(record.id() + migration::TurnsOfBatch(record));
  if (successor != nullptr && migration::BatchOf(*successor) == migration::BatchOf(record)) Tell(*successor);
  if (record.fold_copied()) return;
  const migration::Stage stage = migration::StageOf(record);
  const std::vector<v1::Migration*> moves = MovesOfBatch(record);
  // Until its shard has logged the abort, a late segment of this move can still enter the copy. So no other one may serve.
  if (stage == migration::Stage::kAborting) {
    for (v1::Migration* const move : moves) {
      if (!migration::BeforeCommit(migration::StageOf(*move))) continue;
      move->set_aborted_with_batch(record.batch() != 0);
      Abort(move, StrCat("another move of its ", migration::KindOfBatch(record), " was aborted"));
    }
  }
  const auto has_copied = [](const v1::Migration* move) { return move->stage() == v1::Migration::CATCHING_UP; };
  if (!std::ranges::all_of(moves, has_copied)) return;
  for (v1::Migration* const move : moves) {
    move->set_fold_copied(true);
    Tell(*move);
  }
}

}  // namespace terrane::metadata
