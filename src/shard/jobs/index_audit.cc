#include "shard/jobs/index_audit.h"

#include <algorithm>
#include <vector>

#include "common/base/status.h"
#include "document/utf8.h"
#include "shard/read/copy_schema.h"
#include "storage/digest.h"

namespace terrane::shard {
namespace v1 = terrane::v1;
namespace {

// The entries that documents need are added to sums, and the stored ones are subtracted. Only entries whose sum does not end
// at 0 are looked up.
class IndexAudit {
 public:
  using Worked = std::function<absl::Status(size_t)>;

  IndexAudit(const storage::ReadView* view, const Ownership* ownership, CopyId copy, KeyRange range,
             const IndexesOfCopy& indexes, const Worked* worked)
      : view_(*view), ownership_(*ownership), copy_(copy), range_(std::move(range)), worked_(*worked) {
    for (const CopyIndex& index : indexes.indexes) {
      if (index.HasAll()) indexes_.push_back(index);
    }
  }

  absl::StatusOr<v1::AuditIndexesResponse> Run() {
    if (indexes_.empty()) return found_;
    TERRANE_RETURN_IF_ERROR(VisitAll());
    locates_ = std::ranges::any_of(sums_, [](uint64_t sum) { return sum != 0; });
    if (locates_) TERRANE_RETURN_IF_ERROR(VisitAll());
    return std::move(found_);
  }

 private:
  static constexpr size_t kSums = 4096;
  static constexpr size_t kStepBytes = size_t{256} << 10;
  static constexpr size_t kMostFoundBytes = size_t{2} << 20;
  static constexpr int kMostPlaces = 10;
  static constexpr size_t kLongestPlace = 400;

  bool Counts(std::string_view shard_key) const {
    const OwnedChunk* const chunk = range_.Contains(shard_key) ? ownership_.At(copy_, shard_key) : nullptr;
    return chunk != nullptr && chunk->state != ChunkState::kImporting;
  }

  absl::Status Spend(size_t bytes) {
    unpaced_ += bytes;
    return unpaced_ < kStepBytes ? absl::OkStatus() : worked_(std::exchange(unpaced_, 0));
  }

  absl::Status VisitAll() {
    const auto document = view_.Documents(copy_, range_, /*for_scan=*/true);
    for (; document->Valid() && !found_.more(); document->Next()) {
      TERRANE_RETURN_IF_ERROR(Spend(document->document().size()));
      if (!Counts(document->shard_key())) continue;
      for (CopyIndex& index : indexes_) TERRANE_RETURN_IF_ERROR(VisitDocument(*document, &index));
    }
    TERRANE_RETURN_IF_ERROR(document->status());
    for (const CopyIndex& index : indexes_) {
      const auto entry = view_.IndexEntries(copy_, index.prefix(), KeyRange());
      for (; entry->Valid() && !found_.more(); entry->Next()) {
        TERRANE_RETURN_IF_ERROR(Spend(entry->values().size() + entry->shard_key().size() + entry->id().size()));
        if (Counts(entry->shard_key())) TERRANE_RETURN_IF_ERROR(Visit(index, EntryAt(*entry), /*is_stored=*/true));
      }
      TERRANE_RETURN_IF_ERROR(entry->status());
    }
    return absl::OkStatus();
  }

  absl::Status VisitDocument(const storage::DocumentCursor& document, CopyIndex* index) {
    const auto entries = index->key->EntriesOf(document.document());
    if (!entries.ok()) {
      if (!locates_)
        Tell(StrCat(index->Name(), ": ", WhyNotIndexable({document.shard_key(), document.id()}, entries.status())));
      return absl::OkStatus();
    }
    for (const std::string& values : entries->values) {
      const EntryPlace place{values, document.shard_key(), document.id()};
      if (!index->KnowsArrays(entries->array_fields) || !index->KnowsTypes(entries->types)) {
        Note(*index, place, v1::WrongIndexEntry::ARRAY_NOT_NOTED);
        index->AddArrays(entries->array_fields);
        index->AddTypes(entries->types);
      }
      TERRANE_RETURN_IF_ERROR(Visit(*index, place, /*is_stored=*/false));
    }
    return absl::OkStatus();
  }

