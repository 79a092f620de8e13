// The indexes of the copies on this shard: their definitions, and how far they are built. Pure.
//
// Only entries of the log change them, so every replica has the same at the same position. An index passes through these
// states (CopyIndex::State):
//
//   SetIndexes --> ADDING --BeginIndexBuild--> SORTING --> FOLDING --> CHECKING (if unique) --> COMPLETE
//                    '-------------------- IndexRange.. -----------------^
//   a document cannot be indexed, two have the same values, or the disk is full --> FAILED
//
// - While it is SORTING, the index gets its entries from files (jobs/index_sort.h), under a key prefix that the copy has
//   never used. So a file does no harm if it is durable before its log entry, or is added twice. A write leaves these keys
//   alone. For each entry that it adds or removes, it leaves a side record with the last state: present or absent.
// - While it is FOLDING, a write changes the index itself and deletes the entry's side record. Steps apply the others.
// - A tiny copy needs no files, and replicas below feature level 12 cannot take any. There IndexRange adds the entries of
//   the next documents, as each replica has them. A write maintains only the entries of documents up to `reached`.
// - From CHECKING on, a write that would give two documents equal values in a unique index is refused when it is applied,
//   on all replicas alike. So only documents from before can have equal values; the leader searches for them.
// - An index with `prepare_unique` refuses the same writes, but it may have equal values from before, so it skips CHECKING.
//   It stays COMPLETE when it becomes unique, because the search has run by then (jobs/duplicate_searches.h).
#pragma once

#include <compare>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "common/base/ids.h"
#include "common/base/shared_table.h"
#include "document/index/index_key.h"
#include "document/validator.h"
#include "migration/ownership/ownership.h"
#include "storage/apply_batch.h"
#include "storage/read_view.h"
#include "terrane/v1/shard_log.pb.h"

namespace terrane::shard {

// A place among the documents of a copy: encoded shard key, encoded id.
using DocumentPlace = std::pair<std::string_view, std::string_view>;

// A place among the entries of an index. The empty one is before all.
struct EntryPlace {
  std::string_view values;
  std::string_view shard_key;
  std::string_view id;
  std::strong_ordering operator<=>(const EntryPlace&) const = default;  // NOLINT(modernize-use-nullptr)
};
inline EntryPlace EntryAt(const terrane::v1::IndexPlace& place) {
  return {place.values(), place.shard_key(), place.id()};
}
inline EntryPlace EntryAt(const storage::IndexCursor& cursor) {
  return {cursor.values(), cursor.shard_key(), cursor.id()};
}
terrane::v1::IndexPlace SavePlace(const EntryPlace& place);

inline constexpr uint32_t kAllIndexFields = UINT32_MAX;
// Of a v1::CopyIndex or v1::IndexBuildStep. Older programs do not say which fields have arrays.
template <typename Message>
uint32_t ArrayFieldsOf(const Message& message) {
  if (!message.arrays()) return 0;
  return message.array_fields() != 0 ? message.array_fields() : kAllIndexFields;
}

// A document before and after a write. nullopt: there was or is none.
struct DocumentVersions {
  DocumentVersions(std::optional<std::string_view> before, std::optional<std::string_view> after)
      : old(before), now(after) {
    if (old && now) changed.emplace(*old, *now);
  }

  std::optional<std::string_view> old;
  std::optional<std::string_view> now;
  std::optional<document::ChangedFields> changed;
};

// One thing that a write to a document does to an index.
struct IndexEdit {
  enum class Kind : uint8_t { kRemove, kAdd, kNote, kFail };
  Kind kind = Kind::kAdd;
  uint32_t index = 0;
  uint32_t array_fields = 0;
  std::string text;  // the values of the entry, or why the index fails
  document::ValueTypes types = 0;
};

struct CopyIndex {
  terrane::v1::CopyIndex record;
  std::shared_ptr<const document::IndexKey> key;

