// The simulated system as a whole: who there is, what clients and operators do, what goes wrong, and how it ends.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "simulation/moments/system_moments.h"
#include "simulation/names/system_names.h"
#include "simulation/shard/system_shard.h"
#include "simulation/system_ledger.h"
#include "simulation/system_metadata.h"
#include "simulation/system_operation.h"
#include "simulation/system_proxy.h"
#include "simulation/system_world.h"
#include "simulation/transactions/system_transactions.h"
#include "simulation/transactions/system_unique.h"
#include "support/memory_store.h"

namespace terrane::simulation {

// Somebody who is never killed: clients and operators act from here.
class Bystander final : public Process {
 public:
  using Process::Process;
  void OnKill() override {}
  void OnBoot() override {}
};

// One client: an operation at a time, again and again until it is acknowledged.
struct Client {
  size_t number = 0;
  std::string session;
  int64_t statement = 0;
  std::string own_register;  // nobody else writes it
  uint64_t version = 0;      // of it, last written
  uint64_t done = 0;         // operations
  // The one under way.
  bool busy = false;
  uint64_t sequence = 0;  // of tries, of all operations
  Operation operation;
  std::map<std::string, SystemLedger::Ticket> tickets;  // by key
};

struct SimulatedSystem {
  explicit SimulatedSystem(const SystemOptions& options);
  ~SimulatedSystem();

  SystemResult Run();

  ShardReplica* FindReplica(const std::string& name);
  MetaNode* FindMeta(const std::string& name);
  RaftGroup* FindGroup(const std::string& shard);

  // ---- what clients and operators do (system_clients.cc) ----
  void SetUp();
  void NextOperation(Client* client);
  void TryOperation(Client* client);
  // Whether the client still waits for this try, and the answer is one.
  bool IsAnswer(Client* client, uint64_t sequence, const absl::Status& status);
  void Answered(Client* client, uint64_t sequence, const absl::StatusOr<OperationAnswer>& answer);
  void Scanned(Client* client, uint64_t sequence, const absl::StatusOr<std::vector<std::string>>& documents);
  void Begin(Client* client);
  void OperatorActs();
  // A command, asked until it is answered for good.
  void AskMetadata(v1::MetadataCommand command, std::function<void(const v1::CommandResult&)> then);
  // The node that leads, as far as anybody can see; nullptr: none.
  MetaNode* MetaLeader();
  Proxy* AnyProxy() { return proxies[world.random().Below(proxies.size())].get(); }
  // Calls `then` once, also if the proxy dies.
  template <typename Request>
  void AskProxy(Proxy* proxy, const Request& request, Time timeout,
                std::function<void(const absl::StatusOr<Message>&)> then) {
    const std::string asked = world.tracing() ? StrCat(request.GetTypeName(), " ", request.ShortDebugString()) : "";
    const auto once = [this, proxy, asked, waiting = std::make_shared<decltype(then)>(std::move(then))](
                          const absl::StatusOr<Message>& answer) {
      if (!*waiting) return;
      if (world.tracing()) world.Trace(StrCat(proxy->name(), " answers ", answer.status().ToString(), " to ", asked));
      std::exchange(*waiting, nullptr)(answer);
    };
    const Time patience = proxy->alive() ? timeout + 200ms : 20ms;
    bystander->After(patience, [once] { once(absl::UnavailableError("the proxy does not answer")); });
    proxy->After(world.Between(50us, 500us), [=] { proxy->Serve(frames::kMethodOf<Request>, request, timeout, once); });
  }

  // ---- indexes (system_indexes.cc) ----
  // Creates or drops one.
  void ChangeIndexes(std::function<void()> then);
  // Tells the shards about the indexes, again and again.
  void AdvanceIndexes();
  void EndIndexBuilds(const v1::Collection& record, const std::set<std::pair<std::string, uint32_t>>& copies,
                      const std::function<void()>& then);
  bool IndexesSettled();

  // ---- what goes wrong (system_nemesis.cc) ----
  void ChooseWeather();
  void NextFault();
  void KillSomeone();
  void HandOver(RaftReplica* leader);
  // Another leader or owner is about to take over this range. Clients read it now.
  void BeforeSuccession(const RaftGroup& shard, const KeyRange& range);
  void Restart(Process* process, Time after);
  void Partition();
  void ForgottenPromise(const RaftGroup& group);
  void CutOff(Process* victim);
  std::vector<Process*> Everybody();
  void EndFaults();
  RaftReplica* SomeReplica();
  RaftReplica* LeaderOf(const RaftGroup& group);
  // A step of a move or a commit was applied for the first time in the group: faults are aimed at such moments.
  void Aim(const RaftGroup& group);
  // The same between the steps of a commit over several shards.
  void AimAtProxy();
  // Kills it, or stops it for a while, within so much time.
  void StrikeWithin(RaftReplica* victim, Time most);

  // ---- the end (system.cc) ----
  bool MovesEnded();
  bool ClientsWentOn();
  bool LocksEnded();
  bool Quiet();

  const SystemOptions options;
  World world;
  SystemLedger ledger;
  storage::MemoryCheckpoints checkpoints;

  RaftGroup meta_group;
  std::vector<std::unique_ptr<RaftGroup>> shard_groups;
  std::vector<std::unique_ptr<MetaNode>> meta_nodes;
  std::vector<std::unique_ptr<ShardReplica>> shard_replicas;
  std::vector<std::unique_ptr<Proxy>> proxies;
  std::unique_ptr<Bystander> bystander;
  std::vector<Client> clients;
  TransactionWorkload transactions{this};
  std::shared_ptr<UniqueWorkload> unique;    // null without SystemOptions::unique
  std::shared_ptr<NamesWorkload> names;      // null without SystemOptions::names
  std::shared_ptr<MomentsWorkload> moments;  // null without SystemOptions::moments

  // What the seed chose.
  Time rest_until{0};  // clients and operators do nothing before
  uint64_t slow_proposal_permille = 0;
  uint64_t damage_permille = 0;
  uint64_t aim_permille = 0;
  uint64_t abort_permille = 0;
  uint64_t reversible_permille = 0;
  uint64_t split_permille = 0;
  uint64_t index_permille = 0;
  uint64_t commit_fault_permille = 0;  // a commit reaches its shard late, or its answer is lost
  size_t history_bytes = shard::History::kUsualBytes;
  TransactionSizes transaction_sizes;
  bool outcomes_expire = false;  // within the run
  Time think_max{30ms};
  Time fault_pause_max{500ms};

  Time commits_held_until{0};  // no commit reaches a shard before
  uint32_t collection = 0;
  uint64_t settled_indexes = 0;  // the schema revision at which all shards had the indexes
  rpc::LeaderTracker operator_tracker;
  bool ready = false;       // the collection is there
  bool faults = false;      // things go wrong
  bool winding_up = false;  // no new moves
  bool stopping = false;    // no new operations
  uint64_t next_stream = 0;
  uint64_t next_value = 0;
  uint64_t next_request = 0;
  uint64_t faults_done = 0;
  std::vector<uint64_t> done_then;  // operations of each client when the faults ended
  Process* dead = nullptr;          // for ever
};

}  // namespace terrane::simulation
