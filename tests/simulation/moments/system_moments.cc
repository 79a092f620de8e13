#include "simulation/moments/system_moments.h"

#include <algorithm>

#include "common/limits/feature_level.h"
#include "document/builder.h"
#include "document/index/index_key.h"
#include "migration/ownership/convert.h"
#include "simulation/system.h"
#include "simulation/system_documents.h"

namespace terrane::simulation {
namespace {

constexpr int kMomentWriters = 3;
constexpr int kMomentReaders = 2;

template <typename T>
T OneOf(World& world, std::initializer_list<T> choices) {
  return choices.begin()[world.random().Below(choices.size())];
}

}  // namespace

MomentsWorkload::MomentsWorkload(SimulatedSystem* system)
    : OperatorTask(system),
      clock_offset_(OneOf(world_, {200ms, 200ms, 200ms, 40ms, 4ms})),
      marked_permille_(OneOf<uint64_t>(world_, {120, 500})),
      longest_thought_(OneOf<Time>(world_, {15ms, 60ms, 60ms, 300ms})),
      ledger_(&world_, clock_offset_ + 1ms) {}  // hybrid times count in milliseconds

void MomentsWorkload::SetClock(Process* process) {
  const int64_t most = clock_offset_.count() / 2;
  process->CorrectWall();
  process->JumpWall(OneOf(world_, {-most, -most, most, world_.random().Between(-most, most)}));
}

void MomentsWorkload::Body() {
  CreateCollection();
  system_.ready = true;
  const bool keeps_proxy = world_.Chance(300);
  for (int i = 0; i < kMomentWriters + kMomentReaders; ++i) {
    const bool writes = i < kMomentWriters;
    Continue(NewClient(), keeps_proxy ? system_.proxies[writes ? 0 : 1].get() : nullptr, writes);
  }
  if (system_.options.moves) system_.OperatorActs();
  const bool stalls = world_.Chance(600);
  while (!(system_.stopping && running_ == 0) && Rest(200ms)) {
    if (stalls && !system_.winding_up) StallLinks();
  }
}

void MomentsWorkload::CreateCollection() {
  v1::MetadataCommand command;
  command.mutable_raise_level()->set_level(kFeatureLevel);
  Command(command);
  v1::MetadataCommand::CreateCollection& create = *command.mutable_create_collection();
  create.set_name(kCollection);
  create.set_shard_key(ShardKeySpec());
  for (const char* point : {"e", "i"}) create.add_split_points(KeyOf(point));
  for (const auto& group : system_.shard_groups) create.add_shards(group->name);
  const v1::Collection record = Command(command).collection();
  system_.collection = record.id();
  CreateChunks(AwaitEntry(record));
  AwaitLastLevelOnShards();
  if (world_.Chance(400)) return;
  command.mutable_create_index()->set_collection(kCollection);
  v1::Index& index = *command.mutable_create_index()->mutable_index();
  index.set_name("r");
  index.set_key(document::Builder().Append("r", 1).Finish());
  index.set_format(document::kIndexFormat);
  Command(command);
  system_.AdvanceIndexes();
  while (system_.settled_indexes <= record.schema_revision() && Rest(50ms)) {
  }
}

MomentClient* MomentsWorkload::NewClient() {
  return &clients_.emplace_back(&system_, &ledger_, clients_.size(), marked_permille_);
}

void MomentsWorkload::Continue(MomentClient* client, Proxy* own_proxy, bool writes) {
  const Time thought = world_.Between(0ms, system_.winding_up ? 300ms : longest_thought_);
  system_.bystander->After(thought, [this, client, own_proxy, writes] {
    if (system_.stopping) return;
    if (world_.now() < std::max(quiet_until_, system_.rest_until)) return Continue(client, own_proxy, writes);
    Proxy* const proxy = own_proxy != nullptr ? own_proxy : system_.AnyProxy();
    ++running_;
    const auto then = [this, client, own_proxy, writes] {
      --running_;
      Continue(client, own_proxy, writes);
    };
    if (writes) return client->Write(proxy, SomeDocuments(), then);
    client->Search(proxy, static_cast<MomentQuery::Filter>(world_.random().Below(4)), then);
  });
}

std::vector<size_t> MomentsWorkload::SomeDocuments() {
  std::vector<size_t> documents;
  for (const size_t count = world_.Chance(700) ? 1 : 2 + world_.random().Below(3); documents.size() < count;) {
    const size_t document = world_.random().Below(kMomentDocuments);
    if (std::ranges::count(documents, document) == 0) documents.push_back(document);
  }
  return documents;
}

// So the shards of one search are read at different times.
void MomentsWorkload::StallLinks() {
  Proxy* const proxy = system_.AnyProxy();
  const RaftGroup& shard = *system_.shard_groups[world_.random().Below(system_.shard_groups.size())];
  proxy->StallLink(shard, world_.now() + world_.Between(5ms, world_.Chance(800) ? 60ms : 400ms));
}

void MomentsWorkload::Straddle(const RaftGroup& shard, const KeyRange& range) {
  const MetaNode* const leader = system_.MetaLeader();
  if (leader == nullptr || !system_.ready || system_.winding_up || world_.now() < quiet_until_ || world_.Chance(500))
    return;
  std::vector<size_t> here;
  std::vector<size_t> elsewhere;
  for (const auto& [min, chunk] : leader->state().FindCollection(CollectionId(system_.collection))->chunks) {
    for (size_t document = 0; document < kMomentDocuments; ++document) {
      const std::string key = KeyOf(IdOfMomentDocument(document));
      if (!shard::FromProto(chunk.range()).Contains(key)) continue;
      if (chunk.shard() != shard.name) elsewhere.push_back(document);
      if (chunk.shard() == shard.name && range.Contains(key)) here.push_back(document);
    }
  }
  if (here.empty() || elsewhere.empty()) return;
  world_.Probe("search straddles a change of leader or owner");
  const size_t ahead = system_.proxies[0]->Wall() > system_.proxies[1]->Wall() ? 0 : 1;
  Proxy* const reading = system_.proxies[ahead].get();
  Proxy* const writing = system_.proxies[1 - ahead].get();
  quiet_until_ = world_.now() + world_.Between(80ms, 250ms);
  for (const auto& other : system_.shard_groups) {
    if (other.get() != &shard) reading->StallLink(*other, quiet_until_);
  }
  running_ += 2;
  system_.bystander->After(world_.Between(0ms, 6ms), [this, reading] {
    NewClient()->Search(reading, MomentQuery::Filter::kAll, [this] { --running_; });
  });
  const size_t first = here[world_.random().Below(here.size())];
  const size_t second = elsewhere[world_.random().Below(elsewhere.size())];
  system_.bystander->After(world_.Between(10ms, 60ms), [this, writing, first, second, writer = NewClient()] {
    writer->Write(writing, {first},
                  [this, writing, second, writer] { writer->Write(writing, {second}, [this] { --running_; }); });
  });
}

}  // namespace terrane::simulation
