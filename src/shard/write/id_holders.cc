#include "shard/write/id_holders.h"

#include <algorithm>

#include "document/builder.h"
#include "document/index/long_values.h"
#include "document/key_encoding.h"
#include "document/shard_key.h"
#include "net/rpc/status.h"
#include "net/rpc/transaction_errors.h"
#include "shard/request_gate.h"
#include "shard/state/applier.h"
#include "shard/state/proposer.h"
#include "shard/transaction/transaction_path.h"

namespace terrane::shard {
namespace {

// Ascending ids mostly lie beyond all stored ones. Then one look is enough for all.
absl::StatusOr<bool> MayHaveIds(const storage::ReadView& view, CopyId copy, const CopyIndex* index,
                                std::span<const std::string_view> ids) {
  const auto is_long = [](std::string_view id) { return id.size() > document::kWholeValueBytes; };
  if (index == nullptr || ids.size() < 2 || !index->key->collation().is_simple() || std::ranges::any_of(ids, is_long))
    return true;
  const auto [least, greatest] = std::ranges::minmax(ids);
  const auto entry = view.IndexEntries(copy, index->prefix(), {std::string(least), document::PrefixEnd(greatest)});
  TERRANE_RETURN_IF_ERROR(entry->status());
  return entry->Valid();
}

}  // namespace

const CopyIndex* IdIndexOf(const IndexesOfCopy* schema) {
  if (schema == nullptr) return nullptr;
  static const auto* const by_id = new document::IndexKey::Part{.path = "_id"};
  const auto found = std::ranges::find_if(schema->indexes, [](const CopyIndex& index) {
    const document::IndexKey& key = *index.key;
    return key.parts().size() == 1 && key.parts()[0] == *by_id && key.kind() == document::IndexKey::Kind::kPlain &&
           !key.filter() && index.HasAll() &&
           (key.collation().is_simple() || index.record.definition().name() == "_id_");
  });
  return found == schema->indexes.end() ? nullptr : &*found;
}

std::vector<CopyId> IdIndexes::CopiesOf(CollectionId collection, const std::shared_ptr<const Indexes::Map>& all) {
  const MutexLock lock(mutex_);
  if (std::exchange(listed_, all) != all) {
    copies_.clear();
    for (const auto& [copy, schema] : *all) {
      if (IdIndexOf(schema.get()) != nullptr) copies_[schema->collection].push_back(copy);
    }
  }
  return copies_[collection];
}

bool IdHolders::CanFind(const Core& core, CopyId copy) {
  const std::shared_ptr<const Ownership> ownership = core.applier->View();
  const Ownership::Chunks* const chunks = ownership->copies().Find(copy);
  if (chunks == nullptr || chunks->empty() || !core.proposer->Knows(kVersion02Level)) return false;
  auto field = document::Fields(chunks->begin()->second.shard_key).begin();
  if (field == std::default_sentinel || field->name == document::kInsertionField) return false;
  if (document::IsKeyOfSpread(chunks->begin()->second.shard_key)) return false;  // a global index does that
  if (field->name == "_id") {
    const bool is_by_value = field->value.IsNumber();
    if (++field == std::default_sentinel) return false;
    if (is_by_value) return true;
  }
  return IdIndexOf(core.applier->IndexesOf(copy).get()) != nullptr;
}

absl::StatusOr<IdHolders> IdHolders::Open(const Core& core, CollectionId collection, CopyId copy,
                                          std::span<const std::string_view> ids, storage::Reach reach) {
  IdHolders holders;
  holders.copies_ = core.transactions->id_indexes().CopiesOf(collection, core.applier->AllIndexes());
  if (std::ranges::count(holders.copies_, copy) == 0) holders.copies_.push_back(copy);
  absl::StatusOr<storage::CopyReferences> references = core.store->Reference(holders.copies_);
  if (!references.ok()) return rpc::ChunkMoving();
  holders.view_ = core.store->View(*std::move(references), reach);
  holders.ownership_ = core.applier->View();
  for (const CopyId one : holders.copies_) {
    std::shared_ptr<const IndexesOfCopy> schema = core.applier->IndexesOf(one);
    TERRANE_ASSIGN_OR_RETURN(const bool may_have, MayHaveIds(*holders.view_, one, IdIndexOf(schema.get()), ids));
    if (may_have) holders.sources_.push_back({one, std::move(schema)});
  }
  return holders;
}

// After the read fence, the next owner may have deleted the document.
bool IdHolders::Owns(CopyId copy, std::string_view shard_key) const {
  const OwnedChunk* const chunk = ownership_->At(copy, shard_key);
  return chunk != nullptr && (chunk->state == ChunkState::kOwned || chunk->state == ChunkState::kWriteFenced ||
                              chunk->state == ChunkState::kComplete);
}

bool IdHolders::Owns(std::string_view shard_key) const {
  return std::ranges::any_of(copies_, [&](CopyId copy) { return Owns(copy, shard_key); });
}

absl::StatusOr<std::vector<IdHolders::Holder>> IdHolders::Of(const DocumentPlace& place,
                                                             std::string_view document) const {
  std::vector<Holder> holders;
  const auto add = [&](CopyId copy, const auto& cursor, bool needs_same_bytes) {
    for (; cursor->Valid(); cursor->Next()) {
      if (DocumentPlace(cursor->shard_key(), cursor->id()) != place && Owns(copy, cursor->shard_key()) &&
          (!needs_same_bytes || cursor->id() == place.second))
        holders.push_back({copy, std::string(cursor->shard_key()), std::string(cursor->id())});
    }
    return cursor->status();
  };
  for (const auto& [copy, schema] : sources_) {
    const CopyIndex* const index = IdIndexOf(schema.get());
    if (index == nullptr) {
      TERRANE_RETURN_IF_ERROR(
          add(copy, view_->Documents(copy, {std::string(place.second), document::PrefixEnd(place.second)}), true));
      continue;
    }
    TERRANE_ASSIGN_OR_RETURN(const document::IndexKey::Entries entries, index->key->EntriesOf(document));
    TERRANE_RETURN_IF_ERROR(
        add(copy, view_->IndexEntries(copy, index->prefix(), RangeOfKey(entries.values.front())), false));
  }
  return holders;
}

absl::Status DuplicateId(std::string_view document) {
  v1::ErrorDetail detail;
  detail.set_reason(v1::ErrorDetail::DUPLICATE_KEY);
  detail.mutable_duplicate()->set_index("_id_");
  detail.mutable_duplicate()->set_key(document::Builder().Append("_id", 1).Finish());
  detail.mutable_duplicate()->set_values(
      document::Builder()
          .Append("_id", document::FindDirect(document, "_id").value_or(document::ValueView()))
          .Finish());
  return rpc::WithDetail(absl::AlreadyExistsError("the shard has a document with this _id under another shard key"),
                         detail);
}

}  // namespace terrane::shard