  uint32_t id() const { return record.definition().id(); }
  // What the store knows the index by.
  uint32_t prefix() const { return record.prefix() != 0 ? record.prefix() : id(); }
  // A side record is a key under the first prefix, and one under the second if its entry is present.
  uint32_t changed_prefix() const { return record.prefix() + 1; }
  uint32_t present_prefix() const { return record.prefix() + 2; }
  bool Is(terrane::v1::CopyIndex::State state) const { return record.state() == state; }
  bool HasSideRecords() const { return Is(terrane::v1::CopyIndex::SORTING) || Is(terrane::v1::CopyIndex::FOLDING); }
  // Whether the index has entries of all documents.
  bool HasAll() const {
    return record.state() == terrane::v1::CopyIndex::CHECKING || record.state() == terrane::v1::CopyIndex::COMPLETE;
  }
  // Its global entries find the duplicates. A copy may keep old documents of a chunk that has left, so it cannot.
  bool LeavesCheckToEntries() const { return record.definition().global().alone(); }
  bool ChecksUnique() const {
    return (record.definition().unique() || MayHaveDuplicates()) && HasAll() && !LeavesCheckToEntries();
  }
  // The state that follows when it has the entries of all documents.
  terrane::v1::CopyIndex::State StateAfterBuild() const {
    return record.definition().unique() && !LeavesCheckToEntries() ? terrane::v1::CopyIndex::CHECKING
                                                                   : terrane::v1::CopyIndex::COMPLETE;
  }
  // Then only the values that a write adds to a document are checked.
  bool MayHaveDuplicates() const { return record.definition().prepare_unique(); }
  // The sorted values of a stored document that a new version of it may share with other documents.
  std::vector<std::string> ToleratedValues(std::optional<std::string_view> stored) const;
  // Bit i is set if field i may be or lie in an array in some document. Bits beyond the last field mean nothing.
  uint32_t array_fields() const { return ArrayFieldsOf(record); }
  bool KnowsArrays(uint32_t fields) const { return (fields & ~array_fields()) == 0; }
  void AddArrays(uint32_t fields);
  document::ValueTypes types() const { return record.has_types() ? record.types() : document::kAnyValueTypes; }
  bool KnowsTypes(document::ValueTypes some) const { return (some & ~types()) == 0; }
  void AddTypes(document::ValueTypes some) {
    if (!KnowsTypes(some)) record.set_types(record.types() | some);
  }
  // Whether the index has the right entries for the new version already, because it has those of the old one.
  bool Keeps(const DocumentVersions& versions) const {
    return versions.changed && Is(terrane::v1::CopyIndex::COMPLETE) && key->SeesNoChange(*versions.changed);
  }
  // Adds what replaces the entries of a document.
  void AddEdits(const DocumentPlace& place, const DocumentVersions& versions, std::vector<IndexEdit>* edits) const;
  // Whether the index has the entries of the document at this place.
  bool Covers(const DocumentPlace& place) const;
  bool IsVariant() const { return record.definition().variant() != terrane::v1::Index::NO_VARIANT; }
  // "unique index email_1", for messages.
  std::string Name() const;
};

struct IndexesOfCopy {
  CollectionId collection;
  uint64_t schema_revision = 0;
  std::vector<CopyIndex> indexes;
  terrane::v1::WriteGate write_gate;  // see write_gate.h
  uint64_t name_revision = 0;         // see name_fence.h
  std::string name;                   // as in v1::SetIndexes; only for a rebuild of the metadata
  std::string saved;                  // its record in the store, as long as it has not changed
  uint32_t prefixes = 0;              // that its builds have taken
  terrane::v1::CollectionOptions options;
  std::shared_ptr<const document::Validator> validator;  // null: documents are not validated
  // Why this process cannot parse the validator. Only leaders validate, so applying entries does not depend on it.
  absl::Status validator_problem;

  // Null: there is none with this id.
  const CopyIndex* Find(uint32_t id) const;
  // For a hint. Null: no visible index has this key. kInvalidArgument if `needs_one` is set and several have it.
  absl::StatusOr<const CopyIndex*> FindByKey(document::ValueView key, bool needs_one) const;
  // The index itself, or its complete variant if only that has the ICU of the search.
  const CopyIndex& WithIcuOf(const CopyIndex& index, document::Collation asked) const;
  bool Has(terrane::v1::CopyIndex::State state) const;
  bool ChecksUnique() const;
  // The schema revision of the newest global index that has reached this stage; 0: there is none.
  uint64_t GlobalSince(terrane::v1::GlobalIndex::Stage stage) const;
  // Whether nothing is left to be built or checked.
  bool Settled() const;
  // What a write to a document does to all indexes.
  std::vector<IndexEdit> EditsFor(const DocumentPlace& place, const DocumentVersions& versions) const;
  void SetOptions(const terrane::v1::CollectionOptions& given);
  terrane::v1::CopyIndexes Save() const;
};

// kFailedPrecondition: this process lacks a library for the index, or would compute other entries than the process that has
// defined it.
absl::Status CheckLibraries(const terrane::v1::Index& index);
// The same for all indexes. A replica for which this fails must not apply the schema.
absl::Status CheckLibraries(const terrane::v1::SetIndexes& schema);
// For a leader, before it proposes the schema. Also checks the validator.
absl::Status CheckCanEnforce(const terrane::v1::SetIndexes& schema);

// The name of the record of a copy in the column family `state`, a v1::CopyIndexes.
std::string IndexesRecord(CopyId copy);
// kDataLoss: the record is damaged.
absl::StatusOr<std::shared_ptr<const IndexesOfCopy>> ParseIndexes(std::string_view record);
// For ReadView::IndexEntries: the side records of a FOLD step. Wider bounds would wade through deleted keys.
KeyRange RangeOfFold(const terrane::v1::IndexBuildStep& step);
// Whether no entry after the view can add a file of this build.
absl::StatusOr<bool> NeedsNoMoreFiles(const storage::ReadView& view, CopyId copy, Position build);

// For the apply thread. The parts that View() returns are immutable.
class Indexes {
 public:
  using Map = SharedTable<CopyId, std::shared_ptr<const IndexesOfCopy>>;

