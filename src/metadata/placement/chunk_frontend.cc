#include "metadata/placement/chunk_frontend.h"

#include <set>

#include "common/base/random.h"
#include "common/base/status.h"
#include "metadata/balancer/policy.h"
#include "metadata/catalog/collection_frontend.h"
#include "metadata/node.h"
#include "metadata/placement/copies.h"
#include "metadata/placement/spreading.h"
#include "metadata/range_text.h"
#include "metadata/shard_reports.h"
#include "metadata/state/global_indexes.h"
#include "metadata/state/jobs.h"
#include "metadata/state/resharding.h"
#include "migration/coordinator.h"
#include "migration/ranges.h"
#include "migration/receipt.h"
#include "net/rpc/status.h"

namespace terrane::metadata {
namespace {

constexpr std::chrono::milliseconds kGreatestPause = std::chrono::hours(1);

std::pair<uint32_t, std::string> NameOf(const v1::Chunk& chunk) {
  return {chunk.collection_id(), chunk.range().min()};
}

absl::Status NoSuchMigration(uint64_t id, uint64_t dead_below) {
  return rpc::WithReason(
      id != 0 && id < dead_below ? NotFound("move ", id, " ended long ago and is forgotten") : NotFound("no move ", id),
      v1::ErrorDetail::NO_SUCH_MIGRATION);
}

// Nothing can be decided about an open window without the owner, and only `finish` without the old shard.
absl::Status CheckMayDecide(Node& node, const v1::DecideMigrationRequest& request, MonotonicTime deadline) {
  const v1::Migration back = node.Read([&](const State& state) {
    const v1::Migration* const record = state.FindMigration(request.id());
    const v1::Migration* const found = record == nullptr ? nullptr : state.FindMigration(record->way_back());
    return found == nullptr ? v1::Migration() : *found;
  });
  if (!migration::WaitsForWish(back)) return absl::OkStatus();
  const bool finishes = request.decision() == v1::DecideMigrationRequest::FINISH;
  for (const auto& [shard, status] :
       AskLeaders(node, {back.source(), finishes ? back.source() : back.target()}, deadline)) {
    if (absl::IsCancelled(status)) return Unavailable(MessageOf(status));  // this node is shutting down
    if (status.ok()) continue;
    return FailedPrecondition(
        "shard ", shard, " does not answer, so the window stays as it is. Start its replicas (", MessageOf(status), ")",
        finishes ? StrCat(". The old copy may be the only one left; to drop it anyway: terrane move abort ", back.id())
        : shard == back.source() && node.CheckLevel(kVersion03Level).ok()
            ? StrCat(". To go back without it, and lose its last writes: terrane move rollback ", request.id(),
                     " --force")
            : "");
  }
  return absl::OkStatus();
}

// Without the setting, one chunk on an incomplete shard would lower the wanted number, and the balancer would send more.
absl::Status KeepWantedCopies(Node& node, const std::string& target, MonotonicTime deadline) {
  v1::MetadataCommand command;
  node.Read([&](const State& state) {
    const v1::Shard* const shard = state.FindShard(target);
    const int wanted = WantedCopies(state);
    if (shard == nullptr || VotersOf(*shard) >= wanted || !state.Setting(balancer::kCopiesSetting).empty()) return;
    command.mutable_set_setting()->set_name(balancer::kCopiesSetting);
    command.mutable_set_setting()->set_value(StrCat(wanted));
  });
  if (!command.has_set_setting()) return absl::OkStatus();
  command.set_request_id(NewUniqueBytes());
  return node.Commit(std::move(command), deadline).status();
}

absl::Status CheckDivides(const v1::Chunk& chunk, const v1::SplitChunkRequest& request) {
  if (request.at().empty() || request.at() != chunk.range().min()) return absl::OkStatus();
  return InvalidArgument("chunk ", migration::FromProto(chunk.range()).ToString(), " already begins at this key");
}

}  // namespace

absl::StatusOr<ChunkFrontend::RunningSplit> ChunkFrontend::BeginSplit(const v1::Chunk& chunk, const std::string& at,
                                                                      bool planned, bool* joined) {
  const ChunkName name = NameOf(chunk);
  std::lock_guard lock(mutex_);
  if (moves_.contains(name) || (planned && by_hand_.contains(name))) {
    return rpc::WithReason(
        FailedPrecondition("a move of chunk ", migration::FromProto(chunk.range()).ToString(), " is starting"),
        v1::ErrorDetail::MIGRATION_CONFLICT);
  }
  const auto [split, begun] = splits_.try_emplace(name, RunningSplit{.at = at, .planned = planned, .answer = {}});
  *joined = !begun;
  if (split->second.at != at) {
    return FailedPrecondition("chunk ", migration::FromProto(chunk.range()).ToString(),
                              " is already being split at another key");
  }
  return split->second;
}

void ChunkFrontend::EndSplit(const v1::Chunk& chunk, const RunningSplit& running, SplitAnswer answer) {
  {
    std::lock_guard lock(mutex_);
    splits_.erase(NameOf(chunk));
  }
  running.answer.Set(std::move(answer));
}

absl::Status ChunkFrontend::Explain(const absl::Status& status, const v1::Chunk& chunk) {
  return node_->Read([&](const State& state) {
    const auto* entry = state.FindCollection(CollectionId(chunk.collection_id()));
    return entry == nullptr ? status : WithRangeText(status, entry->record, chunk.range());
  });
}

absl::StatusOr<v1::Chunk> ChunkFrontend::FindChunk(const std::string& collection, const std::string& key) {
  auto chunk = node_->Read([&](const State& state) -> std::optional<v1::Chunk> {
    const auto* entry = state.FindCollection(collection);
    if (entry == nullptr) return std::nullopt;
    return *state.FindChunk(CollectionId(entry->record.id()), key);
  });
  if (!chunk) return NoSuchCollection(*node_, collection);
  return *std::move(chunk);
}

absl::StatusOr<v1::ListChunksResponse> ChunkFrontend::List(const v1::ListChunksRequest& request,
                                                           MonotonicTime deadline) {
  TERRANE_RETURN_IF_ERROR(node_->Barrier(deadline));
  v1::ListChunksResponse response;
  std::set<uint32_t> wanted;
  node_->Read([&](const State& state) {
    const auto want = [&wanted](const State::CollectionEntry* entry) {
      if (entry != nullptr) wanted.insert(entry->record.id());
    };
    if (!request.collection().empty()) {
      want(state.FindCollection(request.collection()));
    } else if (!request.among().empty()) {
      for (const std::string& name : request.among()) want(state.FindCollection(name));
    } else {
      std::ranges::for_each(state.CollectionsIn(""), want);
    }
    for (const uint32_t id : wanted) {
      const State::CollectionEntry& entry = state.collections().at(id);
      for (const auto& [min, chunk] : entry.chunks) {
        auto* info = response.add_chunks();
        *info->mutable_chunk() = chunk;
        info->set_collection(entry.record.name());
      }
    }
  });
  if (wanted.empty() && !request.collection().empty()) return NoSuchCollection(*node_, request.collection());
  const MonotonicTime patience = node_->clock()->Now() + std::chrono::seconds(2);
  const ShardReports reports = DescribeCollections(*node_, {wanted.begin(), wanted.end()}, std::min(deadline, patience),
                                                   /*by_index=*/!request.collection().empty());
  TERRANE_RETURN_IF_ERROR(NotCutOff(reports));
  for (auto& info : *response.mutable_chunks()) {
    const auto report = reports.find(info.chunk().shard());
    if (report == reports.end() || !report->second.ok()) continue;
    const auto parts = PartsOf(*report->second, info.chunk().copy_id(), info.chunk().range());
    if (!parts.empty()) *info.mutable_digest() = SumOf(parts);
    const auto use = report->second->disk_use().find(info.chunk().collection_id());
    if (!request.collection().empty() && use != report->second->disk_use().end())
      (*response.mutable_disk_use())[report->first] = use->second;
  }
  return response;
}

absl::StatusOr<v1::SplitChunkResponse> ChunkFrontend::Split(const v1::SplitChunkRequest& request,
                                                            MonotonicTime deadline) {
  TERRANE_RETURN_IF_ERROR(node_->Barrier(deadline));
  const std::string& key = request.at().empty() ? request.key() : request.at();
  // The shard splits first, so the state's own refusal would come too late.
  TERRANE_RETURN_IF_ERROR(node_->Read([&](const State& state) -> absl::Status {
    const State::CollectionEntry* const entry = state.FindCollection(request.collection());
    if (entry == nullptr) return absl::OkStatus();
    if (IsBeingResharded(entry->record))
      return FailedPrecondition(request.collection(), " is being resharded; split its chunks afterwards");
    if (entry->record.unsharded())
      return FailedPrecondition(request.collection(), " is not sharded, so its chunk is not split");
    return absl::OkStatus();
  }));
  // A request that is refused must not abort the balancer's move.
  TERRANE_ASSIGN_OR_RETURN(const v1::Chunk before, FindChunk(request.collection(), key));
  if (absl::Status status = CheckDivides(before, request); !status.ok()) return Explain(status, before);

  std::shared_ptr<void> claim;
  TERRANE_ASSIGN_OR_RETURN(const v1::Chunk chunk, TakeFromBalancer(request.collection(), key, &claim, deadline));
  SplitAnswer answer = SplitInTurn(chunk, request, "", deadline);
  if (!answer.ok()) return Explain(answer.status(), chunk);
  return answer;
}

ChunkFrontend::SplitAnswer ChunkFrontend::SplitInTurn(const v1::Chunk& chunk, const v1::SplitChunkRequest& request,
                                                      const std::string& note, MonotonicTime deadline) {
  const std::string range = migration::FromProto(chunk.range()).ToString();
  TERRANE_RETURN_IF_ERROR(CheckDivides(chunk, request));
  for (;;) {
    bool joined = false;
    TERRANE_ASSIGN_OR_RETURN(const RunningSplit running, BeginSplit(chunk, request.at(), !note.empty(), &joined));
    if (!joined) {
      SplitAnswer answer = RunSplit(chunk, request, note, deadline);
      EndSplit(chunk, running, answer);
      return answer;
    }
    auto answer = running.answer.Wait(deadline);
    if (!answer) return absl::DeadlineExceededError(StrCat("chunk ", range, " is still being split"));
    // If the call that ran the split has timed out, and this one still has time, it tries again.
    if (!absl::IsDeadlineExceeded(answer->status()) || node_->clock()->Now() >= deadline) return *std::move(answer);
  }
}

ChunkFrontend::SplitAnswer ChunkFrontend::RunSplit(const v1::Chunk& chunk, const v1::SplitChunkRequest& request,
                                                   const std::string& note, MonotonicTime deadline) {
  // Read the chunk again: from here on no move of it can start.
  TERRANE_ASSIGN_OR_RETURN(const v1::Chunk locked, FindChunk(request.collection(), chunk.range().min()));
  const std::string range = migration::FromProto(chunk.range()).ToString();
  if (locked.migration_id() != 0) {
    v1::ErrorDetail detail;
    detail.set_reason(v1::ErrorDetail::MIGRATION_CONFLICT);
    detail.set_migration_id(locked.migration_id());
    const uint64_t reverses = node_->Read([&](const State& state) {
      const v1::Migration* const record = state.FindMigration(locked.migration_id());
      return record == nullptr ? 0 : record->reverses();
    });
    return rpc::WithDetail(
        FailedPrecondition("chunk ", range, " is in move ", locked.migration_id(), "; split it when that has ended",
                           reverses == 0 ? "" : StrCat(" (terrane move finish ", reverses, ")")),
        detail);
  }
  if (locked.copy_id() != chunk.copy_id() || !migration::SameRange(locked.range(), chunk.range())) {
    return Aborted("chunk ", range, " was split or moved meanwhile");
  }
  TERRANE_ASSIGN_OR_RETURN(const v1::Collection collection, CollectionToPlace(*node_, request.collection()));
  if (WaitsForGlobalIndexes(collection))
    return FailedPrecondition("the unique indexes of ", collection.name(),
                              " are still becoming global; split its chunk afterwards");
  v1::SplitChunkStep step;
  step.set_collection_id(chunk.collection_id());
  *step.mutable_range() = chunk.range();
  step.set_at(request.at());
  const auto left = std::chrono::duration_cast<std::chrono::milliseconds>(deadline - node_->clock()->Now());
  Waiting<absl::StatusOr<migration::StepAnswer>> waiting;
  node_->shards().Send(chunk.shard(), step, std::max(left, std::chrono::milliseconds(1)),
                       [waiting](absl::StatusOr<migration::StepAnswer> answer) { waiting.Set(std::move(answer)); });
  auto answer = waiting.Wait(deadline);
  if (!answer || absl::IsDeadlineExceeded(answer->status())) {
    return absl::DeadlineExceededError(
        StrCat("shard ", chunk.shard(), " has not split the chunk in time: it reads all of ", range, " first"));
  }
  // The call was cancelled because this node or the shard is shutting down. The shard may have split the chunk.
  if (absl::IsCancelled(answer->status())) {
    return rpc::WithReason(Unavailable(MessageOf(answer->status())), v1::ErrorDetail::OUTCOME_UNKNOWN);
  }
  TERRANE_RETURN_IF_ERROR(answer->status());
  const std::string at = request.at().empty() ? std::get<v1::StepResponse>(**answer).at() : request.at();
  if (at.empty()) return Internal("shard ", chunk.shard(), " did not say where it split the chunk");

  v1::MetadataCommand command;
  command.set_request_id(NewUniqueBytes());
  command.set_note(note);
  auto* split = command.mutable_split_chunk();
  split->set_collection_id(chunk.collection_id());
  *split->mutable_range() = chunk.range();
  split->set_at(at);
  split->set_expected_token(chunk.token());
  TERRANE_ASSIGN_OR_RETURN(v1::CommandResult result, node_->Commit(std::move(command), deadline));
  v1::SplitChunkResponse response;
  response.mutable_chunks()->Swap(result.mutable_chunks());
  return response;
}

absl::StatusOr<v1::MoveChunkResponse> ChunkFrontend::Move(const v1::MoveChunkRequest& request, MonotonicTime deadline) {
  if (request.max_pause_ms() < 0) return InvalidArgument("max_pause_ms must not be negative");
  if (request.max_pause_ms() > kGreatestPause.count()) {
    return InvalidArgument("max_pause_ms must not be above ", kGreatestPause.count(), " (an hour)");
  }
  constexpr std::chrono::milliseconds kLongestMirror = std::chrono::days(1);
  if (request.reversible_ms() < 0 || request.reversible_ms() > kLongestWindow.count())
    return InvalidArgument("a move can be reversible for 0 to 30 days (reversible_ms)");
  if (request.mirror_ms() < 0 || request.mirror_ms() > kLongestMirror.count())
    return InvalidArgument("reads can be mirrored for 0 to 24 hours (mirror_ms)");
  TERRANE_RETURN_IF_ERROR(node_->Barrier(deadline));
  v1::MoveChunkResponse response;
  if (!request.request_id().empty()) {
    // Answer a repeated request with the move that it started. The chunk may have a new token by now, so a second
    // registration would fail.
    const bool known = node_->Read([&](const State& state) {
      for (const auto& [id, record] : state.migrations()) {
        if (record.request_id() != request.request_id()) continue;
        *response.mutable_migration() = record;
        return true;
      }
      return false;
    });
    if (known) return response;
  }
  TERRANE_ASSIGN_OR_RETURN(const v1::Chunk before, FindChunk(request.collection(), request.key()));
  TERRANE_RETURN_IF_ERROR(CheckShardExists(*node_, request.target()));
  TERRANE_RETURN_IF_ERROR(CheckAnswers(*node_, before.shard(), request.target(), deadline));
  const auto running = node_->FindMigration(MigrationId(before.migration_id()));
  if (running && running->fold() != 0 && before.shard() == request.target()) {
    // A fold leaves the chunk there, so the answer is the same as without one.
    const std::string range = migration::FromProto(before.range()).ToString();
    return Explain(FailedPrecondition("chunk ", range, " is on ", request.target(), " already"), before);
  }
  std::shared_ptr<void> claim;
  TERRANE_ASSIGN_OR_RETURN(const v1::Chunk chunk,
                           TakeFromBalancer(request.collection(), request.key(), &claim, deadline));
  const std::optional<v1::Migration> replaced = node_->FindMigration(MigrationId(before.migration_id()));
  if (chunk.shard() == request.target() && replaced && !replaced->cause().empty()) {
    // The chunk is where the caller wants it, so only the pin is missing.
    v1::PinChunkRequest pin;
    pin.set_collection(request.collection());
    pin.set_key(request.key());
    pin.set_pinned(true);
    TERRANE_RETURN_IF_ERROR(Pin(pin, deadline).status());
    *response.mutable_migration() = *replaced;
    if (replaced->target() == request.target() && request.reversible_ms() + request.mirror_ms() == 0) return response;
    return FailedPrecondition("the chunk is on ", request.target(), " already, and is now pinned there");
  }
  TERRANE_RETURN_IF_ERROR(KeepWantedCopies(*node_, request.target(), deadline));
  absl::StatusOr<v1::MoveChunkResponse> registered = Register(chunk, request, deadline);
  if (!registered.ok()) return Explain(registered.status(), chunk);
  return registered;
}

absl::StatusOr<v1::MoveChunkResponse> ChunkFrontend::Register(const v1::Chunk& chunk,
                                                              const v1::MoveChunkRequest& request,
                                                              MonotonicTime deadline) {
  v1::MetadataCommand command;
  command.set_request_id(request.request_id().empty() ? NewUniqueBytes() : request.request_id());
  auto* start = command.mutable_start_migration();
  start->set_collection_id(chunk.collection_id());
  *start->mutable_range() = chunk.range();
  start->set_expected_token(chunk.token());
  start->set_target(request.target());
  start->set_max_pause_ms(request.max_pause_ms());
  start->set_reversible_ms(request.reversible_ms());
  start->set_mirror_ms(request.mirror_ms());
  start->set_pins(node_->CheckLevel(kPlacementLevel).ok());
  TERRANE_ASSIGN_OR_RETURN(v1::CommandResult result, CommitFor({chunk}, std::move(command), deadline));
  v1::MoveChunkResponse response;
  *response.mutable_migration() = result.migration();
  return response;
}

absl::StatusOr<v1::ListMigrationsResponse> ChunkFrontend::ListMigrations(const v1::ListMigrationsRequest& request,
                                                                         MonotonicTime deadline) {
  TERRANE_RETURN_IF_ERROR(node_->Barrier(deadline));
  return node_->Read([&](const State& state) {
    v1::ListMigrationsResponse response;
    for (const auto& [id, record] : state.migrations()) {
      if (request.active_only() && migration::IsEnded(migration::StageOf(record))) continue;
      v1::Migration& migration = *response.add_migrations();
      migration = record;
      migration.clear_events();  // a list of a thousand moves stays small
      const auto* entry = state.FindCollection(CollectionId(record.collection_id()));
      if (entry != nullptr) WriteRangeText(entry->record, &migration);
    }
    return response;
  });
}

absl::StatusOr<v1::ShowMigrationResponse> ChunkFrontend::ShowMigration(const v1::ShowMigrationRequest& request,
                                                                       MonotonicTime deadline) {
  TERRANE_RETURN_IF_ERROR(node_->Barrier(deadline));
  v1::ShowMigrationResponse response;
  uint64_t dead_below = 0;
  const bool found = node_->Read([&](const State& state) {
    dead_below = state.dead_below();
    const v1::Migration* record = state.FindMigration(request.id());
    if (record == nullptr) return false;
    *response.mutable_migration() = *record;
    const auto* entry = state.FindCollection(CollectionId(record->collection_id()));
    if (entry != nullptr) WriteRangeText(entry->record, response.mutable_migration());
    // Do not name a collection that is being dropped: a new one may have the same name already.
    if (entry != nullptr && entry->record.state() != v1::Collection::DROPPING) {
      response.set_collection(entry->record.name());
    }
    return true;
  });
  if (!found) return NoSuchMigration(request.id(), dead_below);
  for (std::string& rule : migration::BrokenRules(response.migration())) response.add_broken_rules(std::move(rule));
  if (auto progress = coordinator_->Progress(response.migration())) {
    *response.mutable_progress() = *std::move(progress);
  }
  return response;
}

absl::StatusOr<v1::DecideMigrationResponse> ChunkFrontend::DecideMigration(const v1::DecideMigrationRequest& request,
                                                                           MonotonicTime deadline) {
  using Request = v1::DecideMigrationRequest;
  if (request.decision() < Request::ROLLBACK || request.decision() > Request::FINISH)
    return InvalidArgument("decision must be ROLLBACK, REHEARSE or FINISH");
  TERRANE_RETURN_IF_ERROR(node_->Barrier(deadline));
  TERRANE_RETURN_IF_ERROR(CheckMayDecide(*node_, request, deadline));
  v1::MetadataCommand command;
  command.set_request_id(request.request_id().empty() ? NewUniqueBytes() : request.request_id());
  auto* wish = command.mutable_wish_way_back();
  wish->set_id(request.id());
  if (request.decision() == Request::ROLLBACK) wish->set_wish(v1::Migration::ROLLBACK);
  if (request.decision() == Request::REHEARSE) wish->set_wish(v1::Migration::REHEARSAL);
  TERRANE_ASSIGN_OR_RETURN(const v1::CommandResult result, node_->Commit(std::move(command), deadline));
  v1::DecideMigrationResponse response;
  *response.mutable_way_back() = result.migration();
  return response;
}

absl::StatusOr<v1::AbortMigrationResponse> ChunkFrontend::AbortMigration(const v1::AbortMigrationRequest& request,
                                                                         MonotonicTime deadline) {
  TERRANE_RETURN_IF_ERROR(node_->Barrier(deadline));
  v1::MetadataCommand command;
  command.set_request_id(NewUniqueBytes());
  command.mutable_request_abort()->set_id(request.id());
  command.mutable_request_abort()->set_why("abort was asked for");
  TERRANE_ASSIGN_OR_RETURN(v1::CommandResult result, node_->Commit(std::move(command), deadline));
  v1::AbortMigrationResponse response;
  *response.mutable_migration() = result.migration();
  return response;
}

absl::StatusOr<v1::PauseMigrationResponse> ChunkFrontend::PauseMigration(const v1::PauseMigrationRequest& request,
                                                                         MonotonicTime deadline) {
  v1::MetadataCommand command;
  command.set_request_id(request.request_id().empty() ? NewUniqueBytes() : request.request_id());
  command.mutable_pause_migration()->set_id(request.id());
  command.mutable_pause_migration()->set_resume(request.resume());
  TERRANE_ASSIGN_OR_RETURN(const v1::CommandResult result, node_->Commit(std::move(command), deadline));
  v1::PauseMigrationResponse response;
  *response.mutable_migration() = result.migration();
  return response;
}

}  // namespace terrane::metadata
