// What clients and operators of the simulated system do.
#include <utility>

#include "common/base/status.h"
#include "metadata/state/global_indexes.h"
#include "net/rpc/status.h"
#include "simulation/system.h"
#include "simulation/system_documents.h"

namespace terrane::simulation {
namespace {

constexpr size_t kClients = 5;
constexpr Time kOperationTimeout = 3s;
constexpr const char* kLists[] = {"b", "d", "f", "h", "k"};
constexpr const char* kSplitPoints[] = {"c", "e", "g", "i", "k"};

}  // namespace

MetaNode* SimulatedSystem::MetaLeader() {
  for (const auto& node : meta_nodes) {
    if (node->Serving()) return node.get();
  }
  return nullptr;
}

void SimulatedSystem::AskMetadata(v1::MetadataCommand command, std::function<void(const v1::CommandResult&)> then) {
  if (command.request_id().empty()) command.set_request_id(StrCat("r", ++next_request));
  const std::string endpoint = operator_tracker.Current();
  MetaNode* node = FindMeta(endpoint);
  world.Call<v1::CommandResult>(
      bystander.get(), node, "command", 1s, [node, command](auto reply) { node->Commit(command, std::move(reply)); },
      [this, endpoint, command, then = std::move(then)](absl::StatusOr<v1::CommandResult> result) {
        if (result.ok()) {
          operator_tracker.Learn(endpoint);
          return then(*result);
        }
        operator_tracker.Failed(endpoint, result.status());
        bystander->After(20ms, [this, command, then] { AskMetadata(command, then); });
      });
}

// As the backend of collections does: the record, then each shard its chunks, then everybody may know.
void SimulatedSystem::SetUp() {
  std::vector<std::string> endpoints;
  for (const auto& node : meta_nodes) endpoints.push_back(node->name());
  operator_tracker.SetEndpoints(endpoints);
  auto make_chunk = std::make_shared<std::function<void(size_t)>>();
  *make_chunk = [this, weak = std::weak_ptr(make_chunk)](size_t number) {
    auto self = weak.lock();
    const auto& chunks = MetaLeader()->state().FindCollection(CollectionId(collection))->chunks;
    if (number == chunks.size()) {
      v1::MetadataCommand command;
      command.mutable_collection_ready()->set_collection_id(collection);
      return AskMetadata(command, [this](const v1::CommandResult&) {
        ready = true;
        for (Client& client : clients) NextOperation(&client);
        if (options.transactions) transactions.Start();
        if (options.moves) bystander->After(100ms, [this] { OperatorActs(); });
        if (index_permille > 0) AdvanceIndexes();
      });
    }
    const v1::Chunk chunk = std::next(chunks.begin(), static_cast<int64_t>(number))->second;
    v1::CreateChunkStep step;
    step.mutable_entry()->set_collection_id(collection);
    *step.mutable_entry()->mutable_range() = chunk.range();
    step.mutable_entry()->set_copy_id(chunk.copy_id());
    step.mutable_entry()->set_token(chunk.token());
    step.mutable_entry()->set_collection(kCollection);
    step.mutable_entry()->set_shard_key(ShardKeySpec());
    auto* replica = static_cast<ShardReplica*>(LeaderOf(*FindGroup(chunk.shard())));
    auto again = [this, self, number](size_t next) { bystander->After(10ms, [self, next] { (*self)(next); }); };
    if (replica == nullptr) return again(number);
    world.Call<migration::StepAnswer>(
        bystander.get(), replica, "create chunk", 1s,
        [replica, step](auto reply) { replica->HandleStep(step, std::move(reply)); },
        [number, again](const absl::StatusOr<migration::StepAnswer>& answer) {
          again(answer.ok() ? number + 1 : number);
        });
  };
  auto register_shard = std::make_shared<std::function<void(size_t)>>();
  *register_shard = [this, make_chunk, weak = std::weak_ptr(register_shard)](size_t number) {
    auto self = weak.lock();
    v1::MetadataCommand command;
    if (number < shard_groups.size()) {
      command.mutable_register_shard()->set_name(shard_groups[number]->name);
      for (size_t i = 0; i < shard_groups[number]->replicas.size(); ++i) {
        auto* replica = command.mutable_register_shard()->add_replicas();
        replica->set_replica_id(i + 1);
        replica->set_endpoint(shard_groups[number]->replicas[i]->name());
      }
      return AskMetadata(command, [self, number](const v1::CommandResult&) { (*self)(number + 1); });
    }
    if (unique != nullptr) return unique->Begin();
    if (names != nullptr) return names->Begin();
    if (moments != nullptr) return moments->Begin();
    command.mutable_create_collection()->set_name(kCollection);
    command.mutable_create_collection()->set_shard_key(ShardKeySpec());
    command.mutable_create_collection()->add_split_points(KeyOf("e"));
    if (world.Chance(500)) command.mutable_create_collection()->add_split_points(KeyOf("i"));
    for (const auto& group : shard_groups) command.mutable_create_collection()->add_shards(group->name);
    AskMetadata(command, [this, make_chunk](const v1::CommandResult& result) {
      collection = result.collection().id();
      (*make_chunk)(0);
    });
  };
  (*register_shard)(0);
  if (options.HasOwnClients()) return;
  for (const char* name : kLists) ledger.AddList(KeyOf(name));
  for (size_t i = 0; i < kClients; ++i) {
    Client client;
    client.number = i;
    client.session = StrCat("client ", i, "        ");  // 16 bytes
    // Between the lists, so that they lie in all chunks.
    client.own_register = KeyOf(std::string(1, static_cast<char>('a' + 2 * i)));
    ledger.AddRegister(client.own_register);
    clients.push_back(std::move(client));
  }
}

void SimulatedSystem::NextOperation(Client* client) {
  client->busy = false;
  if (stopping) return;
  bystander->After(world.Between(0ms, think_max), [this, client] {
    if (stopping || client->busy) return;
    if (world.now() < rest_until) return NextOperation(client);
    client->busy = true;
    Operation& operation = client->operation;
    operation = Operation();
    const uint64_t choice = world.random().Below(100);
    const std::vector<std::string> keys = ledger.Keys();
    if (choice < 2) {
      operation.kind = Operation::Kind::kScan;
    } else if (choice < 6) {
      operation.kind = Operation::Kind::kFind;
      operation.field = choice < 4 ? "version" : "values";
    } else if (choice < 40) {
      operation.key = keys[world.random().Below(keys.size())];
    } else {
      operation.retry.set_session(client->session);
      operation.retry.set_statement(++client->statement);
      if (choice < 75) {
        operation.key = KeyOf(kLists[world.random().Below(std::size(kLists))]);
        operation.kind = Operation::Kind::kAppend;
        operation.value = ++next_value;
      } else {
        // Inserted, changed, replaced, deleted, and again.
        constexpr Operation::Kind kKinds[] = {Operation::Kind::kDelete, Operation::Kind::kInsert, Operation::Kind::kSet,
                                              Operation::Kind::kReplace};
        operation.key = client->own_register;
        operation.value = ++client->version;
        operation.kind = kKinds[operation.value % 4];
        ledger.WritesVersion(operation.key, operation.value);
      }
    }
    Begin(client);
    TryOperation(client);
  });
}

// Notes what is known of the documents now.
void SimulatedSystem::Begin(Client* client) {
  client->tickets.clear();
  const Operation& operation = client->operation;
  if (!operation.many()) {
    client->tickets[operation.key] = ledger.Begin(operation.key);
    return;
  }
  for (const std::string& key : ledger.Keys()) {
    const bool wanted = operation.field.empty() || ledger.IsList(key) == (operation.field == "values");
    if (wanted) client->tickets[key] = ledger.Begin(key);
  }
}

void SimulatedSystem::TryOperation(Client* client) {
  const uint64_t sequence = ++client->sequence;
  Proxy* proxy = AnyProxy();
  // A read that is asked again is a new one.
  if (!client->operation.writes()) Begin(client);
  // The proxy may die with it.
  bystander->After(kOperationTimeout + 1s, [this, client, sequence] {
    if (client->busy && client->sequence == sequence) TryOperation(client);
  });
  if (!proxy->alive()) {
    bystander->After(20ms, [this, client, sequence] {
      if (client->busy && client->sequence == sequence) TryOperation(client);
    });
    return;
  }
  proxy->After(world.Between(50us, 500us), [this, proxy, client, sequence] {
    if (!client->busy || client->sequence != sequence) return;
    if (client->operation.many()) {
      v1::FindRequest scan;
      scan.set_collection(kCollection);
      if (!client->operation.field.empty()) scan.set_filter(FilterOfField(client->operation.field));
      return proxy->Find(scan, kOperationTimeout,
                         [this, client, sequence](const auto& documents) { Scanned(client, sequence, documents); });
    }
    const auto [method, request] = RequestOf(client->operation);
    proxy->Serve(method, *request, kOperationTimeout, [this, client, sequence](const absl::StatusOr<Message>& answer) {
      Answered(client, sequence, answer.ok() ? AnswerOf(**answer) : answer.status());
    });
  });
}

bool SimulatedSystem::IsAnswer(Client* client, uint64_t sequence, const absl::Status& status) {
  if (!client->busy || client->sequence != sequence) return false;
  if (status.ok()) return true;
  if (!absl::IsUnavailable(status) && !absl::IsDeadlineExceeded(status)) {
    world.Fail(StrCat("a client is told: ", status.ToString()));
  }
  if (world.tracing()) world.Trace(StrCat("client ", client->number, " is told: ", status.ToString()));
  world.Probe("client tries again");
  bystander->After(10ms, [this, client, sequence] {
    if (client->busy && client->sequence == sequence) TryOperation(client);
  });
  return false;
}

void SimulatedSystem::Answered(Client* client, uint64_t sequence, const absl::StatusOr<OperationAnswer>& answer) {
  if (!IsAnswer(client, sequence, answer.status())) return;
  const Operation& operation = client->operation;
  if (operation.writes() && answer->changed != 1) {
    return world.Fail(StrCat("a client is told that its write has changed ", answer->changed, " documents"));
  }
  if (!operation.writes()) {
    ledger.Read(operation.key, client->tickets.at(operation.key), answer->document);
  } else if (operation.kind == Operation::Kind::kAppend) {
    ledger.Appended(operation.key, client->tickets.at(operation.key), operation.value);
  } else {
    ledger.WroteVersion(operation.key, operation.value);
  }
  world.Probe(operation.writes() ? "write acknowledged" : "read answered");
  ++client->done;
  NextOperation(client);
}

void SimulatedSystem::Scanned(Client* client, uint64_t sequence,
                              const absl::StatusOr<std::vector<std::string>>& documents) {
  if (!IsAnswer(client, sequence, documents.status())) return;
  std::map<std::string, std::string> found;
  for (const std::string& document : *documents) {
    if (IsOfTransactions(NameOf(KeyOfDocument(document)))) continue;
    if (!found.emplace(KeyOfDocument(document), document).second) return world.Fail("a scan returns a document twice");
    if (!client->tickets.contains(KeyOfDocument(document)))
      return world.Fail("a find returns a document without the field");
  }
  for (const auto& [key, ticket] : client->tickets) {
    const auto document = found.find(key);
    ledger.Read(key, ticket, document == found.end() ? std::nullopt : std::optional(document->second));
  }
  world.Probe(client->operation.field.empty() ? "scan answered" : "find answered");
  ++client->done;
  NextOperation(client);
}

// Moves back and forth, one or two at a time; splits; aborts.
void SimulatedSystem::OperatorActs() {
  if (winding_up) return;
  if (world.now() < rest_until) return bystander->After(rest_until - world.now(), [this] { OperatorActs(); });
  auto later = [this] { bystander->After(world.Between(20ms, 150ms), [this] { OperatorActs(); }); };
  MetaNode* leader = MetaLeader();
  if (leader == nullptr) return later();
  const metadata::State& state = leader->state();
  std::vector<uint64_t> active;
  for (const auto& [id, record] : state.migrations()) {
    if (!migration::IsEnded(migration::StageOf(record))) active.push_back(id);
  }
  if (!active.empty() && world.Chance(abort_permille)) {
    v1::MetadataCommand command;
    command.mutable_request_abort()->set_id(active[world.random().Below(active.size())]);
    world.Probe("abort asked for");
    return AskMetadata(command, [later](const v1::CommandResult&) { later(); });
  }
  for (const uint64_t id : active) {
    if (state.FindMigration(id)->way_back() == 0 || !world.Chance(200)) continue;
    constexpr v1::Migration::Wish kWishes[] = {v1::Migration::ROLLBACK, v1::Migration::ROLLBACK,
                                               v1::Migration::REHEARSAL, v1::Migration::REHEARSAL,
                                               v1::Migration::NO_WISH};
    v1::MetadataCommand command;
    command.mutable_wish_way_back()->set_id(id);
    command.mutable_wish_way_back()->set_wish(kWishes[world.random().Below(std::size(kWishes))]);
    return AskMetadata(command, [later](const v1::CommandResult&) { later(); });
  }
  if (world.Chance(index_permille)) return ChangeIndexes(later);
  const bool of_entries = unique != nullptr && world.Chance(400);
  const auto* const chosen = state.FindCollection(CollectionId(of_entries ? unique->MovableEntries() : collection));
  if (chosen == nullptr) return later();
  const auto& chunks = chosen->chunks;
  const bool may_split = !of_entries && !chosen->record.unsharded() && !metadata::WaitsForGlobalIndexes(chosen->record);
  if (may_split && chunks.size() < 5 && world.Chance(split_permille)) {
    const std::string at = KeyOf(kSplitPoints[world.random().Below(std::size(kSplitPoints))]);
    world.Call<v1::CommandResult>(
        bystander.get(), leader, "split", 6s,
        [this, leader, at](auto reply) { leader->Split(collection, at, std::move(reply)); },
        [later](const absl::StatusOr<v1::CommandResult>&) { later(); });
    return;
  }
  if (active.empty() && !state.migrations().empty() && world.Chance(100)) {
    v1::MetadataCommand command;
    command.mutable_forget_migrations()->set_below(state.migrations().rbegin()->first);
    world.Probe("ended moves forgotten");
    return AskMetadata(command, [later](const v1::CommandResult&) { later(); });
  }
  if (std::ranges::count_if(active, [&](uint64_t id) { return state.FindMigration(id)->way_back() == 0; }) >= 2)
    return later();
  const v1::Chunk& chunk = std::next(chunks.begin(), static_cast<int64_t>(world.random().Below(chunks.size())))->second;
  const std::string target = shard_groups[world.random().Below(shard_groups.size())]->name;
  if (target == chunk.shard() || chunk.migration_id() != 0) return later();
  v1::MetadataCommand command;
  auto* start = command.mutable_start_migration();
  start->set_collection_id(chunk.collection_id());
  *start->mutable_range() = chunk.range();
  start->set_expected_token(chunk.token());
  start->set_target(target);
  start->set_max_pause_ms(static_cast<int64_t>(world.Chance(700) ? 2000 : 300));
  if (world.Chance(reversible_permille)) start->set_reversible_ms(static_cast<int64_t>(1 + world.random().Below(3000)));
  AskMetadata(command, [this, later](const v1::CommandResult& result) {
    if (result.code() == 0) world.Probe("move begun");
    later();
  });
}

}  // namespace terrane::simulation
