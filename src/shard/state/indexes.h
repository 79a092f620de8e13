// The indexes of the copies on this shard: their definitions, and how far they are built. Pure.
//
// Only entries of the log change them, so every replica has the same at the same position. An index passes through these
// states (CopyIndex::State):
//
//   SetIndexes --> ADDING --IndexRange..--> COMPLETE
//                    |         +-- unique --> CHECKING -- EndIndexCheck --> COMPLETE
//                    +-- a document cannot be indexed, or two have the same values --> FAILED
//
// - While entries are added, a write maintains only the entries of documents up to `reached`. IndexRange adds those of
//   the next documents, as each replica has them at its position. So each entry is added once, and no write can be missed.
// - From CHECKING on, a write that would give two documents equal values in a unique index is refused when it is applied,
//   on all replicas alike. So only documents from before can have equal values; the leader searches for them.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "common/ids.h"
#include "document/index/index_key.h"
#include "ownership/ownership.h"
#include "storage/apply_batch.h"
#include "storage/read_view.h"
#include "terrane/v1/shard_log.pb.h"

namespace terrane::shard {

// A place among the documents of a copy: encoded shard key, encoded id.
using DocumentPlace = std::pair<std::string_view, std::string_view>;

struct CopyIndex {
  terrane::v1::CopyIndex record;
  std::shared_ptr<const document::IndexKey> key;

  uint32_t id() const { return record.definition().id(); }
  // Whether the index has entries of all documents.
  bool HasAll() const {
    return record.state() == terrane::v1::CopyIndex::CHECKING || record.state() == terrane::v1::CopyIndex::COMPLETE;
  }
  bool ChecksUnique() const { return record.definition().unique() && HasAll(); }
  // Whether the index has the entries of the document at this place.
  bool Covers(const DocumentPlace& place) const;
  // "unique index email_1", for messages.
  std::string Name() const;
};

struct IndexesOfCopy {
  CollectionId collection;
  uint64_t schema_revision = 0;
  std::vector<CopyIndex> indexes;
  terrane::v1::WriteGate write_gate;  // see write_gate.h
  std::string saved;                  // its record in the store, as long as it has not changed

  bool ChecksUnique() const;
  // Whether nothing is left to be built or checked.
  bool Settled() const;
  terrane::v1::CopyIndexes Save() const;
};

// The name of the record of a copy in the column family `state`, a v1::CopyIndexes.
std::string IndexesRecord(CopyId copy);
// kDataLoss: the record is damaged.
absl::StatusOr<std::shared_ptr<const IndexesOfCopy>> ParseIndexes(std::string_view record);

// For the apply thread. The parts that View() returns are immutable.
class Indexes {
 public:
  using Map = std::map<CopyId, std::shared_ptr<const IndexesOfCopy>>;

  static absl::StatusOr<Indexes> Load(const storage::ReadView& view, const Ownership& ownership);

  const Map& View() const { return copies_; }
  // Null: the copy has no indexes.
  const IndexesOfCopy* Find(CopyId copy) const;

  EntryResult ApplySet(const terrane::v1::SetIndexes& entry, Position position, storage::ApplyBatch* batch);
  EntryResult ApplyEndCheck(const terrane::v1::EndIndexCheck& entry, Position position, storage::ApplyBatch* batch);
  // The indexes to which the entry adds; none: it is late.
  std::vector<uint32_t> Begin(const terrane::v1::IndexRange& entry) const;
  // The entries of all documents of the range were added.
  void Finish(const terrane::v1::IndexRange& entry, const std::vector<uint32_t>& indexes, int64_t documents);

  // Adds the entries of a document to an index. If that is not possible, the index fails.
  void Add(CopyId copy, uint32_t index, const DocumentPlace& place, std::string_view document,
           storage::ApplyBatch* batch);
  // Updates the entries after a document has changed. nullopt: there was or is none.
  void Replace(CopyId copy, const DocumentPlace& place, std::optional<std::string_view> old,
               std::optional<std::string_view> now, storage::ApplyBatch* batch);
  // The copy has got documents without entries, so its indexes are built again.
  void StartAgain(CopyId copy, storage::ApplyBatch* batch);

  // Adds the changes since the last call to the batch, and forgets copies that are gone. Returns whether there were any.
  bool Save(const Ownership& ownership, storage::ApplyBatch* batch);

 private:
  // A new version of the copy's indexes, for changes.
  IndexesOfCopy& Mutable(CopyId copy);
  void Fail(CopyId copy, uint32_t index, std::string why, storage::ApplyBatch* batch);
  // Replaces the entries of one document in one index.
  void Exchange(CopyId copy, const CopyIndex& index, const DocumentPlace& place, std::optional<std::string_view> old,
                std::optional<std::string_view> now, storage::ApplyBatch* batch);

  Map copies_;
  std::set<CopyId> changed_;
};

// OK if the document can get entries in all indexes of the copy. INVALID_ARGUMENT with NOT_INDEXABLE. `indexes` may be null.
absl::Status CheckIndexable(const IndexesOfCopy* indexes, std::string_view document);

// Why two documents cannot both have these values in a unique index. ALREADY_EXISTS with DUPLICATE_KEY.
absl::Status DuplicateValues(const CopyIndex& index, std::string_view values);

}  // namespace terrane::shard
