#include "simulation/system_ledger.h"

#include <algorithm>
#include <set>

#include "metadata/state/invariants.h"
#include "migration/ownership/convert.h"
#include "migration/ownership/state_records.h"
#include "net/rpc/status.h"
#include "shard/state/entry_level.h"
#include "simulation/system.h"
#include "simulation/system_documents.h"

namespace terrane::simulation {

using shard::ChunkState;
using shard::OwnedChunk;

void SystemLedger::Fail(const std::string& sentence) {
  system_.world.Fail(sentence);
}

std::vector<std::string> SystemLedger::Keys() const {
  std::vector<std::string> keys;
  for (const auto& [key, model] : keys_) keys.push_back(key);
  return keys;
}

SystemLedger::Ticket SystemLedger::Begin(const std::string& key) const {
  const Key& model = keys_.at(key);
  return {model.length, model.somewhere, model.version};
}

void SystemLedger::Appended(const std::string& name, const Ticket& ticket, uint64_t value) {
  Key& key = keys_[name];
  ++acknowledged_;
  key.all.insert(value);
  const auto place = std::find(key.order.begin(), key.order.end(), value);
  if (place == key.order.end()) {
    key.somewhere.insert(value);
  } else {
    const size_t length = place - key.order.begin() + 1;
    if (length <= ticket.length) {
      return Fail(StrCat("an append to ", NameOf(name), " comes before what was acknowledged before it began"));
    }
    key.length = std::max(key.length, length);
  }
  CheckReaders(name);
}

void SystemLedger::WroteVersion(const std::string& name, uint64_t version) {
  ++acknowledged_;
  Key& key = keys_[name];
  key.version = std::max(key.version, version);
  CheckReaders(name);
}

void SystemLedger::Read(const std::string& name, const Ticket& ticket, const std::optional<std::string>& document) {
  Key& key = keys_[name];
  const std::vector<uint64_t> values = ValuesOf(document.value_or(""));
  if (key.list) {
    if (values.size() > key.order.size() || !std::equal(values.begin(), values.end(), key.order.begin())) {
      return Fail(StrCat("a read of ", NameOf(name), " shows other appends than were applied"));
    }
    if (values.size() < ticket.length) {
      return Fail(StrCat("stale read of ", NameOf(name), ": ", values.size(), " appends, ", ticket.length,
                         " were known before"));
    }
    for (uint64_t value : ticket.somewhere) {
      if (std::find(values.begin(), values.end(), value) == values.end()) {
        return Fail(StrCat("a read of ", NameOf(name), " misses an append that was acknowledged before it began"));
      }
    }
    key.length = std::max(key.length, values.size());
    return;
  }
  uint64_t version = ticket.version;
  if (document) {
    version = values.front();
  } else {
    while (version <= key.invoked && !IsDeletion(version)) ++version;
  }
  if (version < ticket.version || version > key.invoked) {
    return Fail(StrCat("stale read of ", NameOf(name), ": ", document ? "version " : "deleted at version ", version,
                       ", known were ", ticket.version, " to ", key.invoked));
  }
  key.version = std::max(key.version, version);
}

// A replica that would answer a read now, under its lease, knows of what was acknowledged.
void SystemLedger::CheckReaders(const std::string& name) {
  for (const auto& replica : system_.shard_replicas) {
    if (!replica->alive() || replica->paused() || !replica->HasLease()) continue;
    const auto ownership = replica->applier()->View();
    for (const OwnedChunk* chunk : ownership->All()) {
      if (!chunk->range.Contains(name)) continue;
      if (chunk->state != ChunkState::kOwned && chunk->state != ChunkState::kWriteFenced) continue;
      v1::ShardGetRequest request;
      v1::Route* route = request.mutable_route();
      route->set_collection_id(chunk->collection.value());
      route->set_copy_id(chunk->copy.value());
      route->set_token(chunk->token.value());
      *route->mutable_range() = shard::ToProto(chunk->range);
      request.mutable_key()->set_shard_key(name);
      request.mutable_key()->set_id(name);
      replica->Serve(request, 1s, [this, name, ticket = Begin(name)](const absl::StatusOr<Message>& answer) {
        if (!answer.ok()) return;
        const auto& response = static_cast<const v1::ShardGetResponse&>(**answer);
        Read(name, ticket, response.found() ? std::optional(response.document()) : std::nullopt);
      });
    }
  }
}

// ---- shards ---------------------------------------------------------------------------------------------------------

namespace {

const v1::MoveRef* MoveOf(const v1::ShardEntry& entry) {
  switch (entry.entry_case()) {
    case v1::ShardEntry::kPin:
      return &entry.pin().move();
    case v1::ShardEntry::kFence:
      return &entry.fence().move();
    case v1::ShardEntry::kFenceReads:
      return &entry.fence_reads().move();
    case v1::ShardEntry::kPrepareCopy:
      return &entry.prepare_copy().move();
    case v1::ShardEntry::kIngestSegment:
      return &entry.ingest_segment().move();
    case v1::ShardEntry::kImportBatch:
      return &entry.import_batch().move();
    case v1::ShardEntry::kBeginRangeRepair:
      return &entry.begin_range_repair().move();
    case v1::ShardEntry::kComplete:
      return &entry.complete().move();
    default:  // steps that are not refused for the attempt's sake, and what belongs to no move
      return nullptr;
  }
}

}  // namespace

void SystemLedger::ShardApplied(ShardReplica& replica, Position position, const v1::ShardEntry& entry,
                                const replication::ApplyResult& result) {
  World& world = system_.world;
  world.Note(position.value() * 31 + static_cast<uint64_t>(entry.entry_case()));
  if (entry.has_reserve_time()) return world.Probe("time reserved");
  const auto leader_lags = [this, &replica, position] {
    return std::ranges::any_of(system_.shard_replicas, [&](const auto& one) {
      return one->shard() == replica.shard() && one->Serving() && one->Applied() < position;
    });
  };
  if (rpc::ReasonOf(result.status) == v1::ErrorDetail::STALE_NAME) world.Probe("a rename has overtaken an entry");
  if (entry.has_transaction() || entry.has_prepare() || entry.has_resolve()) {
    if (!result.status.ok()) return world.Probe("commit refused at apply");
    if (world.Chance(200)) system_.Aim(replica.group());
    if (entry.has_prepare() || entry.transaction().has_prepared()) system_.AimAtProxy();
    if (system_.unique != nullptr) return system_.unique->ledger().Applied(replica.shard(), entry, leader_lags);
    if (system_.names != nullptr) return system_.names->ledger().Applied(replica.shard(), entry);
    if (system_.moments != nullptr) return system_.moments->ledger().Applied(replica.shard(), entry);
    return system_.transactions.Applied(replica.shard(), entry);
  }
  if (entry.has_expire_retries()) return world.Probe("outcomes expired");
  if (entry.has_write()) {
    if (!result.status.ok()) return world.Probe("write refused at apply");
    v1::ShardEntry whole = entry;
    if (shard::HasPatches(entry.write())) {
      world.Probe("patch applied");
      v1::OplogEntry logged;
      if (!logged.ParseFromString(replica.store().View()->GetOplog(position).value_or(std::nullopt).value_or("")) ||
          logged.changes_size() != entry.write().changes_size())
        return Fail("the oplog lacks the documents that patches have made");
      whole.mutable_write()->mutable_changes()->Swap(logged.mutable_changes());
    }
    if (system_.unique != nullptr) return system_.unique->ledger().Applied(replica.shard(), whole, leader_lags);
    if (system_.names != nullptr) return system_.names->ledger().Applied(replica.shard(), whole);
    if (system_.moments != nullptr) return system_.moments->ledger().Applied(replica.shard(), whole);
    system_.transactions.Applied(replica.shard(), whole);
    return WriteApplied(whole.write(), entry.hybrid_time());
  }
  const auto* outcome = std::any_cast<shard::EntryResult>(&result.value);
  if (outcome == nullptr) return;
  if (world.tracing()) {
    world.Trace(StrCat(replica.shard(), "[", position.value(), "] ", OutcomeName(outcome->outcome), " ", outcome->why,
                       ": ", entry.ShortDebugString().substr(0, 150)));
  }
  if (const v1::MoveRef* move = MoveOf(entry); move != nullptr && outcome->outcome == shard::Outcome::kApplied) {
    auto ended = ended_.find({replica.shard(), MigrationId(move->migration_id())});
    if (ended != ended_.end() && Attempt(move->attempt()) <= ended->second) {
      Fail(StrCat("an entry of attempt ", move->attempt(), " of migration ", move->migration_id(),
                  " took effect behind its end"));
    }
  }
  NoteStep(replica, entry, *outcome);
  if (entry.has_import_batch()) return;
  CheckOwners();
  const bool of_digests = entry.has_fence() || entry.has_complete() || entry.has_split() ||
                          entry.has_ingest_segment() || entry.has_own_copy() ||
                          (entry.has_index_build_step() && !entry.index_build_step().has_last());
  if (of_digests) CheckDigests(replica);
  system_.Aim(replica.group());
}

void SystemLedger::WriteApplied(const v1::WriteEntry& write, uint64_t time) {
  std::set<std::string_view> changed;  // the changes of one entry have its time, and their order in it
  for (const v1::Change& change : write.changes()) {
    const std::string name = NameOf(change.shard_key());
    if (IsOfTransactions(name)) continue;
    Key& key = keys_[change.shard_key()];
    const bool is_first = changed.insert(change.shard_key()).second;
    if (!is_first) system_.world.Probe("writes share an entry");
    if (is_first && time <= key.time) Fail(StrCat(name, " is written at ", time, ", and was at ", key.time, " before"));
    key.time = std::max(key.time, time);
    const Token token(write.token());
    if (token < key.token) {
      Fail(StrCat(name, " is written under token ", token.value(), ", was under ", key.token.value(), " before"));
    }
    key.token = std::max(key.token, token);
    if (change.document().empty() && !change.deleted()) continue;  // only a retry record
    key.list ? ListApplied(name, &key, change) : RegisterApplied(name, &key, change);
  }
}

void SystemLedger::ListApplied(const std::string& name, Key* key, const v1::Change& change) {
  const std::vector<uint64_t> values = ValuesOf(change.document());
  const size_t before = key->order.size();
  if (values.size() != before + 1 || !std::equal(key->order.begin(), key->order.end(), values.begin())) {
    return Fail(StrCat("lost update: an append to ", name, " has left ", values.size(), " after ", before, " appends"));
  }
  if (std::find(key->order.begin(), key->order.end(), values.back()) != key->order.end()) {
    return Fail(StrCat("an append to ", name, " took effect twice"));
  }
  key->order = values;
  if (key->somewhere.erase(values.back()) > 0) key->length = std::max(key->length, values.size());
}

void SystemLedger::RegisterApplied(const std::string& name, Key* key, const v1::Change& change) {
  const uint64_t next = key->applied + 1;
  const uint64_t version = change.deleted() ? next : ValuesOf(change.document()).front();
  if (version != next || version > key->invoked || IsDeletion(version) != change.deleted()) {
    return Fail(StrCat(change.deleted() ? "a deletion" : StrCat("version ", version), " of ", name,
                       " is applied after version ", key->applied, "; its writer is at version ", key->invoked));
  }
  key->applied = version;
}

// Counts what happened; and what must not happen to steps that the logs have in their order.
void SystemLedger::NoteStep(ShardReplica& replica, const v1::ShardEntry& entry, const shard::EntryResult& result) {
  using shard::Outcome;
  World& world = system_.world;
  const bool applied = result.outcome == Outcome::kApplied;
  switch (entry.entry_case()) {
    case v1::ShardEntry::kEndAttempt: {
      const MoveRef move = shard::FromProto(entry.end_attempt().move());
      const MoveAtShard key(replica.shard(), move.id);
      ended_[key] = std::max(ended_[key], move.attempt);
      if (complete_.contains(key) && complete_[key] == move.attempt) world.Probe("end of attempt after K");
      world.Probe(entry.end_attempt().abort() ? "move ended by abort, at a shard" : "attempt ended, at a shard");
      break;
    }
    case v1::ShardEntry::kFence:
      if (applied) world.Probe("F");
      if (result.outcome == Outcome::kLocked) world.Probe("F refused by a lock");
      if (result.outcome == Outcome::kStaleToken) world.Probe("F with an old token refused");
      break;
    case v1::ShardEntry::kFenceReads:
      if (applied) world.Probe("G");
      if (result.outcome == Outcome::kNoFence) world.Probe("G without its fence refused");
      break;
    case v1::ShardEntry::kComplete:
      if (applied) {
        world.Probe("K");
        const MoveRef move = shard::FromProto(entry.complete().move());
        complete_[{replica.shard(), move.id}] = move.attempt;
        const auto repair = repairs_.find({replica.shard(), CopyId(entry.complete().copy_id())});
        if (repair != repairs_.end() && repair->second.begun) {
          Fail(StrCat("K on ", replica.shard(), " while a part of ", repair->second.range.ToString(),
                      " is copied again"));
        }
      }
      // What was verified cannot differ: nothing is damaged behind the verification.
      if (result.outcome == Outcome::kDigestMismatch) Fail("source and target differ at K");
      if (result.outcome == Outcome::kHole) world.Probe("K refused: cursor elsewhere");
      break;
    case v1::ShardEntry::kIngestSegment:
      if (result.outcome == Outcome::kTooOld) world.Probe("segment refused at apply because of its position");
      if (result.outcome == Outcome::kAlready || result.outcome == Outcome::kConflict) {
        world.Probe("segment that is in already");
      }
      break;
    case v1::ShardEntry::kImportBatch:
      if (result.outcome == Outcome::kHole) world.Probe("batch of the tail refused: a hole");
      if (result.outcome == Outcome::kAlready) world.Probe("batch of the tail that is in already");
      if (applied) NoteBatch(replica, entry.import_batch());
      break;
    case v1::ShardEntry::kBeginRangeRepair:
      if (result.outcome == Outcome::kTooOld) world.Probe("repair refused because of its position");
      if (applied) NoteRepair(replica, entry.begin_range_repair());
      break;
    case v1::ShardEntry::kDropCopy:
      if (applied) repairs_.erase({replica.shard(), CopyId(entry.drop_copy().copy_id())});
      break;
    case v1::ShardEntry::kForgetMoves:
      if (applied) world.Probe("ended moves forgotten by a shard");
      if (result.outcome == Outcome::kConflict) Fail(StrCat("on ", replica.shard(), ": ", result.why));
      break;
    case v1::ShardEntry::kRecertify:
      Fail(StrCat("a running digest was wrong on ", replica.shard()));
      break;
    default:
      break;
  }
}

void SystemLedger::NoteRepair(ShardReplica& replica, const v1::BeginRangeRepair& entry) {
  Repair& repair = repairs_[{replica.shard(), CopyId(entry.copy_id())}];
  const KeyRange range = shard::FromProto(entry.range());
  if (repair.begun && repair.range != range) {
    Fail(StrCat("range ", range.ToString(), " is copied again on ", replica.shard(), " while only a part of ",
                repair.range.ToString(), " is"));
  }
  repair.range = range;
  repair.position = Position(entry.source_position());
}

void SystemLedger::NoteBatch(ShardReplica& replica, const v1::ImportBatch& entry) {
  const auto repair = repairs_.find({replica.shard(), CopyId(entry.copy_id())});
  if (repair == repairs_.end()) return;
  if (entry.repair_last()) {
    repairs_.erase(repair);
  } else if (entry.repair_position() != 0) {
    repair->second.begun = true;
  } else if (repair->second.begun && Position(entry.to_position()) > repair->second.position) {
    Fail(StrCat("the tail on ", replica.shard(), " is at ", entry.to_position(), ", and only a part of ",
                repair->second.range.ToString(), " is copied again as of ", repair->second.position.value()));
  }
}

ShardReplica* SystemLedger::Foremost(const RaftGroup& group) {
  for (RaftReplica* raft_replica : group.replicas) {
    auto* replica = static_cast<ShardReplica*>(raft_replica);
    if (replica->alive() && replica->store().AppliedPosition() >= group.applied) return replica;
  }
  return nullptr;
}

void SystemLedger::CheckOwners() {
  std::vector<std::pair<std::string, std::shared_ptr<const shard::Ownership>>> states;
  for (const auto& group : system_.shard_groups) {
    if (ShardReplica* replica = Foremost(*group)) states.emplace_back(group->name, replica->applier()->View());
  }
  for (const auto& [name, key] : keys_) {
    const std::string* owner = nullptr;
    for (const auto& [shard, ownership] : states) {
      for (const OwnedChunk* chunk : ownership->All()) {
        if (chunk->state != ChunkState::kOwned || !chunk->range.Contains(name)) continue;
        if (owner != nullptr) {
          return Fail(StrCat("two owners of ", NameOf(name), ": ", *owner, " and ", shard, " (copy ",
                             chunk->copy.value(), ")"));
        }
        owner = &shard;
      }
    }
  }
}

void SystemLedger::CheckDigests(ShardReplica& replica) {
  auto ownership = shard::LoadOwnership(*replica.store().View());
  if (!ownership.ok()) return Fail(StrCat(replica.name(), ": ", ownership.status().ToString()));
  for (const OwnedChunk* chunk : ownership->All()) {
    auto view = replica.store().View(chunk->copy);
    if (!view.ok()) continue;
    const auto scanned = storage::ScanDigest(**view, chunk->copy, chunk->range);
    if (*scanned == chunk->digest) {
      const std::string wrong = chunk->state == ChunkState::kImporting ? "" : replica.CompareIndexes(*chunk);
      if (wrong.empty()) continue;
      return Fail(StrCat(wrong, " on ", replica.name(), ", copy ", chunk->copy.value(), " ", chunk->range.ToString()));
    }
    return Fail(StrCat("digest by sum is not digest by scan on ", replica.name(), ", copy ", chunk->copy.value(), " ",
                       chunk->range.ToString(), " (", StateName(chunk->state), "): ", chunk->digest.ToString(), " and ",
                       scanned->ToString()));
  }
}

// ---- metadata -------------------------------------------------------------------------------------------------------

void SystemLedger::MetadataApplied(const metadata::State& state) {
  if (system_.unique != nullptr) system_.unique->ledger().MetadataApplied(state);
  v1::MetadataState now = state.ToProto();
  for (const std::string& broken : metadata::CheckInvariants(now)) Fail(broken);
  if (metadata_ && metadata_->revision() <= now.revision()) {
    for (const std::string& broken : metadata::CheckHistory(*metadata_, now)) Fail(broken);
  }
  for (const v1::Migration& record : now.migrations()) {
    int& seen = stages_[record.id()];
    if (seen == record.stage()) continue;
    seen = record.stage();
    system_.Aim(system_.meta_group);
    if (system_.world.tracing()) system_.world.Trace("metadata: " + record.ShortDebugString().substr(0, 200));
    if (record.stage() == v1::Migration::ROLLED_BACK) system_.world.Probe("move rolled back");
    if (record.has_rehearsal()) system_.world.Probe("rollback rehearsed");
    if (record.reverses() != 0 && record.stage() == v1::Migration::ABORTED) system_.world.Probe("window closed");
    if (record.stage() != v1::Migration::COMMITTED) continue;
    system_.world.Probe("move committed");
    if (record.collection_id() == system_.collection) {
      CheckIndexes(state, record.target(), CopyId(record.target_copy()));
    } else {
      system_.world.Probe("entries moved");
    }
    if (record.attempts_size() > 0) system_.world.Probe("move committed after an ended attempt");
  }
  metadata_ = std::move(now);
}

// A new owner without an index would accept equal values in a unique one.
void SystemLedger::CheckIndexes(const metadata::State& state, const std::string& shard, CopyId copy) {
  ShardReplica* replica = Foremost(*system_.FindGroup(shard));
  if (replica == nullptr) return;
  const auto indexes = replica->applier()->IndexesOf(copy);
  for (const v1::Index& index : state.FindCollection(CollectionId(system_.collection))->record.indexes()) {
    if (index.state() != v1::Index::READY) continue;
    const bool complete = indexes != nullptr && std::ranges::any_of(indexes->indexes, [&](const auto& known) {
                            return known.id() == index.id() && known.record.state() == v1::CopyIndex::COMPLETE;
                          });
    if (!complete) return Fail(StrCat("copy ", copy.value(), " on ", shard, " lacks the index ", index.name()));
    system_.world.Probe("owner has an index");
  }
}

// ---- at the end -----------------------------------------------------------------------------------------------------

void SystemLedger::CheckAtEnd() {
  for (const auto& group : system_.shard_groups) {
    ShardReplica* first = nullptr;
    for (RaftReplica* raft_replica : group->replicas) {
      auto* replica = static_cast<ShardReplica*>(raft_replica);
      if (!replica->alive()) continue;
      CheckDigests(*replica);
      if (first == nullptr) {
        first = replica;
        continue;
      }
      if (first->store().AppliedPosition() != replica->store().AppliedPosition()) continue;
      for (const OwnedChunk* chunk : first->applier()->View()->All()) {
        auto ours = first->store().View(chunk->copy);
        auto theirs = replica->store().View(chunk->copy);
        if (!ours.ok() || !theirs.ok()) continue;
        if (*storage::ScanDigest(**ours, chunk->copy, chunk->range) !=
            *storage::ScanDigest(**theirs, chunk->copy, chunk->range)) {
          Fail(StrCat(first->name(), " and ", replica->name(), " applied the same and hold different documents"));
        }
      }
    }
  }
  const metadata::State& state = system_.MetaLeader()->state();
  for (const auto& [min, chunk] : state.FindCollection(CollectionId(system_.collection))->chunks) {
    CheckIndexes(state, chunk.shard(), CopyId(chunk.copy_id()));
  }
  for (const auto& [name, key] : keys_) {
    if (!key.somewhere.empty()) Fail(StrCat("an acknowledged append to ", NameOf(name), " was never applied"));
    for (uint64_t value : key.all) {
      if (std::find(key.order.begin(), key.order.end(), value) == key.order.end()) {
        Fail(StrCat("an acknowledged append to ", NameOf(name), " is lost"));
      }
    }
  }
}

}  // namespace terrane::simulation
