#include "shard/state/indexes.h"

#include <algorithm>

#include "common/base/error_kind.h"
#include "common/base/status.h"
#include "common/limits/feature_level.h"
#include "document/collection_kind.h"
#include "document/extended_json.h"
#include "document/key_encoding.h"
#include "migration/ownership/ownership_result.h"
#include "net/rpc/duplicate_values.h"
#include "net/rpc/status.h"

namespace terrane::shard {
namespace v1 = terrane::v1;

namespace {

DocumentPlace PlaceOf(const v1::DocumentPlace& place) {
  return {place.shard_key(), place.id()};
}

// The index must be there.
template <typename Copy>
auto* FindIn(Copy* indexes, uint32_t id) {
  return &*std::ranges::find(indexes->indexes, id, &CopyIndex::id);
}

std::string_view LibrariesOf(const document::IndexKey& key) {
  if (key.kind() == document::IndexKey::Kind::kText) return "Snowball, its stop words or ICU";
  return key.format() >= document::kSearchIndexFormat ? "the geometry code or ICU" : "ICU";
}

absl::StatusOr<CopyIndex> ParseIndex(const v1::CopyIndex& record) {
  const v1::Index& definition = record.definition();
  if (definition.format() < document::kIndexFormat || definition.format() > document::kNewestIndexFormat) {
    return FailedPrecondition("index ", definition.name(), " has format ", definition.format(),
                              ", which only a newer version knows");
  }
  absl::StatusOr<document::IndexKey> key = document::IndexKey::Of(definition);
  if (key.ok()) key->LimitEntries(definition.max_entries_bytes());
  if (key.ok() && definition.ends_with_id()) key->EndWithId();
  if (key.ok() && !record.takes_large()) key->TakeLargeDocuments(false);
  // A failed index has no entries.
  if (key.ok() && (key->Fingerprint() == definition.fingerprint() || definition.state() == v1::Index::FAILED))
    return CopyIndex{record, std::make_shared<const document::IndexKey>(*std::move(key))};
  const std::string why = key.ok() ? StrCat("was made with a version of ", LibrariesOf(*key),
                                            " that gives other entries than that of this process")
                                   : StrCat("cannot be used by this process: ", MessageOf(key.status()));
  return FailedPrecondition(
      "index ", definition.name(), " ", why,
      ". Start Terrane with --old-libraries and a directory that has the libraries which have made the index. When all "
      "processes have the new ones, run terrane upgrade libraries. Or drop the index");
}

// Null: documents are not validated.
absl::StatusOr<std::shared_ptr<const document::Validator>> ValidatorOf(const v1::CollectionOptions& options) {
  if (options.validator().empty() || options.validation_level() == v1::CollectionOptions::OFF) return nullptr;
  TERRANE_ASSIGN_OR_RETURN(const document::Collation collation, document::Collation::FromBson(options.collation()));
  TERRANE_ASSIGN_OR_RETURN(document::Validator parsed, document::Validator::Parse(options.validator(), collation));
  return std::make_shared<const document::Validator>(std::move(parsed));
}

void SetIndexEntry(CopyId copy, const CopyIndex& index, const EntryPlace& place, bool present,
                   storage::ApplyBatch* batch) {
  const auto set = [&](uint32_t prefix, bool exists) {
    exists ? batch->PutIndexEntry(copy, prefix, place.values, place.shard_key, place.id)
           : batch->DeleteIndexEntry(copy, prefix, place.values, place.shard_key, place.id);
  };
  const bool is_sorting = index.Is(v1::CopyIndex::SORTING);
  if (!is_sorting) set(index.prefix(), present);
  if (!index.HasSideRecords()) return;
  set(index.changed_prefix(), is_sorting);
  set(index.present_prefix(), is_sorting && present);
}

}  // namespace

std::string NameOfDocument(const DocumentPlace& place) {
  std::string_view rest = place.second;
  const auto id = document::DecodeKey(&rest);
  return StrCat("document ", id.ok() ? document::ToRelaxedJson(*id) : "?");
}

std::string WhyNotIndexable(const DocumentPlace& place, const absl::Status& status) {
  return StrCat(NameOfDocument(place), ": ", MessageOf(status));
}

std::string WhyNotUnique(const CopyIndex& index, std::string_view values) {
  return rpc::WhyNotUnique(*index.key, values);
}

bool CopyIndex::Covers(const DocumentPlace& place) const {
  if (HasAll()) return true;
  return record.state() == v1::CopyIndex::ADDING && record.has_reached() && place <= PlaceOf(record.reached());
}

void CopyIndex::AddEdits(const DocumentPlace& place, const DocumentVersions& versions,
                         std::vector<IndexEdit>* edits) const {
  using enum IndexEdit::Kind;
  document::IndexKey::Entries before;
  document::IndexKey::Entries after;
  if (versions.old) {
    // If this fails, the document has no entries.
    if (auto entries = key->EntriesOf(*versions.old); entries.ok()) before = *std::move(entries);
  }
  if (versions.now) {
    auto entries = key->EntriesOf(*versions.now);
    if (!entries.ok()) return edits->push_back({kFail, id(), 0, WhyNotIndexable(place, entries.status())});
    after = *std::move(entries);
  }
  for (const std::string& values : before.values) {
    if (!std::ranges::binary_search(after.values, values)) edits->push_back({kRemove, id(), 0, values});
  }
  for (std::string& values : after.values) {
    if (!std::ranges::binary_search(before.values, values)) edits->push_back({kAdd, id(), 0, std::move(values)});
  }
  if (!KnowsArrays(after.array_fields) || !KnowsTypes(after.types))
    edits->push_back({kNote, id(), after.array_fields, "", after.types});
}

std::vector<std::string> CopyIndex::ToleratedValues(std::optional<std::string_view> stored) const {
  if (!stored || !MayHaveDuplicates()) return {};
  return key->EntriesOf(*stored).value_or(document::IndexKey::Entries()).values;
}

void CopyIndex::AddArrays(uint32_t fields) {
  if (KnowsArrays(fields)) return;
  fields |= array_fields();
  record.set_arrays(true);
  record.set_array_fields(fields == kAllIndexFields ? 0 : fields);
}

std::string CopyIndex::Name() const {
  return StrCat(record.definition().unique() ? "unique index " : "index ", record.definition().name());
}

const CopyIndex* IndexesOfCopy::Find(uint32_t id) const {
  const auto found = std::ranges::find(indexes, id, &CopyIndex::id);
  return found == indexes.end() ? nullptr : &*found;
}

absl::StatusOr<const CopyIndex*> IndexesOfCopy::FindByKey(document::ValueView key, bool needs_one) const {
  const CopyIndex* found = nullptr;
  for (const CopyIndex& index : indexes) {
    const v1::Index& definition = index.record.definition();
    if (!document::Equal(key, {document::Type::kDocument, definition.key()}) || definition.hidden() ||
        !index.HasAll() || index.IsVariant() || document::IsTimeIndex(options, definition.name()))
      continue;
    if (found != nullptr)
      return Invalid(ErrorKind::kMissingIndex, "hint: several indexes have this key, such as ",
                     found->record.definition().name(), " and ", definition.name(), "; hint by name");
    found = &index;
    if (!needs_one) break;
  }
  return found;
}

const CopyIndex& IndexesOfCopy::WithIcuOf(const CopyIndex& index, document::Collation asked) const {
  if (asked.is_simple() || index.key->collation() == asked) return index;
  const auto variant = std::ranges::find_if(indexes, [&](const CopyIndex& other) {
    return other.IsVariant() && other.HasAll() && other.key->collation() == asked &&
           other.record.definition().name() == index.record.definition().name();
  });
  return variant == indexes.end() ? index : *variant;
}

bool IndexesOfCopy::Has(v1::CopyIndex::State state) const {
  return std::ranges::any_of(indexes, [state](const CopyIndex& index) { return index.Is(state); });
}

bool IndexesOfCopy::ChecksUnique() const {
  return std::ranges::any_of(indexes, &CopyIndex::ChecksUnique);
}

uint64_t IndexesOfCopy::GlobalSince(v1::GlobalIndex::Stage stage) const {
  uint64_t since = 0;
  for (const CopyIndex& index : indexes) {
    const v1::GlobalIndex& global = index.record.definition().global();
    if (global.stage() >= stage) since = std::max(since, global.since());
  }
  return since;
}

bool IndexesOfCopy::Settled() const {
  return std::ranges::all_of(indexes, [](const CopyIndex& index) {
    return index.record.state() == v1::CopyIndex::COMPLETE || index.record.state() == v1::CopyIndex::FAILED;
  });
}

std::vector<IndexEdit> IndexesOfCopy::EditsFor(const DocumentPlace& place, const DocumentVersions& versions) const {
  std::vector<IndexEdit> edits;
  if (!versions.changed) edits.reserve(indexes.size());
  for (const CopyIndex& index : indexes) {
    if (index.Keeps(versions)) continue;
    if (index.Covers(place) || index.HasSideRecords()) index.AddEdits(place, versions, &edits);
  }
  return edits;
}

void IndexesOfCopy::SetOptions(const v1::CollectionOptions& given) {
  options = given;
  const auto parsed = ValidatorOf(given);
  validator = parsed.value_or(nullptr);
  validator_problem =
      parsed.ok() ? absl::OkStatus()
                  : FailedPrecondition("the leader of the shard cannot use the validator of this collection (",
                                       MessageOf(parsed.status()),
                                       "). Change the validator, or give all replicas the same version and libraries");
}

absl::Status CheckLibraries(const v1::Index& index) {
  v1::CopyIndex record;
  *record.mutable_definition() = index;
  return ParseIndex(record).status();
}

absl::Status CheckLibraries(const v1::SetIndexes& schema) {
  for (const v1::Index& index : schema.indexes()) TERRANE_RETURN_IF_ERROR(CheckLibraries(index));
  return absl::OkStatus();
}

absl::Status CheckCanEnforce(const v1::SetIndexes& schema) {
  TERRANE_RETURN_IF_ERROR(CheckLibraries(schema));
  IndexesOfCopy parsed;
  parsed.SetOptions(schema.options());
  return parsed.validator_problem;
}

v1::CopyIndexes IndexesOfCopy::Save() const {
  v1::CopyIndexes record;
  record.set_collection_id(collection.value());
  record.set_schema_revision(schema_revision);
  record.set_prefixes(prefixes);
  record.set_name_revision(name_revision);
  record.set_name(name);
  if (options.ByteSizeLong() > 0) *record.mutable_options() = options;
  if (write_gate.number() != 0) *record.mutable_write_gate() = write_gate;
  for (const CopyIndex& index : indexes) *record.add_indexes() = index.record;
  return record;
}

std::string IndexesRecord(CopyId copy) {
  std::string name = "indexes/";
  for (int shift = 24; shift >= 0; shift -= 8) name.push_back(static_cast<char>(copy.value() >> shift));
  return name;
}

absl::StatusOr<std::shared_ptr<const IndexesOfCopy>> ParseIndexes(std::string_view record) {
  v1::CopyIndexes stored;
  if (!stored.ParseFromArray(record.data(), static_cast<int>(record.size()))) {
    return DataLoss("a record of indexes is damaged");
  }
  auto indexes = std::make_shared<IndexesOfCopy>();
  indexes->collection = CollectionId(stored.collection_id());
  indexes->schema_revision = stored.schema_revision();
  indexes->write_gate = stored.write_gate();
  indexes->name_revision = stored.name_revision();
  indexes->name = stored.name();
  indexes->prefixes = stored.prefixes();
  indexes->SetOptions(stored.options());
  for (const v1::CopyIndex& one : stored.indexes()) {
    TERRANE_ASSIGN_OR_RETURN(CopyIndex index, ParseIndex(one));
    indexes->indexes.push_back(std::move(index));
  }
  indexes->saved = record;
  return indexes;
}

absl::StatusOr<Indexes> Indexes::Load(const storage::ReadView& view, const Ownership& ownership) {
  Indexes result;
  for (const OwnedChunk* chunk : ownership.All()) {
    if (result.copies_.contains(chunk->copy)) continue;
    TERRANE_ASSIGN_OR_RETURN(const auto record, view.GetState(IndexesRecord(chunk->copy)));
    if (!record) continue;
    TERRANE_ASSIGN_OR_RETURN(result.copies_[chunk->copy], ParseIndexes(*record));
  }
  return result;
}

const IndexesOfCopy* Indexes::Find(CopyId copy) const {
  const auto* const found = copies_.Find(copy);
  return found == nullptr ? nullptr : found->get();
}

const CopyIndex* Indexes::Find(CopyId copy, uint32_t id) const {
  const IndexesOfCopy* const known = Find(copy);
  return known == nullptr ? nullptr : known->Find(id);
}

void Indexes::Clear(CopyId copy, CopyIndex* index, storage::ApplyBatch* batch) {
  batch->DeleteIndex(copy, index->prefix());
  if (index->HasSideRecords()) {
    batch->DeleteIndex(copy, index->changed_prefix());
    batch->DeleteIndex(copy, index->present_prefix());
    files_ended_.insert(copy);
  }
  index->record.clear_reached();
  index->record.clear_added();
  index->record.clear_prefix();
  index->record.clear_build();
  index->record.clear_done();
}

IndexesOfCopy& Indexes::Mutable(CopyId copy) {
  std::shared_ptr<const IndexesOfCopy>& present = copies_[copy];
  auto next = present == nullptr ? std::make_shared<IndexesOfCopy>() : std::make_shared<IndexesOfCopy>(*present);
  IndexesOfCopy& result = *next;
  present = std::move(next);
  changed_.insert(copy);
  ++version_;
  return result;
}

absl::StatusOr<EntryResult> Indexes::ApplySet(const v1::SetIndexes& entry, Position position,
                                              storage::ApplyBatch* batch) {
  const CopyId copy(entry.copy_id());
  const IndexesOfCopy* known = Find(copy);
  if (known != nullptr && known->schema_revision >= entry.schema_revision()) {
    return Done(Outcome::kAlready, position);
  }
  std::vector<CopyIndex> next;
  for (const v1::Index& definition : entry.indexes()) {
    const CopyIndex* const old = Find(copy, definition.id());
    v1::CopyIndex record;
    if (old != nullptr) record = old->record;
    record.set_takes_large(feature_level_ >= kVersion02Level);
    if (old == nullptr && feature_level_ >= kVersion02Level) record.set_types(0);
    *record.mutable_definition() = definition;
    absl::StatusOr<CopyIndex> index = ParseIndex(record);
    TERRANE_RETURN_IF_ERROR(index.status());
    if (definition.state() == v1::Index::FAILED && index->record.state() != v1::CopyIndex::FAILED) {
      Clear(copy, &*index, batch);
      index->record.set_state(v1::CopyIndex::FAILED);
      index->record.set_problem(definition.problem());
    }
    if (index->Is(v1::CopyIndex::CHECKING) && index->LeavesCheckToEntries())
      index->record.set_state(v1::CopyIndex::COMPLETE);
    next.push_back(*std::move(index));
  }
  IndexesOfCopy& indexes = Mutable(copy);
  for (CopyIndex& index : indexes.indexes) {
    if (std::ranges::find(next, index.id(), &CopyIndex::id) == next.end()) Clear(copy, &index, batch);
  }
  indexes.collection = CollectionId(entry.collection_id());
  indexes.schema_revision = entry.schema_revision();
  indexes.write_gate = entry.write_gate();
  indexes.name_revision = entry.name_revision();
  indexes.name = entry.name();
  indexes.SetOptions(entry.options());
  indexes.indexes = std::move(next);
  return Done(Outcome::kApplied, position);
}

void Indexes::Fail(CopyId copy, uint32_t index, std::string why, storage::ApplyBatch* batch) {
  CopyIndex& failed = *FindIn(&Mutable(copy), index);
  Clear(copy, &failed, batch);
  failed.record.set_state(v1::CopyIndex::FAILED);
  failed.record.set_problem(std::move(why));
}

void Indexes::NoteValues(CopyId copy, uint32_t index, uint32_t array_fields, document::ValueTypes types) {
  if (const CopyIndex& known = *Find(copy, index); known.KnowsArrays(array_fields) && known.KnowsTypes(types)) return;
  CopyIndex& noted = *FindIn(&Mutable(copy), index);
  // Below that level an older program may take over the store. It would keep the bits, and not add to them.
  if (array_fields != 0) noted.AddArrays(feature_level_ >= kArrayFieldsLevel ? array_fields : kAllIndexFields);
  noted.AddTypes(types);
}

void Indexes::RaiseFeatureLevel(uint32_t level) {
  const bool reaches_large = std::exchange(feature_level_, level) < kVersion02Level && level >= kVersion02Level;
  if (!reaches_large) return;
  for (const Map before = copies_; const auto& [copy, known] : before) {
    if (known->indexes.empty()) continue;
    for (CopyIndex& index : Mutable(copy).indexes) {
      auto key = std::make_shared<document::IndexKey>(*index.key);
      key->TakeLargeDocuments(true);
      index.key = std::move(key);
      index.record.set_takes_large(true);
    }
  }
}

EntryResult Indexes::ApplyEndCheck(const v1::EndIndexCheck& entry, Position position, storage::ApplyBatch* batch) {
  const CopyId copy(entry.copy_id());
  const IndexesOfCopy* known = Find(copy);
  if (known == nullptr) return Refuse(Outcome::kNoSuchChunk, StrCat("copy ", copy.value(), " has no indexes here"));
  const auto index = std::ranges::find(known->indexes, entry.index(), &CopyIndex::id);
  if (index == known->indexes.end() || index->record.state() != v1::CopyIndex::CHECKING) {
    return Done(Outcome::kAlready, position);
  }
  if (entry.problem().empty()) {
    FindIn(&Mutable(copy), entry.index())->record.set_state(v1::CopyIndex::COMPLETE);
  } else {
    Fail(copy, entry.index(), entry.problem(), batch);
  }
  return Done(Outcome::kApplied, position);
}

std::vector<uint32_t> Indexes::Begin(const v1::IndexRange& entry) const {
  std::vector<uint32_t> result;
  const IndexesOfCopy* known = Find(CopyId(entry.copy_id()));
  if (known == nullptr) return result;
  for (const CopyIndex& index : known->indexes) {
    if (index.record.state() != v1::CopyIndex::ADDING) continue;
    if (std::ranges::find(entry.indexes(), index.id()) == entry.indexes().end()) continue;
    if (index.record.has_reached() == entry.has_from() && PlaceOf(index.record.reached()) == PlaceOf(entry.from())) {
      result.push_back(index.id());
    }
  }
  return result;
}

void Indexes::Finish(const v1::IndexRange& entry, const std::vector<uint32_t>& indexes, int64_t documents) {
  IndexesOfCopy& copy = Mutable(CopyId(entry.copy_id()));
  for (const uint32_t id : indexes) {
    CopyIndex& index = *FindIn(&copy, id);
    if (index.record.state() != v1::CopyIndex::ADDING) continue;  // it has failed
    index.record.set_added(index.record.added() + documents);
    if (entry.has_to()) {
      *index.record.mutable_reached() = entry.to();
    } else {
      index.record.clear_reached();
      index.record.set_state(index.StateAfterBuild());
    }
  }
}

void Indexes::Add(CopyId copy, uint32_t index, const DocumentPlace& place, std::string_view document,
                  storage::ApplyBatch* batch) {
  const CopyIndex& known = *Find(copy, index);
  if (known.Is(v1::CopyIndex::FAILED)) return;
  std::vector<IndexEdit> edits;
  known.AddEdits(place, {std::nullopt, document}, &edits);
  Edit(copy, place, edits, batch);
}

void Indexes::Repair(CopyId copy, uint32_t index, const EntryPlace& place, std::optional<std::string_view> document,
                     storage::ApplyBatch* batch) {
  const CopyIndex* const known = Find(copy, index);
  if (known == nullptr || !known->HasAll()) return;
  document::IndexKey::Entries entries;
  if (document) entries = known->key->EntriesOf(*document).value_or(entries);
  SetIndexEntry(copy, *known, place, std::ranges::binary_search(entries.values, place.values), batch);
  NoteValues(copy, index, entries.array_fields, entries.types);
}

void Indexes::Edit(CopyId copy, const DocumentPlace& place, std::span<const IndexEdit> edits,
                   storage::ApplyBatch* batch) {
  const IndexesOfCopy* indexes = edits.empty() ? nullptr : Find(copy);
  for (const IndexEdit& edit : edits) {
    const CopyIndex& index = *indexes->Find(edit.index);
    if (index.Is(v1::CopyIndex::FAILED)) continue;
    if (edit.kind == IndexEdit::Kind::kAdd || edit.kind == IndexEdit::Kind::kRemove) {
      SetIndexEntry(copy, index, {edit.text, place.first, place.second}, edit.kind == IndexEdit::Kind::kAdd, batch);
      continue;
    }
    if (edit.kind == IndexEdit::Kind::kFail) {
      Fail(copy, edit.index, edit.text, batch);
    } else {
      NoteValues(copy, edit.index, edit.array_fields, edit.types);
    }
    indexes = Find(copy);  // a change makes a new version
  }
}

void Indexes::StartAgain(CopyId copy, storage::ApplyBatch* batch) {
  const IndexesOfCopy* known = Find(copy);
  if (known == nullptr) return;
  const auto untouched = [](const CopyIndex& index) {
    return index.record.state() == v1::CopyIndex::ADDING && !index.record.has_reached();
  };
  if (std::ranges::all_of(known->indexes, untouched)) return;
  for (CopyIndex& index : Mutable(copy).indexes) {
    if (untouched(index)) continue;
    Clear(copy, &index, batch);
    index.record.set_state(v1::CopyIndex::ADDING);
    index.record.clear_problem();
  }
}

bool Indexes::Save(const Ownership& ownership, storage::ApplyBatch* batch) {
  for (const v1::DropCopy& dropped : ownership.dropping()) {
    const CopyId copy(dropped.copy_id());
    if (!copies_.contains(copy) || ownership.copies().contains(copy)) continue;
    // The data of the copy is removed together with the entries.
    changed_.insert(copy);
    files_ended_.insert(copy);
    copies_.Erase(copy);
  }
  if (changed_.empty()) return false;
  for (const CopyId copy : changed_) {
    if (Find(copy) == nullptr) {
      batch->DeleteState(IndexesRecord(copy));
      continue;
    }
    auto indexes = std::make_shared<IndexesOfCopy>(*copies_[copy]);
    indexes->saved = indexes->Save().SerializeAsString();
    batch->PutState(IndexesRecord(copy), indexes->saved);
    copies_[copy] = std::move(indexes);
  }
  changed_.clear();
  return true;
}

absl::Status CheckIndexable(const IndexesOfCopy* indexes, std::string_view document,
                            std::optional<std::string_view> old) {
  if (indexes == nullptr || indexes->indexes.empty()) return absl::OkStatus();
  if (indexes->options.has_time_series()) {
    const std::string& field = indexes->options.time_series().time_field();
    // Applications search for MongoDB's words.
    if (document::FindDirect(document, field).value_or(document::ValueView()).type() != document::Type::kDate)
      return rpc::WithReason(
          InvalidArgument("'", field, "' must be present and contain a valid BSON UTC datetime value"),
          v1::ErrorDetail::BAD_DOCUMENT);
  }
  const DocumentVersions versions(old, document);
  for (const CopyIndex& index : indexes->indexes) {
    if (index.record.state() == v1::CopyIndex::FAILED || index.Keeps(versions)) continue;
    const auto entries = index.key->EntriesOf(document);
    if (!entries.ok()) {
      return rpc::WithReason(Annotate(entries.status(), index.Name()), v1::ErrorDetail::NOT_INDEXABLE);
    }
  }
  return absl::OkStatus();
}

absl::Status DuplicateValues(const CopyIndex& index, std::string_view values) {
  return rpc::DuplicateValues(index.record.definition(), *index.key, values);
}

}  // namespace terrane::shard
