#include "metadata/placement/shard_frontend.h"

#include <algorithm>
#include <cmath>
#include <set>
#include <thread>

#include "absl/strings/str_join.h"
#include "common/base/random.h"
#include "common/base/status.h"
#include "common/base/units.h"
#include "metadata/balancer/consolidation.h"
#include "metadata/balancer/explanation.h"
#include "metadata/catalog/collection_creation.h"
#include "metadata/node.h"
#include "metadata/placement/plan_report.h"
#include "metadata/shard_reports.h"
#include "metadata/state/losses.h"

namespace terrane::metadata {
namespace {

constexpr std::chrono::seconds kTimeForHeirs(4);

std::string Chunks(int64_t n) {
  return StrCat(n, n == 1 ? " chunk" : " chunks");
}

// Refuses a drain that could not end. `plan` was made as if the shards were draining.
absl::Status CheckCanEnd(const Survey& survey, const balancer::Plan& plan, const std::set<std::string>& names,
                         std::string_view how_to_unpin) {
  const std::vector<balancer::Chunk>& chunks = survey.snapshot.chunks;
  const auto shard_of = [&](balancer::ChunkIndex i) -> const std::string& {
    return survey.snapshot.shards[chunks[i].shard].name;
  };
  for (balancer::ChunkIndex i = 0; i < chunks.size(); ++i) {
    if (!chunks[i].pinned || chunks[i].moving_to != balancer::kNoShard || !names.contains(shard_of(i))) continue;
    return FailedPrecondition(survey.NameOf(i), " is pinned to ", shard_of(i), how_to_unpin);
  }
  for (const balancer::Obstacle& obstacle : plan.obstacles) {
    if (!names.contains(shard_of(obstacle.chunk))) continue;
    balancer::Obstacle plain = obstacle;
    plain.goal = balancer::Goal::kBytes;  // the shard does not drain yet
    return FailedPrecondition(survey.NameOf(obstacle.chunk), " ",
                              balancer::Describe(survey.snapshot, survey.policy, plain));
  }
  return absl::OkStatus();
}

absl::StatusOr<v1::PlacementPlan> DrainNow(Node& node, Survey survey, const v1::DrainShardsRequest& request,
                                           const std::string& request_id, MonotonicTime deadline) {
  const std::set<std::string> names(request.shards().begin(), request.shards().end());
  std::vector<balancer::Shard>& shards = survey.snapshot.shards;
  for (balancer::Shard& shard : shards) {
    if (!names.contains(shard.name)) continue;
    if (!shard.answers && !request.cancel()) {
      return FailedPrecondition("shard ", shard.name,
                                " does not answer, so its chunks cannot move. Start its replicas. ",
                                "If it is dead for good: terrane shard remove ", shard.name);
    }
    shard.draining = !request.cancel();
  }
  for (balancer::Chunk& chunk : survey.snapshot.chunks)
    chunk.pinned = chunk.pinned && !(request.unpin() && names.contains(shards[chunk.shard].name));
  const balancer::Plan plan = balancer::MakePlan(survey.snapshot, survey.policy, balancer::Scope::kDrains);
  if (!request.cancel())
    TERRANE_RETURN_IF_ERROR(
        CheckCanEnd(survey, plan, names, ". To move pinned chunks too, repeat the command with --unpin"));
  v1::PlacementPlan report = ReportPlan(survey, plan);
  report.mutable_chosen()->Add(names.begin(), names.end());
  if (request.dry_run()) return report;
  v1::MetadataCommand command;
  command.set_request_id(request_id.empty() ? NewUniqueBytes() : request_id);
  command.set_note(StrCat(request.cancel() ? "an operator cancels the drain of " : "an operator drains ",
                          absl::StrJoin(names, ", ")));
  v1::MetadataCommand::DrainShards& drain = *command.mutable_drain_shards();
  drain.set_cancel(request.cancel());
  drain.set_unpin(request.unpin());
  for (const v1::ShardBalance& shard : report.shards()) {
    if (!names.contains(shard.name())) continue;
    drain.add_names(shard.name());
    drain.add_bytes(shard.bytes());
  }
  TERRANE_RETURN_IF_ERROR(node.Commit(std::move(command), deadline).status());
  return report;
}

// A removed shard ends its processes.
absl::Status CheckNoMetadataNode(const Node& node, const v1::Shard& shard) {
  for (const replication::MemberStatus& member : node.Members()) {
    if (std::ranges::count(shard.replicas(), member.address, &v1::ShardReplica::endpoint) == 0) continue;
    return FailedPrecondition("the node at ", member.address, " runs shard ", shard.name(),
                              " and the metadata service, and would stop. To hand its roles on: terrane node retire ",
                              member.replica.value(), ". If the node is dead for good, first: terrane metadata remove ",
                              member.replica.value());
  }
  return absl::OkStatus();
}

absl::Status CheckConfirmed(const Node& node, const v1::RemoveShardRequest& request, int64_t chunks) {
  if (request.dead() && (request.lose_chunks() == chunks || (request.restores() && request.lose_chunks() == 0)))
    return absl::OkStatus();
  const std::string& name = request.shard();
  if (chunks == 0) {
    return FailedPrecondition("shard ", name, " does not answer. It has no chunks, so nothing is lost. Make sure that ",
                              "its processes are stopped for good, then: terrane shard remove ", name, " --dead");
  }
  const auto report = node.registry().Find(name);
  std::string other_ways;
  node.Read([&](const State& state) {
    const std::vector<uint64_t> moves = MovesWithOldCopies(state, name);
    if (state.feature_level() >= kVersion03Level) {
      if (!moves.empty()) other_ways = StrCat("Old copies of moves take over for ", moves.size(), " of them. ");
      return StrAppend(&other_ways, "If you have a backup, use terrane shard restore instead. ");
    }
    for (const uint64_t id : moves) {
      StrAppend(&other_ways, state.FindMigration(id)->source(), " still has an older copy from move ", id,
                ", and would delete it; save its directory first. ");
    }
  });
  return FailedPrecondition(
      "shard ", name, " does not answer, and has ", Chunks(chunks),
      report ? StrCat(" with ", report->statistics.documents(), " documents (",
                      FormatBytes(report->statistics.document_bytes()), ")")
             : "",
      ". Removing it LOSES them: the chunks begin again, empty, on other shards. ", other_ways,
      "If one replica is left, use terrane ", "shard recover instead. If a process of ", name,
      " still runs, proxies with old routes can write to it, and those writes are lost too. Make sure that all are ",
      "stopped for good, then: terrane shard remove ", name, " --dead --lose-chunks ", chunks);
}

void AwaitHeirs(Node& node, MonotonicTime deadline) {
  const auto opens = [](const auto& lost) { return lost.second.stage() == v1::LostChunk::OPENING; };
  node.machine().WaitUntil(
      std::min<MonotonicTime>(node.clock()->Now() + kTimeForHeirs, (node.clock()->Now() + deadline) / 2),
      [&opens](const State& state) { return std::ranges::none_of(state.lost_chunks(), opens); });
}

// For a shard that is removed already, and whose chunks may wait for a restore.
absl::StatusOr<v1::RemoveShardResponse> GiveUpChunks(Node& node, const v1::RemoveShardRequest& request,
                                                     MonotonicTime deadline) {
  const std::string& name = request.shard();
  v1::RemoveShardResponse response;
  response.set_lost_chunks(node.Read([&](const State& state) {
    return std::ranges::count_if(state.lost_chunks(), [&](const auto& lost) {
      return lost.second.stage() == v1::LostChunk::LOADING && ChunkOf(state, lost.second).shard() == name;
    });
  }));
  if (response.lost_chunks() == 0 || (request.restores() && request.dead() && request.lose_chunks() == 0))
    return v1::RemoveShardResponse();
  if (!request.dead() || request.lose_chunks() < response.lost_chunks()) {
    return FailedPrecondition(
        Chunks(response.lost_chunks()), " of shard ", name, " wait for terrane shard restore. To ",
        "LOSE their documents instead: terrane shard remove ", name, " --dead --lose-chunks ", response.lost_chunks());
  }
  v1::MetadataCommand command;
  command.set_request_id(NewUniqueBytes());
  command.mutable_change_loss()->set_give_up(name);
  TERRANE_RETURN_IF_ERROR(node.Commit(std::move(command), deadline).status());
  AwaitHeirs(node, deadline);
  return response;
}

absl::StatusOr<std::vector<std::string>> HeirsFor(Node& node, const v1::RemoveShardRequest& request,
                                                  MonotonicTime deadline) {
  if (request.heirs().empty()) return ShardsForChunks(node, deadline, request.shard());
  const std::set<std::string> heirs(request.heirs().begin(), request.heirs().end());
  for (const std::string& heir : heirs) TERRANE_RETURN_IF_ERROR(CheckShardExists(node, heir));
  for (const auto& [heir, status] : AskLeaders(node, heirs, deadline)) {
    if (!status.ok()) return FailedPrecondition("shard ", heir, " does not answer, so it cannot take the chunks");
  }
  return std::vector(heirs.begin(), heirs.end());
}

// Asks the backups that lack changes of the shard for a round, and returns one of them. A dead command does not count.
std::optional<v1::ArchiveRecord> AskBackupsBehind(Node& node, const v1::Shard& shard) {
  v1::AskForBackupRequest request;
  request.set_wanted_ms(WallOfHybrid(shard.emptied_time()).count() + 1);
  std::optional<v1::ArchiveRecord> behind;
  for (const auto& [place, archive] : node.Read([](const State& state) { return state.archives(); })) {
    const bool goes_on = archive.has_schedule() || node.backup_leases().IsHeld(place, node.clock()->Now());
    if (!IsContinuous(archive) || !goes_on || archive.archived_ms() >= request.wanted_ms()) continue;
    request.set_place(place);
    node.backup_leases().Ask(request, node.clock()->Now());
    behind = archive;
  }
  return behind;
}

// The shard's oplog goes with it.
absl::Status AwaitReadersOfChanges(Node& node, const v1::Shard& shard, MonotonicTime deadline) {
  constexpr std::chrono::milliseconds kBetweenLooksAtStreams(50);
  const MonotonicTime end = (node.clock()->Now() + deadline) / 2;
  while (true) {
    const std::optional<v1::ArchiveRecord> behind = AskBackupsBehind(node, shard);
    if (!behind && !node.stream_readers().NeedTime(shard.emptied_time(), node.clock()->Now())) return absl::OkStatus();
    TERRANE_RETURN_IF_ERROR(node.CheckLeader());
    if (behind && (behind->paused() || node.clock()->Now() >= end)) {
      return FailedPrecondition("the backup in ", behind->place(), " lacks changes that shard ", shard.name(),
                                " has made, and would get a gap. Let it catch up, or cancel it (terrane job show ",
                                JobIdOf(*behind), ")");
    }
    if (node.clock()->Now() >= end) {
      return FailedPrecondition("a change stream is still reading the changes that shard ", shard.name(),
                                " has made. Repeat the command when the stream has caught up");
    }
    std::this_thread::sleep_for(kBetweenLooksAtStreams);
  }
}

// So do the retry records of its dropped collections. Proxies must not take a write of theirs for a new one.
absl::Status NoteLostRecords(Node& node, MonotonicTime deadline, v1::MetadataCommand::RemoveShard* command) {
  const int64_t now_ms = node.clock()->Wall().count();
  if (!node.Read([&](const State& state) { return state.former_collections().HasAnyOn(command->name(), now_ms); }))
    return absl::OkStatus();
  TERRANE_ASSIGN_OR_RETURN(v1::SessionList lost,
                           ListDroppedSessions(node, command->name(), (node.clock()->Now() + deadline) / 2));
  if (!lost.names().empty()) command->mutable_lost_records()->Swap(&lost);
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<v1::PlacementPlan> DrainShards(Node& node, Surveyor& surveyor, const v1::DrainShardsRequest& request,
                                              MonotonicTime deadline) {
  if (request.shards().empty()) return InvalidArgument("shards: name at least one");
  TERRANE_ASSIGN_OR_RETURN(Survey survey, surveyor.Take(deadline));
  for (const std::string& name : request.shards()) TERRANE_RETURN_IF_ERROR(CheckShardExists(node, name));
  return DrainNow(node, std::move(survey), request, "", deadline);
}

absl::StatusOr<v1::PlacementPlan> ConsolidateShards(Node& node, Surveyor& surveyor,
                                                    const v1::ConsolidateShardsRequest& request,
                                                    MonotonicTime deadline) {
  if (request.keep() < 0) return InvalidArgument("keep must not be negative");
  if (!std::isfinite(request.most_requests_per_second()) || request.most_requests_per_second() < 0)
    return InvalidArgument("most_requests_per_second must be 0 or greater");
  TERRANE_ASSIGN_OR_RETURN(Survey survey, surveyor.Take(deadline));
  v1::DrainShardsRequest drain;
  drain.set_dry_run(request.dry_run());
  if (node.Read([&](const State& state) { return state.ResultOf(request.request_id()).has_value(); })) {
    // The request is a repetition, so its shards are draining.
    drain.set_dry_run(true);
    for (const v1::Shard& shard : survey.shards) {
      if (shard.has_drain()) drain.add_shards(shard.name());
    }
  } else {
    balancer::ConsolidationWish wish{.keep = request.keep()};
    for (const v1::Shard& shard : survey.shards) {
      wish.worth.push_back(
          {.replicas = shard.replicas_size(), .runs_metadata = !CheckNoMetadataNode(node, shard).ok()});
    }
    if (request.most_requests_per_second() > 0) wish.most_load = request.most_requests_per_second();
    TERRANE_ASSIGN_OR_RETURN(const auto chosen, balancer::ChooseShardsToDrain(survey.snapshot, survey.policy, wish));
    for (const balancer::ShardIndex shard : chosen) drain.add_shards(survey.snapshot.shards[shard].name);
  }
  return DrainNow(node, std::move(survey), drain, request.request_id(), deadline);
}

absl::StatusOr<v1::RemoveShardResponse> RemoveShard(Node& node, const v1::RemoveShardRequest& request,
                                                    MonotonicTime deadline) {
  TERRANE_RETURN_IF_ERROR(node.Barrier(deadline));
  TERRANE_RETURN_IF_ERROR(node.CheckLevel(kPlacementLevel));
  const std::string& name = request.shard();
  v1::RemoveShardResponse response;
  if (node.Read([&](const State& state) { return state.IsRemoved(name); }))
    return GiveUpChunks(node, request, deadline);
  TERRANE_RETURN_IF_ERROR(CheckShardExists(node, name));
  v1::Shard shard;
  int64_t chunks = 0;
  node.Read([&](const State& state) {
    if (const v1::Shard* const found = state.FindShard(name)) shard = *found;
    if (state.ChunksOfShards().contains(name)) chunks = state.ChunksOfShards().at(name);
  });
  TERRANE_RETURN_IF_ERROR(CheckNoMetadataNode(node, shard));
  const absl::Status answer = AskLeaders(node, {name}, deadline).at(name);
  if (absl::IsCancelled(answer)) return Unavailable(MessageOf(answer));  // this node is shutting down
  if (answer.ok() && request.restores() && request.lose_chunks() == 0 && chunks > 0)
    return FailedPrecondition("shard ", name, " is not dead: it answers, and has ", Chunks(chunks));
  if (answer.ok() && chunks > 0) {
    return FailedPrecondition("shard ", name, request.dead() ? " is not dead, and" : "", " still has ", Chunks(chunks),
                              ". Move them away first: terrane shard drain ", name, " --wait");
  }
  if (answer.ok()) TERRANE_RETURN_IF_ERROR(AwaitReadersOfChanges(node, shard, deadline));
  v1::MetadataCommand command;
  command.set_request_id(NewUniqueBytes());
  command.set_note(StrCat("an operator removes ", answer.ok() ? "" : "the dead shard ", name));
  v1::MetadataCommand::RemoveShard& remove = *command.mutable_remove_shard();
  remove.set_name(name);
  if (answer.ok()) {
    TERRANE_RETURN_IF_ERROR(NoteLostRecords(node, deadline, &remove));
  } else {
    TERRANE_RETURN_IF_ERROR(CheckConfirmed(node, request, chunks));
    remove.set_dead(true);
    remove.set_lost_chunks(chunks);
    TERRANE_ASSIGN_OR_RETURN(const std::vector<std::string> heirs, HeirsFor(node, request, deadline));
    remove.set_restores(request.restores() &&
                        (request.lose_chunks() == 0 ? chunks > 0 : node.CheckLevel(kVersion03Level).ok()));
    remove.mutable_heirs()->Add(heirs.begin(), heirs.end());
    response.set_lost_chunks(chunks);
  }
  // Then only the old copies wait for the caller.
  const bool gives_up = remove.restores() && request.lose_chunks() > 0;
  TERRANE_RETURN_IF_ERROR(node.Commit(std::move(command), deadline).status());
  if (gives_up) TERRANE_RETURN_IF_ERROR(GiveUpChunks(node, request, deadline).status());
  AwaitHeirs(node, deadline);
  return response;
}

absl::StatusOr<int64_t> CheckMayDrain(Surveyor& surveyor, const std::string& name, MonotonicTime deadline) {
  TERRANE_ASSIGN_OR_RETURN(Survey survey, surveyor.Take(deadline));
  const auto shard = std::ranges::find(survey.snapshot.shards, name, &balancer::Shard::name);
  if (shard == survey.snapshot.shards.end() || !shard->answers) return Unavailable("shard ", name, " does not answer");
  shard->draining = true;
  const balancer::Plan plan = balancer::MakePlan(survey.snapshot, survey.policy, balancer::Scope::kDrains);
  TERRANE_RETURN_IF_ERROR(CheckCanEnd(survey, plan, {name}, " (terrane chunk unpin)"));
  int64_t bytes = 0;
  for (const balancer::Chunk& chunk : survey.snapshot.chunks)
    bytes += survey.snapshot.shards[chunk.shard].name == name ? chunk.bytes : 0;
  return bytes;
}

absl::Status RemoveEmptyShard(Node& node, const std::string& name, bool dead, const std::string& note,
                              MonotonicTime deadline) {
  const v1::Shard shard = node.Read([&](const State& state) {
    const v1::Shard* const found = state.FindShard(name);
    return found == nullptr ? v1::Shard() : *found;
  });
  if (!dead) TERRANE_RETURN_IF_ERROR(AwaitReadersOfChanges(node, shard, deadline));
  v1::MetadataCommand command;
  command.set_request_id(NewUniqueBytes());
  command.set_node_note(note);
  command.mutable_remove_shard()->set_name(name);
  command.mutable_remove_shard()->set_dead(dead);  // the state refuses it all the same if the shard has a chunk by now
  command.mutable_remove_shard()->set_frees_nodes(true);
  if (!dead) TERRANE_RETURN_IF_ERROR(NoteLostRecords(node, deadline, command.mutable_remove_shard()));
  return node.Commit(std::move(command), deadline).status();
}

}  // namespace terrane::metadata
