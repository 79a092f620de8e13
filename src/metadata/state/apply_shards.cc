// Commands for the life of a shard after it has registered: its tags, its drain and its removal.
#include <algorithm>
#include <set>

#include "metadata/state/jobs.h"
#include "metadata/state/transition.h"
#include "metadata/state/zone_checks.h"

namespace terrane::metadata {
namespace {

constexpr size_t kMostTags = 100;

bool TakesPart(const v1::Migration& record, const std::string& shard) {
  return !migration::IsEnded(migration::StageOf(record)) && (record.source() == shard || record.target() == shard);
}

}  // namespace

absl::StatusOr<v1::Shard*> Transition::LiveShard(const std::string& name) {
  if (state_.IsRemoved(name)) {
    return Refuse(absl::StatusCode::kFailedPrecondition, v1::ErrorDetail::SHARD_REMOVED, WasRemoved(name));
  }
  const auto shard = state_.shards_.find(name);
  if (shard != state_.shards_.end()) return &shard->second;
  return Refuse(absl::StatusCode::kNotFound, v1::ErrorDetail::NO_SUCH_SHARD, StrCat("no shard ", name));
}

absl::Status Transition::Apply(const v1::MetadataCommand::TagShard& command) {
  TERRANE_ASSIGN_OR_RETURN(v1::Shard* const shard, LiveShard(command.name()));
  std::set<std::string> tags(shard->tags().begin(), shard->tags().end());
  for (const std::string& tag : command.remove()) {
    if (command.needs_shard()) TERRANE_RETURN_IF_ERROR(CheckMayLeaveZone(state_, command.name(), tag));
    tags.erase(tag);
  }
  tags.insert(command.add().begin(), command.add().end());
  if (tags.size() > kMostTags) {
    return Refuse(absl::StatusCode::kFailedPrecondition, v1::ErrorDetail::UNKNOWN,
                  StrCat("a shard has at most ", kMostTags, " tags"));
  }
  if (std::ranges::equal(tags, shard->tags())) return absl::OkStatus();
  Change();
  shard->mutable_tags()->Assign(tags.begin(), tags.end());
  return absl::OkStatus();
}

absl::Status Transition::Apply(const v1::MetadataCommand::NoteFailureDomain& command) {
  TERRANE_ASSIGN_OR_RETURN(v1::Shard* const shard, LiveShard(command.shard()));
  Change();
  shard->mutable_failure_domains()->erase(command.replica_id());
  if (!command.domain().empty()) (*shard->mutable_failure_domains())[command.replica_id()] = command.domain();
  return absl::OkStatus();
}

absl::Status Transition::Apply(const v1::MetadataCommand::NoteRegions& command) {
  TERRANE_ASSIGN_OR_RETURN(v1::Shard* const shard, LiveShard(command.shard()));
  Change();
  *shard->mutable_regions() = command.regions();
  *out_.delta.add_shards() = *shard;
  return absl::OkStatus();
}

void Transition::AbortMovesTo(const std::string& shard) {
  for (auto& [id, record] : state_.migrations_) {
    if (record.target() != shard || record.reverses() != 0 || !migration::BeforeCommit(migration::StageOf(record)))
      continue;
    Change();
    Abort(&record, StrCat("shard ", shard, " drains"));
  }
}

absl::Status Transition::Apply(const v1::MetadataCommand::DrainShards& command) {
  const std::set<std::string> names(command.names().begin(), command.names().end());
  for (const std::string& name : names) TERRANE_RETURN_IF_ERROR(LiveShard(name).status());
  for (const auto& [id, job] : state_.jobs_) {
    if (HasEnded(job) || !names.contains(job.source())) continue;
    return Refuse(absl::StatusCode::kFailedPrecondition, v1::ErrorDetail::UNKNOWN,
                  StrCat("job ", id, " moves shard ", job.source(),
                         ". Finish it or roll it back first (terrane job show ", id, ")"));
  }
  const auto stays = [&](const auto& entry) { return !entry.second.has_drain() && !names.contains(entry.first); };
  if (!command.cancel() && std::ranges::none_of(state_.shards_, stays)) {
    return Refuse(absl::StatusCode::kFailedPrecondition, v1::ErrorDetail::UNKNOWN,
                  "no shard would be left for the chunks. Add one first (terrane shard add)");
  }
  for (int i = 0; i < command.names_size(); ++i) {
    v1::Shard& shard = state_.shards_[command.names(i)];
    // The node planner leaves an operator's drain alone, and an operator can take over one of the planner.
    if (shard.has_drain() && command.automatic() && !shard.drain().automatic()) continue;
    if (shard.drain().automatic() && !command.automatic()) {
      Change();
      shard.mutable_drain()->clear_automatic();
    }
    if (shard.has_drain() != command.cancel()) continue;
    // Its paused moves would otherwise wait for ever.
    if (shard.drain().paused()) {
      v1::JobChange resume;
      resume.mutable_pause_drain()->set_shard(shard.name());
      TERRANE_RETURN_IF_ERROR(Apply(resume));
    }
    Change();
    shard.mutable_drain()->set_automatic(command.automatic());
    shard.mutable_drain()->set_began_ms(now_ms_);
    shard.mutable_drain()->set_bytes(i < command.bytes_size() ? command.bytes(i) : 0);
    if (command.cancel()) shard.clear_drain();
  }
  if (command.cancel()) return absl::OkStatus();
  for (const std::string& name : names) AbortMovesTo(name);
  if (!command.unpin()) return absl::OkStatus();
  for (auto& [id, entry] : state_.collections_) {
    for (auto& [min, chunk] : entry.chunks) {
      if (!chunk.pinned() || !names.contains(chunk.shard())) continue;
      Change();
      chunk.clear_pinned();
    }
  }
  return absl::OkStatus();
}

absl::Status Transition::Apply(const v1::MetadataCommand::RemoveShard& command) {
  const std::string& name = command.name();
  if (state_.IsRemoved(name)) return absl::OkStatus();
  TERRANE_ASSIGN_OR_RETURN(const v1::Shard* const shard, LiveShard(name));
  const auto refuse = [this](std::string why) {
    return Refuse(absl::StatusCode::kFailedPrecondition, v1::ErrorDetail::UNKNOWN, std::move(why));
  };
  if (state_.shards_.size() == 1) return refuse(StrCat(name, " is the only shard. Add another one first"));
  const auto counted = state_.chunks_of_shards_.find(name);
  const int64_t chunks = counted == state_.chunks_of_shards_.end() ? 0 : counted->second;
  if (chunks != (command.dead() ? command.lost_chunks() : 0))
    return refuse(StrCat(name, " has ", chunks, chunks == 1 ? " chunk" : " chunks", " now"));
  const bool is_heir =
      std::ranges::any_of(state_.lost_chunks_, [&](const auto& lost) { return lost.second.heir() == name; });
  if (is_heir && !command.dead()) return refuse(StrCat(name, " is taking over the chunks of a dead shard"));
  for (const auto& [id, record] : state_.migrations_) {
    if (command.dead() || !TakesPart(record, name)) continue;
    return RefuseMigration(
        absl::StatusCode::kFailedPrecondition, v1::ErrorDetail::MIGRATION_CONFLICT, record,
        StrCat(name, " takes part in move ", id, ", which has not ended (terrane move show ", id, ")"));
  }
  for (const std::string& heir : command.heirs()) TERRANE_RETURN_IF_ERROR(LiveShard(heir).status());
  if ((chunks > 0 || is_heir) && (command.heirs().empty() || std::ranges::count(command.heirs(), name) > 0))
    return refuse(StrCat("no other shard can take over the chunks of ", name));
  Change();
  for (auto& [id, entry] : state_.collections_) {
    if (chunks > 0 && IsBeingResharded(entry.record) && IsBeforeSwitch(entry.record.resharding()))
      CancelResharding(&entry.record, StrCat("shard ", name, " was removed with its chunks"), /*failed=*/true);
  }
  // The shard can no longer say whether a collection is empty, so none gets another shard key.
  for (const auto& [id, entry] : state_.collections_) {
    const uint32_t replacement = entry.chunks.begin()->second.shard() == name ? ReplacementOf(id) : 0;
    if (replacement != 0) Drop(replacement);
  }
  TakeOldCopiesOf(command);
  for (auto& [id, record] : state_.migrations_) {
    if (!TakesPart(record, name)) continue;
    if (migration::BeforeCommit(migration::StageOf(record))) Abort(&record, StrCat("shard ", name, " was removed"));
  }
  if (chunks > 0 || is_heir) LoseChunks(command);
  if (!command.frees_nodes()) RetireNodesOf(*shard);
  state_.removed_shards_[name] = *shard;
  if (chunks > 0 && ServesStreams()) state_.removed_shards_[name].set_emptied_time(hybrid_time_);
  state_.shards_.erase(name);
  out_.delta.add_removed_shards(name);
  state_.former_collections_.NoteRemoval(command, Change(), now_ms_, &out_.delta);
  return absl::OkStatus();
}

}  // namespace terrane::metadata