  static absl::StatusOr<Indexes> Load(const storage::ReadView& view, const Ownership& ownership);

  // That of the log, as of the entry that is applied next.
  void SetFeatureLevel(uint32_t level) { feature_level_ = level; }
  // For the entry that raises it. Existing indexes get what the level allows.
  void RaiseFeatureLevel(uint32_t level);

  const Map& View() const { return copies_; }
  // Grows with each change of a definition or state.
  uint64_t version() const { return version_; }
  // Null: the copy has no indexes.
  const IndexesOfCopy* Find(CopyId copy) const;
  const CopyIndex* Find(CopyId copy, uint32_t id) const;

  // An error is one of this process, so it must stop applying entries.
  absl::StatusOr<EntryResult> ApplySet(const terrane::v1::SetIndexes& entry, Position position,
                                       storage::ApplyBatch* batch);
  EntryResult ApplyEndCheck(const terrane::v1::EndIndexCheck& entry, Position position, storage::ApplyBatch* batch);
  // The indexes to which the entry adds; none: it is late.
  std::vector<uint32_t> Begin(const terrane::v1::IndexRange& entry) const;
  // The entries of all documents of the range were added.
  void Finish(const terrane::v1::IndexRange& entry, const std::vector<uint32_t>& indexes, int64_t documents);

  // indexes_sorted.cc
  EntryResult ApplyBegin(const terrane::v1::BeginIndexBuild& entry, Position position, storage::ApplyBatch* batch);
  // False: the step is late.
  bool IsDue(const terrane::v1::IndexBuildStep& step) const;
  // The caller adds the files. REQUIRES: the step is due, and the view has all entries before it.
  absl::Status ApplyStep(const terrane::v1::IndexBuildStep& step, const storage::ReadView& view,
                         storage::ApplyBatch* batch);
  // The copies of which an index has stopped SORTING since the last call. Their files must be in the store before the batch
  // is, or a late file would bring deleted entries back.
  std::set<CopyId> TakeEndedFiles() { return std::exchange(files_ended_, {}); }

  // Makes one entry agree with its document. nullopt: there is none.
  void Repair(CopyId copy, uint32_t index, const EntryPlace& place, std::optional<std::string_view> document,
              storage::ApplyBatch* batch);
  // Adds the entries of a document to an index. If that is not possible, the index fails.
  void Add(CopyId copy, uint32_t index, const DocumentPlace& place, std::string_view document,
           storage::ApplyBatch* batch);
  // Carries out the edits for one document. It leaves out an index that has failed since they were computed.
  void Edit(CopyId copy, const DocumentPlace& place, std::span<const IndexEdit> edits, storage::ApplyBatch* batch);
  // The copy has got documents without entries, so its indexes are built again.
  void StartAgain(CopyId copy, storage::ApplyBatch* batch);

  // Adds the changes since the last call to the batch, and forgets copies that are gone. Returns whether there were any.
  bool Save(const Ownership& ownership, storage::ApplyBatch* batch);

 private:
  // A new version of the copy's indexes, for changes.
  IndexesOfCopy& Mutable(CopyId copy);
  void Fail(CopyId copy, uint32_t index, std::string why, storage::ApplyBatch* batch);
  // For the planner.
  void NoteValues(CopyId copy, uint32_t index, uint32_t array_fields, document::ValueTypes types);
  // Removes entries, side records and progress.
  void Clear(CopyId copy, CopyIndex* index, storage::ApplyBatch* batch);

  uint32_t feature_level_ = 0;
  uint64_t version_ = 0;
  Map copies_;
  std::set<CopyId> changed_;
  std::set<CopyId> files_ended_;
};

// "document 17", for messages.
std::string NameOfDocument(const DocumentPlace& place);
// The two reasons for which documents fail a build.
std::string WhyNotIndexable(const DocumentPlace& place, const absl::Status& status);
std::string WhyNotUnique(const CopyIndex& index, std::string_view values);

// OK if the document can get entries in all indexes of the copy. INVALID_ARGUMENT with NOT_INDEXABLE, or with BAD_DOCUMENT
// for a measurement without its time. `indexes` may be null.
absl::Status CheckIndexable(const IndexesOfCopy* indexes, std::string_view document,
                            std::optional<std::string_view> old = std::nullopt);

// Why two documents cannot both have these values in a unique index. ALREADY_EXISTS with DUPLICATE_KEY.
absl::Status DuplicateValues(const CopyIndex& index, std::string_view values);

}  // namespace terrane::shard
