#include "shard/state/entry_effects.h"

#include <google/protobuf/io/coded_stream.h>
#include <xxhash.h>

#include <algorithm>
#include <memory>
#include <utility>

#include "common/base/status.h"
#include "shard/state/entry_level.h"
#include "shard/state/latches.h"
#include "shard/state/prepared.h"

namespace terrane::shard {
namespace v1 = terrane::v1;
namespace {

// For less, waking a thread costs more than the work.
constexpr size_t kLeastEntriesToShare = 4;
constexpr size_t kLeastBytesToShare = 4096;
constexpr size_t kLeastChangesToFreeAside = 256;

// Without parsing it. The hybrid time may stand before or after the other field.
v1::ShardEntry::EntryCase KindOf(std::string_view data) {
  constexpr int kBitsOfWireType = 3;
  google::protobuf::io::CodedInputStream in(reinterpret_cast<const uint8_t*>(data.data()),
                                            static_cast<int>(data.size()));
  uint32_t field = in.ReadTag() >> kBitsOfWireType;
  if (uint64_t time = 0; field == v1::ShardEntry::kHybridTimeFieldNumber && in.ReadVarint64(&time))
    field = in.ReadTag() >> kBitsOfWireType;
  for (const auto kind : {v1::ShardEntry::kWrite, v1::ShardEntry::kTransaction, v1::ShardEntry::kPrepare,
                          v1::ShardEntry::kResolve, v1::ShardEntry::kReserveTime}) {
    if (field == static_cast<uint32_t>(kind)) return kind;
  }
  return v1::ShardEntry::ENTRY_NOT_SET;
}

// False: the effects of later entries cannot be computed before this one is applied.
bool LeavesChunksAlone(const replication::CommittedEntry& entry) {
  return entry.internal || KindOf(entry.data) != v1::ShardEntry::ENTRY_NOT_SET;
}

uint64_t HashOfName(std::string_view name) {
  return XXH3_64bits(name.data(), name.size());
}

void SetCommitTime(uint64_t time, v1::TransactionEntry* transaction) {
  for (v1::WriteEntry& part : *transaction->mutable_parts()) {
    for (v1::Change& change : *part.mutable_changes()) {
      v1::RetryRecord outcome;
      if (change.retry().empty() || !outcome.ParseFromString(change.retry()) || !outcome.has_prepared()) continue;
      outcome.mutable_prepared()->set_commit_time(time);
      change.set_retry(outcome.SerializeAsString());
    }
  }
}

// The changes are only lent to the oplog's message.
std::string SerializeWithChanges(v1::ShardEntry* entry, v1::OplogEntry* oplog) {
  const auto exchange = [&] {
    if (entry->has_write()) {
      oplog->mutable_changes()->Swap(entry->mutable_write()->mutable_changes());
    } else {
      oplog->mutable_parts()->Swap(entry->mutable_transaction()->mutable_parts());
    }
  };
  oplog->set_hybrid_time(entry->hybrid_time());
  oplog->set_later_times(entry->write().later_times());
  oplog->set_time_step(entry->write().time_step());
  oplog->set_collection_id(entry->write().collection_id());
  oplog->set_copy_id(entry->write().copy_id());
  exchange();
  std::string bytes = oplog->SerializeAsString();
  exchange();
  return bytes;
}

absl::Status Compute(const EffectSource& source, EntryEffects* effects) {
  v1::ShardEntry& entry = effects->entry;
  if (entry.transaction().has_prepared()) SetCommitTime(entry.hybrid_time(), entry.mutable_transaction());
  std::vector<v1::WriteEntry*> parts;
  if (entry.has_write()) {
    parts.push_back(entry.mutable_write());
  } else {
    for (v1::WriteEntry& part : entry.has_prepare() ? *entry.mutable_prepare()->mutable_parts()
                                                    : *entry.mutable_transaction()->mutable_parts())
      parts.push_back(&part);
  }
  v1::OplogEntry oplog;
  const bool is_one_patch = entry.write().changes_size() == 1 && HasPatches(entry.write());
  effects->changes.reserve(entry.write().changes().size());
  for (v1::WriteEntry* const part : parts) {
    const CopyId copy(part->copy_id());
    for (v1::Change& change : *part->mutable_changes()) {
      effects->names.push_back(DocumentLatch(copy, change.shard_key(), change.id()));
      if (!entry.has_prepare())
        effects->changes.push_back({.copy = copy, .change = &change, .note = oplog.add_notes()});
    }
  }
  if (is_one_patch) effects->oplog_subject = effects->names[0];
  TERRANE_RETURN_IF_ERROR(ComputeEffects(source, effects->changes));
  AddUniqueNames(*source.indexes, effects->changes, &effects->names);
  // A unique index contains the shard key, so equal values cannot lie in two parts.
  for (const v1::WriteEntry* const part : parts) {
    TERRANE_ASSIGN_OR_RETURN(UniqueCheck check,
                             CheckUniqueValues(source, *part, IsOneOfSeveralPieces(entry.prepare())));
    for (const std::string& name : check.values) effects->names.push_back(HashOfName(name));
    effects->unique.push_back(std::move(check));
  }
  if (entry.has_prepare()) return absl::OkStatus();
  for (ChangeEffect& effect : effects->changes) {
    ClearHints(effect.change);
    effect.note = nullptr;
  }
  effects->oplog = SerializeWithChanges(&entry, &oplog);
  source.held_bytes += effects->oplog.size();
  return absl::OkStatus();
}

}  // namespace

void ParseEntry(std::string_view data, v1::ShardEntry* entry) {
  if (!entry->ParseFromArray(data.data(), static_cast<int>(data.size()))) entry->Clear();
}

bool IsCapped(const Indexes& indexes, const v1::WriteEntry& write) {
  const IndexesOfCopy* const schema = indexes.Find(CopyId(write.copy_id()));
  return schema != nullptr && schema->options.has_capped_bytes();
}

void ComputeEffects(const EffectSource& source, EntryEffects* effects) {
  effects->changes.clear();
  effects->unique.clear();
  effects->names.clear();
  effects->indexes_version = source.indexes->version();
  effects->problem = Compute(source, effects);
  effects->is_computed = true;
}

void AddUniqueNames(const Indexes& indexes, std::span<const ChangeEffect> changes, std::vector<uint64_t>* names) {
  for (const ChangeEffect& effect : changes) {
    const IndexesOfCopy* const schema = effect.edits.empty() ? nullptr : indexes.Find(effect.copy);
    if (schema == nullptr || !schema->ChecksUnique()) continue;
    for (const IndexEdit& edit : effect.edits) {
      if (schema->Find(edit.index)->ChecksUnique())
        names->push_back(HashOfName(UniqueValueName(effect.copy, edit.index, edit.text)));
    }
  }
}

EffectsAhead::EffectsAhead(const EffectSource& source, std::span<const replication::CommittedEntry> entries)
    : helpers_(source.helpers) {
  // Enough for each thread to have many.
  constexpr size_t kMostEntries = 4096;
  size_t count = 0;
  size_t bytes = 0;
  while (count < std::min(entries.size(), kMostEntries)) {
    bytes += entries[count].data.size();
    if (!LeavesChunksAlone(entries[count++])) break;
  }
  effects_ = std::vector<EntryEffects>(count);
  std::vector<char> is_begun(count);
  const auto compute = [&](size_t i) {
    if (i > 0 && source.held_bytes > EffectSource::kMostHeldBytes) return;
    is_begun[i] = 1;
    const document::WorkScope stored(document::WorkKind::kStored);
    v1::ShardEntry& entry = effects_[i].entry;
    ParseEntry(entries[i].data, &entry);
    // The documents of a capped collection get their keys in their turn.
    if ((entry.has_write() && !IsCapped(*source.indexes, entry.write())) || entry.has_transaction() ||
        entry.has_prepare())
      ComputeEffects(source, &effects_[i]);
  };
  const size_t worth = source.is_disk_slow ? count : std::max(count / kLeastEntriesToShare, bytes / kLeastBytesToShare);
  HandOverWork(helpers_, count, std::min(worth, source.threads), compute);
  size_ = static_cast<size_t>(std::ranges::find(is_begun, 0) - is_begun.begin());
}

EffectsAhead::~EffectsAhead() {
  size_t changes = 0;
  for (const EntryEffects& effects : effects_) changes += effects.changes.size();
  if (helpers_ == nullptr || changes < kLeastChangesToFreeAside) return;
  (void)helpers_->Post([used = std::make_shared<std::vector<EntryEffects>>(std::move(effects_))] { used->clear(); });
}

bool EffectsAhead::AreCurrent(const EntryEffects& effects, const Indexes& indexes) const {
  return effects.indexes_version == indexes.version() &&
         (changed_.empty() ||
          std::ranges::none_of(effects.names, [this](uint64_t name) { return changed_.contains(name); }));
}

void EffectsAhead::NoteApplied(const EntryEffects& effects) {
  if (&effects != &effects_[size_ - 1]) changed_.insert(effects.names.begin(), effects.names.end());
}

}  // namespace terrane::shard