  absl::Status Visit(const CopyIndex& index, const EntryPlace& place, bool is_stored) {
    const storage::Sum128 hash = storage::HashDocument(place.shard_key, place.id, place.values);
    uint64_t& sum = sums_[hash.high % kSums];
    const uint64_t summand = hash.low * (2 * uint64_t{index.id()} + 1);
    if (!locates_) sum += is_stored ? -summand : summand;
    if (!locates_ || sum == 0 || found_.more()) return absl::OkStatus();
    TERRANE_ASSIGN_OR_RETURN(const bool is_right, is_stored ? IsNeeded(index, place) : IsStored(index, place));
    if (!is_right) Note(index, place, is_stored ? v1::WrongIndexEntry::SURPLUS : v1::WrongIndexEntry::MISSING);
    return absl::OkStatus();
  }

  absl::StatusOr<bool> IsNeeded(const CopyIndex& index, const EntryPlace& place) const {
    TERRANE_ASSIGN_OR_RETURN(const auto document, view_.GetDocument(copy_, place.shard_key, place.id));
    if (!document) return false;
    const auto entries = index.key->EntriesOf(*document);
    return entries.ok() && std::ranges::binary_search(entries->values, place.values);
  }

  absl::StatusOr<bool> IsStored(const CopyIndex& index, const EntryPlace& place) const {
    const auto entry = view_.IndexEntries(
        copy_, index.prefix(), {.min = StrCat(place.values, place.shard_key, place.id), .max = std::nullopt});
    TERRANE_RETURN_IF_ERROR(entry->status());
    return entry->Valid() && EntryAt(*entry) == place;
  }

  void Note(const CopyIndex& index, const EntryPlace& place, v1::WrongIndexEntry::Kind kind) {
    v1::WrongIndexEntry& wrong = *found_.add_wrong();
    wrong.set_index(index.id());
    wrong.set_kind(kind);
    *wrong.mutable_place() = SavePlace(place);
    found_bytes_ += wrong.ByteSizeLong();
    found_.set_more(found_bytes_ >= kMostFoundBytes);
    if (found_.places_size() == kMostPlaces) return;
    const char* const how = kind == v1::WrongIndexEntry::MISSING   ? " lacks an entry of "
                            : kind == v1::WrongIndexEntry::SURPLUS ? " has a wrong entry for "
                                                                   : " does not know of the array or type in ";
    Tell(StrCat("the ", index.Name(), how, NameOfDocument({place.shard_key, place.id}), ": ",
                index.key->Describe(place.values)));
  }

  void Tell(std::string_view place) {
    if (found_.places_size() < kMostPlaces) found_.add_places(std::string(document::Utf8Prefix(place, kLongestPlace)));
  }

  const storage::ReadView& view_;
  const Ownership& ownership_;
  const CopyId copy_;
  const KeyRange range_;
  const Worked& worked_;
  std::vector<CopyIndex> indexes_;
  std::vector<uint64_t> sums_ = std::vector<uint64_t>(kSums);
  bool locates_ = false;
  size_t unpaced_ = 0;
  v1::AuditIndexesResponse found_;
  size_t found_bytes_ = 0;
};

}  // namespace

absl::StatusOr<v1::AuditIndexesResponse> FindWrongEntries(const Core& core, const storage::ReadView& view, CopyId copy,
                                                          const KeyRange& range,
                                                          const std::function<absl::Status(size_t)>& worked) {
  TERRANE_ASSIGN_OR_RETURN(const auto indexes, IndexesIn(core, view, copy));
  if (indexes == nullptr) return v1::AuditIndexesResponse();
  // It is newer than the view, so it has no chunk whose removal has begun there.
  const std::shared_ptr<const Ownership> ownership = core.applier->View();
  return IndexAudit(&view, ownership.get(), copy, range, *indexes, &worked).Run();
}

absl::StatusOr<std::string> CompareIndexes(const Core& core, const CallState& call, const storage::ReadView& view,
                                           CopyId copy, const KeyRange& range) {
  TERRANE_ASSIGN_OR_RETURN(const v1::AuditIndexesResponse found,
                           FindWrongEntries(core, view, copy, range, [&](size_t) { return call.Check(*core.clock); }));
  return found.places().empty() ? std::string() : found.places(0);
}

}  // namespace terrane::shard
