#include "shard/jobs/outcome_watch.h"

#include <algorithm>

#include "common/runtime/logging.h"
#include "migration/ownership/convert.h"

namespace terrane::shard {
namespace v1 = terrane::v1;

namespace {

constexpr std::chrono::milliseconds kAskTimeout(1000);
constexpr std::chrono::seconds kOutcomeTimeout(5);

bool IsCommitted(v1::Migration::Stage stage) {
  switch (stage) {
    case v1::Migration::COMMITTED:
    case v1::Migration::REVERSIBLE:
    case v1::Migration::CLEANING:
    case v1::Migration::DONE:
      return true;
    default:
      return false;
  }
}
bool IsAborted(v1::Migration::Stage stage) {
  return stage == v1::Migration::ABORTING || stage == v1::Migration::ABORTED;
}

bool IsUndecided(const OwnedChunk& chunk) {
  if (!chunk.next_shard_key.empty()) return false;  // a resharding has no record of a move
  switch (chunk.state) {
    case ChunkState::kWriteFenced:
    case ChunkState::kReadFenced:
    case ChunkState::kComplete:
      return true;
    case ChunkState::kOwned:
    case ChunkState::kImporting:
    case ChunkState::kReleased:
      return false;
  }
  return false;
}

v1::ShardEntry EndAttempt(const OwnedChunk& chunk, const v1::Migration& record) {
  v1::ShardEntry entry;
  v1::EndAttemptEntry* end = entry.mutable_end_attempt();
  *end->mutable_move() = ToProto(chunk.move);
  end->set_collection_id(chunk.collection.value());
  *end->mutable_range() = ToProto(chunk.range);
  end->set_copy_id(chunk.copy.value());
  end->set_token(record.token());
  end->set_abort(IsAborted(record.stage()));
  return entry;
}

v1::ShardEntry Release(const OwnedChunk& chunk, const v1::Migration& record) {
  v1::ShardEntry entry;
  v1::ReleaseCopy* release = entry.mutable_release_copy();
  *release->mutable_move() = ToProto(chunk.move);
  release->set_collection_id(chunk.collection.value());
  *release->mutable_range() = ToProto(chunk.range);
  release->set_copy_id(chunk.copy.value());
  release->set_complete(record.complete());
  v1::Route* to = release->mutable_to();
  to->set_collection_id(chunk.collection.value());
  *to->mutable_range() = ToProto(chunk.range);
  to->set_copy_id(record.target_copy());
  to->set_token(record.token() + 1);
  to->set_shard(record.target());
  return entry;
}

v1::ShardEntry Own(const OwnedChunk& chunk, const v1::Migration& record) {
  v1::ShardEntry entry;
  v1::OwnCopy* own = entry.mutable_own_copy();
  *own->mutable_move() = ToProto(chunk.move);
  own->set_copy_id(chunk.copy.value());
  own->set_token(record.token() + 1);
  return entry;
}

}  // namespace

std::optional<v1::ShardEntry> EntryForOutcome(const OwnedChunk& chunk, const v1::GetMigrationResponse& answer) {
  if (!IsUndecided(chunk)) return std::nullopt;
  const v1::Migration& record = answer.migration();
  // A missing record proves neither that the move was committed nor that the attempt has ended (trap T64).
  if (!answer.has_migration() || MigrationId(record.id()) != chunk.move.id) return std::nullopt;
  const Attempt attempt(record.attempt());
  if (IsCommitted(record.stage())) {
    if (attempt != chunk.move.attempt) return std::nullopt;
    if (chunk.state == ChunkState::kComplete) return Own(chunk, record);
    // In a move within one shard, Release must follow Own (stage_ending.cc). The coordinator sends both.
    if (record.source() == record.target()) return std::nullopt;
    return Release(chunk, record);
  }
  // The attempt has ended if a later one has begun or the move is aborted.
  const bool ended = attempt > chunk.move.attempt || (attempt == chunk.move.attempt && IsAborted(record.stage()));
  if (!ended) return std::nullopt;
  return EndAttempt(chunk, record);
}

OutcomeWatch::OutcomeWatch(const Core* core, MetadataLink* metadata, Options options)
    : core_(core), metadata_(metadata), options_(options), loop_([this] { Run(); }) {}

void OutcomeWatch::Poke() {
  loop_.Poke();
}

void OutcomeWatch::Stop() {
  loop_.BeginStop();
  metadata_->Cancel();
  loop_.Stop();
}

void OutcomeWatch::Run() {
  while (loop_.Pause(options_.tick)) AskAll(loop_.was_poked());
}

void OutcomeWatch::AskAll(bool poked) {
  if (!core_->proposer->ServingTerm().ok()) return;
  const auto ownership = core_->applier->View();
  const MonotonicTime now = core_->clock->Now();
  std::map<std::pair<MigrationId, CopyId>, MonotonicTime> still;
  for (const OwnedChunk* chunk : ownership->All()) {
    if (!IsUndecided(*chunk)) continue;
    const std::pair key(chunk->move.id, chunk->copy);
    auto seen = undecided_since_.find(key);
    const MonotonicTime since = seen == undecided_since_.end() ? now : seen->second;
    still.emplace(key, since);
    if (poked || now - since >= options_.patience) Ask(*chunk);
  }
  undecided_since_ = std::move(still);
}

void OutcomeWatch::Ask(const OwnedChunk& chunk) {
  const auto answer = metadata_->GetMigration(chunk.move.id, kAskTimeout);
  if (!answer.ok()) return;  // the next tick asks again
  auto entry = EntryForOutcome(chunk, *answer);
  if (!entry) return;
  const auto result = core_->proposer->ProposeAndWait(*std::move(entry), kOutcomeTimeout);
  LogInfo("shard", "asked the metadata service how a switch ended",
          {{"migration", chunk.move.id},
           {"attempt", chunk.move.attempt},
           {"copy", chunk.copy},
           {"stage", v1::Migration::Stage_Name(answer->migration().stage())},
           {"status", result.status()}});
}

}  // namespace terrane::shard
