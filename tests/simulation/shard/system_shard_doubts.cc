// What a shard asks other shards about transactions, as in doubt_watch.cc, retention.cc, cluster_watch.cc and upkeep.cc of src/shard.
#include <utility>

#include "migration/ownership/convert.h"
#include "shard/server/transaction_service.h"
#include "shard/transaction/transaction_path.h"
#include "simulation/shard/system_shard.h"
#include "simulation/system.h"

namespace terrane::simulation {

using shard::EntryResult;

namespace {

constexpr Time kTimeForOtherShard = 500ms;

}  // namespace

template <typename Response>
void ShardReplica::CallShard(const std::string& name, const char* what,
                             std::function<void(ShardReplica&, Reply<Response>)> handle, Reply<Response> done) {
  rpc::LeaderTracker& tracker = other_shards_[name];
  std::vector<std::string> endpoints;
  for (const RaftReplica* replica : system_.FindGroup(name)->replicas) endpoints.push_back(replica->name());
  tracker.SetEndpoints(std::move(endpoints));
  if (const RaftReplica* leader = system_.LeaderOf(*system_.FindGroup(name)); leader != nullptr && world().Chance(700))
    tracker.Learn(leader->name());  // the metadata service has heard of it
  ShardReplica* const other = system_.FindReplica(tracker.Current());
  world().Call<Response>(
      this, other, what, kTimeForOtherShard, [other, handle](auto reply) { handle(*other, std::move(reply)); },
      [&tracker, other, done = std::move(done)](absl::StatusOr<Response> answer) {
        if (!answer.ok()) (void)tracker.Failed(other->name(), answer.status());
        done(std::move(answer));
      });
}

template <typename Request, typename Response>
void ShardReplica::ServeOtherShard(void (shard::TransactionPath::*method)(shard::CallState, const Request*, Response*,
                                                                          shard::DoneCallback),
                                   const Request& request, Reply<Response> reply) {
  const auto messages = std::make_shared<std::pair<Request, Response>>(request, Response());
  (host_->core().transactions->*method)({}, &messages->first, &messages->second,
                                        [this, messages, reply = std::move(reply)](const absl::Status& status) {
                                          if (!alive()) return;
                                          status.ok() ? reply(messages->second) : reply(status);
                                        });
}

void ShardReplica::WatchDoubts() {
  After(shard::Doubts::kAskAfter, [this] { WatchDoubts(); });
  const auto due = doubts_.Due(*applier()->locks().All(), Now(), host_->proposer().LogWall());
  if (!Serving()) return;
  for (const shard::Doubt& doubt : due) {
    const std::string endpoint = metadata_.Current();
    MetaNode* node = system_.FindMeta(endpoint);
    world().Call<v1::FindShardResponse>(
        this, node, "find shard", kTimeForOtherShard,
        [node, request = doubt.OwnerRequest()](auto reply) { node->FindShard(request, std::move(reply)); },
        [this, endpoint, doubt](const absl::StatusOr<v1::FindShardResponse>& owner) {
          owner.ok() ? AskOwner(doubt, *owner) : (void)metadata_.Failed(endpoint, owner.status());
        });
  }
  if (system_.outcomes_expire) ExpireOutcomesOfSeveralShards();
}

void ShardReplica::AskOwner(const shard::Doubt& doubt, const v1::FindShardResponse& owner) {
  const std::optional<v1::AskOutcomeRequest> question = doubt.Question(owner);
  if (!question) return world().Fail("the collection of a primary document is gone");
  CallShard<v1::AskOutcomeResponse>(
      owner.route().shard(), "ask outcome",
      [question](ShardReplica& other, auto reply) {
        other.ServeOtherShard(&shard::TransactionPath::AskOutcome, *question, std::move(reply));
      },
      [this](const absl::StatusOr<v1::AskOutcomeResponse>& answer) {
        if (!answer.ok() || !answer->has_resolve()) return;
        world().Probe(answer->resolve().commit_time() != 0 ? "a shard in doubt heard of a commit"
                                                           : "a shard in doubt heard of an abort");
        v1::ShardEntry entry;
        *entry.mutable_resolve() = answer->resolve();
        ProposeEntry(std::move(entry), [](const absl::StatusOr<EntryResult>&) {});
      });
}

// Finds the records first, and then asks the shards.
void ShardReplica::ExpireOutcomesOfSeveralShards() {
  using List = absl::StatusOr<v1::ListPreparedResponse>;
  const std::vector<v1::ShardEntry> entries = ExpiredOutcomes(/*with_prepared=*/true);
  if (entries.empty()) return;
  const auto lists = std::make_shared<std::map<std::string, List>>();
  const auto remove = [this, entries, lists] {
    shard::NeededOutcomes outcomes([&lists](const std::string& name) { return lists->at(name); });
    for (v1::ShardEntry entry : entries) {
      auto& removed = *entry.mutable_expire_retries()->mutable_removed();
      const auto is_needed = [&](const v1::Change& change) {
        v1::RetryRecord record;
        record.ParseFromString(change.retry());
        const bool needed = !outcomes.CheckUnneeded(record).ok();
        if (needed) world().Probe("an old outcome was kept for another shard");
        return needed;
      };
      removed.erase(std::remove_if(removed.begin(), removed.end(), is_needed), removed.end());
      if (!removed.empty()) host_->proposer().Propose(entry, [](const absl::StatusOr<EntryResult>&) {});
    }
  };
  for (const auto& group : system_.shard_groups) {
    CallShard<v1::ListPreparedResponse>(
        group->name, "list prepared",
        [](ShardReplica& other, auto reply) {
          other.ServeOtherShard(&shard::TransactionPath::ListPrepared, v1::ListPreparedRequest(), std::move(reply));
        },
        [this, name = group->name, lists, remove](List list) {
          lists->emplace(name, std::move(list));
          if (lists->size() == system_.shard_groups.size()) remove();
        });
  }
}

void ShardReplica::InheritHistories() {
  for (const shard::Arrivals::Want& want : applier()->history().Wanted()) {
    // Otherwise the requests multiply among shards that ask each other.
    if (!inheriting_.insert(want.request.arrival()).second) continue;
    CallShard<v1::ChunkHistory>(
        want.shard, "read history",
        [want](ShardReplica& other, auto reply) { reply(shard::ReadHistory(other.host_->core(), want.request)); },
        [this, want](absl::StatusOr<v1::ChunkHistory> answer) {
          if (answer.ok() && !answer->changes().empty()) world().Probe("a new owner inherited old versions");
          inheriting_.erase(want.request.arrival());
          applier()->history().Inherit(want, std::move(answer));
        });
  }
}

}  // namespace terrane::simulation
