#include "metadata/catalog/library_upgrade.h"

#include <algorithm>
#include <utility>

#include "cluster/routing/library_versions.h"
#include "common/base/plural.h"
#include "common/base/random.h"
#include "common/base/status.h"
#include "common/limits/feature_level.h"
#include "document/index/index_key.h"
#include "metadata/catalog/index_backend.h"
#include "metadata/catalog/index_frontend.h"
#include "metadata/node.h"
#include "metadata/shard_reports.h"
#include "metadata/state/global_indexes.h"
#include "metadata/state/index_variants.h"
#include "metadata/state/resharding.h"
#include "migration/stages.h"

namespace terrane::metadata {
namespace {

constexpr std::chrono::seconds kTimeForLibrarySteps(2);

bool HasOwnLibraries(const v1::Index& index) {
  const absl::StatusOr<document::IndexKey> key = document::IndexKey::Of(index, document::Libraries::kOwn);
  return key.ok() && key->Fingerprint() == index.fingerprint();
}

void AwaitForLibraries(const v1::Collection& collection, std::string what, LibraryPlan* plan) {
  if (!plan->waiting.empty()) return;
  plan->waiting = std::move(what);
  plan->awaited = collection.id();
}

void PlanNextVariant(const v1::Collection& collection, const v1::Index& index,
                     v1::MetadataCommand::ChangeVariants* change, LibraryPlan* plan) {
  const std::string name = StrCat("index ", index.name(), " of ", collection.name());
  ++plan->indexes;
  if (index.state() == v1::Index::FAILED) {
    change->add_dropped(index.id());
    plan->failure.Update(
        FailedPrecondition(name, " cannot be built with the new libraries: ", index.problem(),
                           ". The old one stays in use. Change those documents, and repeat the command"));
  } else if (index.state() == v1::Index::READY && !LacksEntries(index)) {
    ++plan->ready;
  } else {
    AwaitForLibraries(collection, "building " + name, plan);
  }
}

// The collections that have an index which depends on libraries.
std::vector<v1::Collection> CollectionsWithFingerprints(const State& state) {
  std::vector<v1::Collection> found;
  for (const auto& [id, entry] : state.collections()) {
    if (entry.record.state() == v1::Collection::READY &&
        std::ranges::any_of(entry.record.indexes(), &v1::Index::fingerprint))
      found.push_back(entry.record);
  }
  return found;
}

// Shards can also have copies that get no changes of indexes. Returns which; empty: there are none.
std::string CopiesWithOldIndexes(const State& state) {
  for (const auto& [id, entry] : state.collections()) {
    if (entry.record.state() == v1::Collection::DROPPING &&
        !std::ranges::all_of(entry.record.indexes(), HasOwnLibraries))
      return StrCat("waiting until the documents of ", entry.record.name(),
                    " from before its resharding or drop are gone (terrane collection reshard --finish)");
  }
  for (const auto& [id, move] : state.migrations()) {
    const State::CollectionEntry* const entry = state.FindCollection(CollectionId(move.collection_id()));
    if (move.paused() && !migration::IsEnded(migration::StageOf(move)) && entry != nullptr &&
        std::ranges::any_of(entry->record.indexes(), &v1::Index::fingerprint))
      return StrCat("waiting for the paused move ", id);
  }
  return "";
}

// A process without the new libraries would stop at the first variant.
absl::Status CheckAllHaveOwnLibraries(Node& node, rpc::ChannelPool* pool) {
  const v1::LibraryVersions own = routing::OwnLibraryVersions();
  const auto differs = [&](const std::string& process, uint32_t icu) {
    return FailedPrecondition(process, icu != own.icu() ? StrCat(" has ICU ", icu) : " has another Snowball",
                              ", but metadata node ", node.options().replica.value(), " has ",
                              icu != own.icu() ? StrCat("ICU ", own.icu()) : "its own",
                              ". Install the same libraries everywhere, and restart those processes");
  };
  v1::DescribeRequest question;
  question.set_brief(true);
  question.set_libraries(true);
  for (const auto& [name, shard] : node.Read([](const State& state) { return state.shards(); })) {
    ReconnectReplicas(pool, shard);
    for (const ReplicaAnswer& answer : AskReplicas(pool, shard, kTimeForLibrarySteps, question)) {
      const std::string process =
          StrCat("replica ", answer.replica.replica_id(), " of shard ", name, " at ", answer.replica.endpoint());
      if (!answer.report) return FailedPrecondition(process, " does not answer, so its libraries are unknown");
      if (!routing::AreSameLibraries(answer.report->libraries(), own))
        return differs(process, answer.report->libraries().icu());
    }
  }
  for (const v1::ProxyInfo& proxy : node.proxies().List()) {
    if (proxy.icu() != own.icu()) return differs("the proxy at " + proxy.endpoint(), proxy.icu());
  }
  return absl::OkStatus();
}

// Leaves the rest to the next call if there are many.
absl::Status CommitVariants(Node& node, rpc::ChannelPool* pool, const LibraryPlan& plan, MonotonicTime deadline) {
  if (std::ranges::any_of(plan.changes, &v1::MetadataCommand::ChangeVariants::added_size))
    TERRANE_RETURN_IF_ERROR(CheckAllHaveOwnLibraries(node, pool));
  const MonotonicTime enough = node.clock()->Now() + kTimeForLibrarySteps;
  for (const v1::MetadataCommand::ChangeVariants& change : plan.changes) {
    v1::MetadataCommand command;
    command.set_request_id(NewUniqueBytes());
    *command.mutable_change_variants() = change;
    TERRANE_RETURN_IF_ERROR(node.Commit(std::move(command), deadline).status());
    if (node.clock()->Now() > enough) break;
  }
  return absl::OkStatus();
}

absl::Status CommitSwitch(Node& node, rpc::ChannelPool* pool, MonotonicTime deadline) {
  TERRANE_RETURN_IF_ERROR(CheckAllHaveOwnLibraries(node, pool));
  v1::MetadataCommand command;
  command.set_request_id(NewUniqueBytes());
  *command.mutable_switch_libraries()->mutable_libraries() = routing::OwnLibraryVersions();
  TERRANE_ASSIGN_OR_RETURN(const v1::CommandResult result, node.Commit(std::move(command), deadline));
  node.proxies().AwaitConfirmations(result.revision(), kTimeForLibrarySteps);
  return absl::OkStatus();
}

std::string WithProgressOfBuild(const LibraryPlan& plan, const IndexBackend& backend) {
  const std::optional<IndexProgress> progress = backend.Progress(CollectionId(plan.awaited));
  if (!progress) return plan.waiting;
  return StrCat(plan.waiting, ": ", progress->added, " of ", tools::Plural(progress->documents, "document"),
                progress->waiting.empty() ? "" : "; ", progress->waiting);
}

}  // namespace

void PlanLibraries(const v1::Collection& collection, bool cancels, bool drops_former, LibraryPlan* plan) {
  v1::MetadataCommand::ChangeVariants change;
  change.set_collection_id(collection.id());
  for (const v1::Index& index : collection.indexes()) {
    const bool is_current = HasOwnLibraries(index);
    if (index.variant() == v1::Index::FORMER) {
      plan->keeps_former = true;
      if (drops_former && !cancels) change.add_dropped(index.id());
    } else if (index.variant() == v1::Index::NEXT) {
      cancels || !is_current ? change.add_dropped(index.id()) : PlanNextVariant(collection, index, &change, plan);
    } else if (!cancels && !is_current && index.state() != v1::Index::FAILED && !HasVariant(collection, index.name())) {
      ++plan->indexes;
      const absl::StatusOr<document::IndexKey> key = document::IndexKey::Of(index, document::Libraries::kOwn);
      plan->failure.Update(Annotate(key.status(), StrCat("index ", index.name(), " of ", collection.name())));
      if (IsBeingResharded(collection)) {
        AwaitForLibraries(collection, StrCat(collection.name(), " is being resharded"), plan);
      } else if (index.state() == v1::Index::BUILDING) {
        AwaitForLibraries(collection, StrCat("index ", index.name(), " of ", collection.name(), " is being created"),
                          plan);
      } else if (key.ok()) {
        v1::MetadataCommand::ChangeVariants::Added& added = *change.add_added();
        added.set_index_id(index.id());
        added.set_fingerprint(key->Fingerprint());
      }
    }
  }
  if (change.dropped_size() + change.added_size() > 0) plan->changes.push_back(std::move(change));
}

std::string WarningOfOldLibraries(const State& state) {
  // Without old libraries, this node could not tell an old index from one that is newer than itself.
  const bool has_old = document::UsualLibraries() == document::Libraries::kOld;
  for (const auto& [id, entry] : state.collections()) {
    for (const v1::Index& index : entry.record.indexes()) {
      const bool is_old =
          has_old && index.fingerprint() != 0 && index.state() != v1::Index::FAILED && !HasOwnLibraries(index);
      if (!is_old && !IsVariant(index)) continue;
      return StrCat(
          "index ", index.name(), " of ", entry.record.name(),
          " still needs --old-libraries. When all processes have the new ICU and Snowball: terrane upgrade libraries");
    }
  }
  return "";
}

absl::StatusOr<v1::UpgradeLibrariesResponse> UpgradeLibraries(Node& node, const IndexBackend& backend,
                                                              rpc::ChannelPool* pool,
                                                              const v1::UpgradeLibrariesRequest& request,
                                                              MonotonicTime deadline) {
  if (request.keep_old_ms() < 0) return InvalidArgument("keep_old_ms must not be negative");
  TERRANE_RETURN_IF_ERROR(node.Barrier(deadline));
  TERRANE_RETURN_IF_ERROR(node.CheckLevel(kVersion02Level));
  const v1::LibraryVersions own = routing::OwnLibraryVersions();
  std::vector<v1::Collection> collections;
  bool has_switched = false;
  int64_t since_switch_ms = 0;
  node.Read([&](const State& state) {
    collections = CollectionsWithFingerprints(state);
    has_switched = routing::AreSameLibraries(state.libraries(), own);
    since_switch_ms = node.clock()->Wall().count() - state.libraries_since_ms();
  });
  const bool drops_former = request.keep_old_ms() == 0 || since_switch_ms >= request.keep_old_ms();
  LibraryPlan plan;
  for (const v1::Collection& collection : collections) PlanLibraries(collection, request.cancel(), drops_former, &plan);
  v1::UpgradeLibrariesResponse response;
  response.set_icu(document::IcuVersionOf(LibrariesOfCluster(node)));
  response.set_indexes(plan.indexes);
  response.set_ready(plan.ready);
  TERRANE_RETURN_IF_ERROR(CommitVariants(node, pool, plan, deadline));
  TERRANE_RETURN_IF_ERROR(plan.failure);
  const MonotonicTime patience = std::min<MonotonicTime>(deadline, node.clock()->Now() + kTimeForLibrarySteps);
  const auto has_reached_shards = [&](const v1::Collection& one) {
    return backend.AwaitShards(CollectionId(one.id()), one.schema_revision(), patience);
  };
  if (!plan.waiting.empty()) {
    response.set_waiting(WithProgressOfBuild(plan, backend));
  } else if (!plan.changes.empty()) {
    response.set_waiting("changing the indexes");
  } else if (plan.keeps_former && !request.cancel()) {
    response.set_waiting(StrCat("switched; open cursors may use the old indexes for ",
                                (request.keep_old_ms() - since_switch_ms) / 1000 + 1, " s more"));
  } else if (!request.cancel() && (plan.indexes > 0 || !has_switched)) {
    TERRANE_RETURN_IF_ERROR(CommitSwitch(node, pool, deadline));
    response.set_waiting("switching to the new libraries");
  } else if (!std::ranges::all_of(collections, has_reached_shards)) {
    response.set_waiting("waiting for the shards to drop indexes");
  } else {
    if (!request.cancel()) response.set_waiting(node.Read(CopiesWithOldIndexes));
    response.set_done(response.waiting().empty());
  }
  return response;
}

}  // namespace terrane::metadata
