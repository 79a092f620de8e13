#include "simulation/transactions/system_unique.h"

#include "common/limits/feature_level.h"
#include "document/builder.h"
#include "metadata/catalog/collection_steps.h"
#include "simulation/system.h"
#include "simulation/system_documents.h"

namespace terrane::simulation {

UniqueWorkload::UniqueWorkload(SimulatedSystem* system)
    : OperatorTask(system), ledger_(&world_), clients_(system, &ledger_) {}

void UniqueWorkload::Body() {
  const bool spreads = world_.Chance(500);
  CreateCollection(/*is_sharded=*/!spreads);
  if (spreads) BuildIndex();
  system_.ready = true;
  clients_.Start(spreads);
  if (!Rest(500ms)) return;
  if (system_.options.moves) system_.OperatorActs();
  if (spreads) {
    v1::MetadataCommand command;
    command.mutable_shard_collection()->set_name(kCollection);
    command.mutable_shard_collection()->set_spreads(true);
    Command(command);
    MakeGlobal();
    EndBuild(system_.collection);
    world_.Probe("collection spread");
  }
  while (!spreads && !BuildIndex() && !stopping()) {
    world_.Probe("unique index failed for a duplicate");
    (void)AwaitAnswer<bool>([this](auto done) { clients_.RemoveDuplicates([done] { done(true); }); }, 1h);
  }
  EndBuild(global().entries());
  while (!(system_.stopping && clients_.IsIdle()) && Rest(system_.winding_up ? 1s : 200ms))
    RunPass(world_.Chance(800) ? v1::EntryWork::SWEEP : v1::EntryWork::FILL);
  Judge();
}

void UniqueWorkload::CreateCollection(bool is_sharded) {
  v1::MetadataCommand command;
  command.mutable_raise_level()->set_level(kFeatureLevel);
  Command(command);
  if (is_sharded) {
    v1::MetadataCommand::CreateCollection& create = *command.mutable_create_collection();
    create.set_name(kCollection);
    create.set_shard_key(document::Builder().Append("k", 1).Finish());
    for (const char* point : {"e", "i"}) create.add_split_points(KeyOf(point));
    for (const auto& group : system_.shard_groups) create.add_shards(group->name);
  } else {
    command.mutable_create_unsharded()->set_name(kCollection);
    command.mutable_create_unsharded()->set_shard(system_.shard_groups[0]->name);
  }
  system_.collection = Command(command).collection().id();
  CreateChunks(Read(system_.collection));
  AwaitLastLevelOnShards();
}

bool UniqueWorkload::BuildIndex() {
  v1::MetadataCommand command;
  command.mutable_create_index()->set_collection(kCollection);
  *command.mutable_create_index()->mutable_index() = IndexOfValues();
  Command(command);
  if (!ledger_.index().has_global() || MakeGlobal()) {
    EndBuild(system_.collection);
    return true;
  }
  command.mutable_drop_index()->set_collection(kCollection);
  command.mutable_drop_index()->set_name(ledger_.index().name());
  Command(command);
  return false;
}

bool UniqueWorkload::MakeGlobal() {
  Advance(v1::GlobalIndex::CREATING);
  CreateChunks(Read(global().entries()));
  for (const auto stage : {v1::GlobalIndex::ANNOUNCED, v1::GlobalIndex::FILLING}) {
    Advance(stage);
    TellShards(system_.collection);
    if (world_.Chance(300)) Rest(300ms);
  }
  const v1::EntryReport filled = RunPass(v1::EntryWork::FILL);
  if (filled.found() > 0) world_.Probe("entries filled");
  if (!filled.duplicates().empty()) return false;
  Advance(v1::GlobalIndex::READY);
  return true;
}

void UniqueWorkload::Advance(v1::GlobalIndex::Stage to) {
  v1::MetadataCommand command;
  v1::MetadataCommand::AdvanceGlobalIndex& advance = *command.mutable_advance_global_index();
  advance.set_collection_id(system_.collection);
  advance.set_index_id(ledger_.index().id());
  *advance.mutable_from() = global();
  advance.set_to(to);
  for (const auto& group : system_.shard_groups) advance.add_shards(group->name);
  if (const v1::CommandResult result = Command(command); result.code() != 0)
    world_.Fail(StrCat("a stage of the index is refused: ", result.ShortDebugString()));
}

std::optional<v1::MetadataCommand> UniqueWorkload::TellShards(uint32_t collection) {
  v1::MetadataCommand command;
  v1::MetadataCommand::EndIndexBuild& end = *command.mutable_end_index_build();
  bool is_built = true;
  for (bool has_told_all = false; !has_told_all && Rest(20ms);) {
    has_told_all = true;
    const metadata::State::CollectionEntry entry = Read(collection);
    end.set_collection_id(collection);
    end.set_index_id(entry.record.indexes(0).id());
    for (const auto& [min, chunk] : entry.chunks) {
      if (std::ranges::count(end.copies(), chunk.copy_id()) > 0) continue;
      const auto answer = SendStep(chunk.shard(), metadata::IndexesStep(entry.record, chunk.copy_id()));
      has_told_all = has_told_all && answer.ok();
      if (!answer.ok()) continue;
      end.add_copies(chunk.copy_id());
      is_built = is_built && std::get<v1::IndexesStatus>(*answer).settled();
    }
  }
  return is_built ? std::optional(command) : std::nullopt;
}

void UniqueWorkload::EndBuild(uint32_t collection) {
  while (!stopping()) {
    const std::optional<v1::MetadataCommand> end = TellShards(collection);
    if (end && Command(*end).code() == 0) return;
  }
}

v1::EntryReport UniqueWorkload::RunPass(v1::EntryWork::Kind kind) {
  v1::EntryWork work;
  work.set_kind(kind);
  work.set_collection_id(system_.collection);
  work.set_entries(global().entries());
  work.mutable_range()->set_unbounded(true);
  v1::EntryReport sum;
  while (!sum.done() && Rest(30ms)) {
    Proxy* const proxy = system_.AnyProxy();
    // A step that is not reported in time keeps running while it is repeated.
    const auto report = AwaitAnswer<v1::EntryReport>(
        [proxy, &work](auto done) { proxy->After(Time(0), [proxy, work, done] { proxy->DoEntryWork(work, done); }); },
        !proxy->alive() || world_.Chance(100) ? 5ms : 3s);
    if (!report.ok()) continue;
    if (world_.tracing())
      world_.Trace(StrCat("unique: ", v1::EntryWork::Kind_Name(kind), " ", report->ShortDebugString()));
    sum.set_done(report->done());
    sum.set_found(sum.found() + report->found());
    sum.mutable_duplicates()->MergeFrom(report->duplicates());
    work.mutable_range()->set_min(report->reached());
    work.set_resume(report->resume());
  }
  if (!sum.duplicates().empty() && (ledger_.IsEnforced() || !ledger_.had_duplicates()))
    world_.Fail(StrCat("a pass reports wrongly that ", sum.duplicates(0).text()));
  return sum;
}

// A late try of a write may still change a document. Then it begins again.
void UniqueWorkload::Judge() {
  v1::FindRequest scan;
  scan.set_collection(kCollection);
  scan.mutable_read()->set_whole_commits(true);
  while (Rest(100ms)) {
    const Time began = world_.now();
    RunPass(v1::EntryWork::SWEEP);
    const int64_t missing = RunPass(v1::EntryWork::CHECK).found();
    const auto scanned = AwaitAnswer<std::vector<std::string>>(
        [&](auto done) { process().After(Time(0), [this, scan, done] { system_.proxies[0]->Find(scan, 5s, done); }); },
        6s);
    if (!scanned.ok() || ledger_.last_change() >= began) continue;
    if (missing > 0) world_.Fail("a check reports wrongly that entries are missing");
    return ledger_.CheckAtEnd(*scanned);
  }
}

metadata::State::CollectionEntry UniqueWorkload::Read(uint32_t collection) const {
  const metadata::State::CollectionEntry* const entry = ledger_.state().FindCollection(CollectionId(collection));
  return entry != nullptr ? *entry : metadata::State::CollectionEntry();
}

}  // namespace terrane::simulation
