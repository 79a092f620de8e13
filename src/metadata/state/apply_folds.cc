// The command that begins a fold, and how its moves follow each other (migration/folds.h).
#include <algorithm>
#include <vector>

#include "common/base/status.h"
#include "common/limits/fold_limits.h"
#include "metadata/state/transition.h"
#include "migration/folds.h"
#include "migration/ranges.h"
#include "migration/stages.h"

namespace terrane::metadata {

bool State::WaitsInFold(const v1::Migration& record) const {
  return migration::WaitsInFold(record, FindMigration(migration::PredecessorInFold(record)));
}

absl::Status Transition::Apply(const v1::MetadataCommand::FoldChunks& command) {
  const auto changed = [this] {
    return Refuse(absl::StatusCode::kAborted, v1::ErrorDetail::NO_SUCH_CHUNK,
                  "a chunk was split, merged, moved or dropped meanwhile");
  };
  const auto count = static_cast<uint32_t>(command.ranges_size());
  if (count < 2 || count > kMostMovesOfAFold) {
    return Refuse(absl::StatusCode::kInvalidArgument, v1::ErrorDetail::UNKNOWN,
                  StrCat("a fold takes 2 to ", kMostMovesOfAFold, " chunks"));
  }
  const State::CollectionEntry* const entry = state_.FindCollection(CollectionId(command.collection_id()));
  if (entry == nullptr || entry->record.state() != v1::Collection::READY || ReplacementOf(command.collection_id()) != 0)
    return changed();
  TERRANE_RETURN_IF_ERROR(RefuseWhileResharded(entry->record, "fold its chunks"));
  std::vector<v1::Chunk*> chunks;
  for (const v1::KeyRange& range : command.ranges()) {
    v1::Chunk* const chunk = FindExact(command.collection_id(), range);
    if (chunk == nullptr || chunk->shard() != command.shard() || chunk->migration_id() != 0 ||
        (!chunks.empty() && chunks.back()->range().min() >= range.min()))
      return changed();
    TERRANE_RETURN_IF_ERROR(CheckTarget(*chunk, command.shard()));
    chunks.push_back(chunk);
  }
  Change();
  const uint32_t copy = state_.next_copy_id_++;
  const uint64_t first = state_.next_migration_id_;
  for (v1::Chunk* const chunk : chunks) {
    v1::Migration& record = AddMigration(chunk, command.shard(), copy);
    record.set_fold(first);
    record.set_fold_moves(count);
    record.set_cause(command.cause());
  }
  Answer(*FindMigration(first));
  return absl::OkStatus();
}

std::vector<v1::Migration*> Transition::MovesOfFold(const v1::Migration& record) {
  std::vector<v1::Migration*> moves;
  const auto end = state_.migrations_.lower_bound(record.fold() + record.fold_moves());
  for (auto move = state_.migrations_.lower_bound(record.fold()); move != end; ++move) moves.push_back(&move->second);
  return moves;
}

void Transition::FollowFold(const v1::Migration& record) {
  const v1::Migration* const successor = FindMigration(record.id() + kFoldMovesAtOnce);
  if (successor != nullptr && successor->fold() == record.fold()) Tell(*successor);
  if (record.fold_copied()) return;
  const migration::Stage stage = migration::StageOf(record);
  const std::vector<v1::Migration*> moves = MovesOfFold(record);
  // Until its shard has logged the abort, a late segment of this move can still enter the copy. So no other one may serve.
  if (stage == migration::Stage::kAborting) {
    for (v1::Migration* const move : moves) {
      if (migration::BeforeCommit(migration::StageOf(*move))) Abort(move, "another move of its fold was aborted");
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
