#include "shard/history/disk_history.h"

#include <algorithm>

#include "common/base/status.h"
#include "document/bytes.h"
#include "migration/ownership/convert.h"
#include "net/rpc/transaction_errors.h"
#include "shard/history/not_yet_at_hand.h"

namespace terrane::shard {
namespace v1 = terrane::v1;
namespace {

using document::AppendBig;
using document::LoadBig;

constexpr size_t kLengthBytes = sizeof(uint32_t);
constexpr size_t kTimeBytes = sizeof(uint64_t);
constexpr size_t kVersionHeadBytes = 1 + sizeof(uint32_t);
// What it costs to reach a record, in bytes that could be read instead.
constexpr size_t kWorkOfARecord = 256;
constexpr size_t kWorkOfAListingStep = size_t{1} << 20;
constexpr int kListingStepsOfARequest = 64;
constexpr std::string_view kKeyOfDescription = "s";

std::string VersionsOf(CollectionId collection) {
  std::string key = "v";
  AppendBig(collection.value(), &key);
  return key;
}

std::string VersionKey(CollectionId collection, const DocumentPlace& place, uint64_t time) {
  std::string key = VersionsOf(collection).append(place.first).append(place.second);
  AppendBig(time, &key);
  return key;
}

// The cursor stands at a version of the collection. The place refers to its key.
DocumentPlace PlaceAt(const storage::ScratchCursor& cursor) {
  const std::string_view both =
      cursor.key().substr(kVersionHeadBytes, cursor.key().size() - kVersionHeadBytes - kTimeBytes);
  const size_t key_bytes = LoadBig<uint32_t>(cursor.value());
  return {both.substr(0, key_bytes), both.substr(key_bytes)};
}

uint64_t TimeAt(const storage::ScratchCursor& cursor) {
  return LoadBig<uint64_t>(cursor.key().substr(cursor.key().size() - kTimeBytes));
}

OldVersion VersionAt(CollectionId collection, const storage::ScratchCursor& cursor) {
  const DocumentPlace place = PlaceAt(cursor);
  return {collection, std::string(place.first), std::string(place.second), TimeAt(cursor),
          std::string(cursor.value().substr(kLengthBytes))};
}

absl::StatusOr<SharedVersion> SeekFirstAfter(CollectionId collection, const DocumentPlace& place, uint64_t time,
                                             storage::ScratchCursor* cursor) {
  cursor->Seek(VersionKey(collection, place, time + 1));
  TERRANE_RETURN_IF_ERROR(cursor->status());
  if (!cursor->Valid() || !cursor->key().starts_with(VersionsOf(collection)) || PlaceAt(*cursor) != place)
    return nullptr;
  return std::make_shared<const OldVersion>(VersionAt(collection, *cursor));
}

std::string CandidateKey(CollectionId collection, uint32_t index, const EntryPlace& entry) {
  std::string key = "c";
  AppendBig(collection.value(), &key);
  AppendBig(index, &key);
  return key.append(entry.values).append(entry.shard_key).append(entry.id);
}

storage::ScratchRecord CandidateRecord(CollectionId collection, uint32_t index, const EntryPlace& entry,
                                       uint64_t stamp) {
  storage::ScratchRecord record{CandidateKey(collection, index, entry), stamp, ""};
  AppendBig(static_cast<uint32_t>(entry.values.size()), &record.value);
  AppendBig(static_cast<uint32_t>(entry.shard_key.size()), &record.value);
  return record;
}

class CandidatesOnDisk final : public Candidates {
 public:
  CandidatesOnDisk(std::unique_ptr<storage::ScratchCursor> cursor, CollectionId collection, uint32_t index)
      : cursor_(std::move(cursor)), collection_(collection), index_(index) {}

  void Seek(const EntryPlace& place) override { cursor_->Seek(CandidateKey(collection_, index_, place)); }
  void SeekBefore(const std::optional<EntryPlace>& place) override {
    cursor_->SeekBefore(place ? CandidateKey(collection_, index_, *place) : CandidateKey(collection_, index_ + 1, {}));
  }
  void Next() override { cursor_->Next(); }
  bool Valid() const override { return cursor_->Valid() && cursor_->key().starts_with(head_); }
  absl::Status status() const override { return cursor_->status(); }
  EntryPlace place() const override {
    const std::string_view all = cursor_->key().substr(head_.size());
    const size_t values = LoadBig<uint32_t>(cursor_->value());
    const size_t shard_key = LoadBig<uint32_t>(cursor_->value().substr(kLengthBytes));
    return {all.substr(0, values), all.substr(values, shard_key), all.substr(values + shard_key)};
  }

 private:
  const std::unique_ptr<storage::ScratchCursor> cursor_;
  const CollectionId collection_;
  const uint32_t index_;
  const std::string head_ = CandidateKey(collection_, index_, {});
};

}  // namespace

class DiskHistory::Past final : public Overlay {
 public:
  Past(std::shared_ptr<DiskHistory> disk, CollectionId collection, uint64_t time)
      : disk_(std::move(disk)), collection_(collection), time_(time) {}

  absl::StatusOr<Version> Find(const DocumentPlace& place) override {
    TERRANE_ASSIGN_OR_RETURN(const SharedVersion old, SeekFirstAfter(collection_, place, time_, versions_.get()));
    return DocumentOf(old);
  }
  absl::StatusOr<ArrayFields> Index(const IndexesOfCopy& indexes) override {
    return disk_->Index(collection_, indexes, time_);
  }
  absl::StatusOr<std::unique_ptr<Candidates>> CandidatesOf(uint32_t index) override {
    return std::make_unique<CandidatesOnDisk>(disk_->scratch_->NewCursor(), collection_, index);
  }

 private:
  const std::shared_ptr<DiskHistory> disk_;
  const CollectionId collection_;
  const uint64_t time_;
  const std::unique_ptr<storage::ScratchCursor> versions_ = disk_->scratch_->NewCursor();
};

absl::Status DiskHistory::Keep(const v1::SavedHistory& saved) {
  const storage::ScratchRecord record{std::string(kKeyOfDescription), UINT64_MAX, saved.SerializeAsString()};
  TERRANE_RETURN_IF_ERROR(scratch_->Put({&record, 1}));
  return scratch_->Keep();
}

absl::StatusOr<v1::SavedHistory> DiskHistory::Resume() {
  const std::unique_ptr<storage::ScratchCursor> cursor = scratch_->NewCursor();
  cursor->Seek(kKeyOfDescription);
  TERRANE_RETURN_IF_ERROR(cursor->status());
  v1::SavedHistory saved;
  if (!cursor->Valid() || cursor->key() != kKeyOfDescription || !saved.ParseFromString(std::string(cursor->value())))
    return Internal("the table of old versions lacks its description");
  latest_ = saved.latest();
  return saved;
}

absl::Status DiskHistory::Add(std::span<const SharedVersion> versions) {
  const MutexLock lock(mutex_);
  std::erase_if(indexes_, [this](const auto& index) { return index.second.used < first_kept_; });
  for (const SharedVersion& version : versions) latest_ = std::max(latest_.load(), version->time);
  Records records;
  for (const SharedVersion& version : versions) {
    const CollectionId collection = version->collection;
    std::string value;
    AppendBig(static_cast<uint32_t>(version->shard_key.size()), &value);
    value += version->document;
    records.push_back({VersionKey(collection, version->place(), version->time), version->time, std::move(value)});
    records.push_back(CandidateRecord(collection, 0, {"", version->shard_key, version->id}, latest_));
    for (auto index = indexes_.lower_bound({collection, 0});
         index != indexes_.end() && index->first.first == collection; ++index)
      AddCandidates(index->first, *version, &index->second, &records);
  }
  return scratch_->Put(records);
}

// Several versions share a candidate, so it gets the latest time of all.
void DiskHistory::AddCandidates(const IndexName& name, const OldVersion& version, Listed* index,
                                Records* records) const {
  if (version.document.empty()) return;
  const auto entries = index->key->EntriesOf(version.document);
  if (!entries.ok()) {
    index->unfit_until = std::max(index->unfit_until, version.time);
    return;
  }
  index->array_fields |= entries->array_fields;
  for (const std::string& values : entries->values)
    records->push_back(CandidateRecord(name.first, name.second, {values, version.shard_key, version.id}, latest_));
}

void DiskHistory::ForgetBefore(uint64_t time) {
  first_kept_ = time;
  scratch_->ForgetBefore(time);
}

absl::StatusOr<SharedVersion> DiskHistory::FirstAfter(CollectionId collection, const DocumentPlace& place,
                                                      uint64_t time) const {
  return SeekFirstAfter(collection, place, time, scratch_->NewCursor().get());
}

std::shared_ptr<Overlay> DiskHistory::OverlayAt(CollectionId collection, uint64_t time) {
  return std::make_shared<Past>(shared_from_this(), collection, time);
}

absl::StatusOr<Overlay::ArrayFields> DiskHistory::Index(CollectionId collection, const IndexesOfCopy& indexes,
                                                        uint64_t time) {
  for (int step = 0; step < kListingStepsOfARequest; ++step) {
    const MutexLock lock(mutex_);
    Overlay::ArrayFields arrays;
    for (const CopyIndex& index : indexes.indexes) {
      if (!index.HasAll()) continue;
      const Listed& listed = Use(collection, index);
      if (time < listed.unfit_until) return IndexIsTooNew(index);
      arrays[index.id()] = listed.array_fields;
    }
    TERRANE_ASSIGN_OR_RETURN(const bool was_behind, ListSome(collection));
    if (!was_behind) return arrays;
  }
  return NotYetAtHand("the shard still indexes the old versions that the snapshot needs");
}

absl::StatusOr<bool> DiskHistory::ListAhead(const IndexesOfCopy& indexes) {
  const MutexLock lock(mutex_);
  for (const CopyIndex& index : indexes.indexes) Use(indexes.collection, index);
  TERRANE_ASSIGN_OR_RETURN(const bool was_behind, ListSome(indexes.collection));
  return !was_behind;
}

bool DiskHistory::HasListed(const IndexesOfCopy& indexes) {
  const MutexLock lock(mutex_);
  const auto is_listed = [&](const CopyIndex& index) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    const auto listed = indexes_.find({indexes.collection, index.id()});
    return listed != indexes_.end() && !listed->second.missing_from;
  };
  return std::ranges::all_of(indexes.indexes, is_listed);
}

DiskHistory::Listed& DiskHistory::Use(CollectionId collection, const CopyIndex& index) {
  Listed& listed =
      indexes_.try_emplace({collection, index.id()}, Listed{index.key, VersionsOf(collection)}).first->second;
  listed.used = latest_;
  return listed;
}

absl::StatusOr<bool> DiskHistory::ListSome(CollectionId collection) {
  std::vector<std::pair<const IndexName, Listed>*> behind;
  std::optional<std::string> from;
  for (auto index = indexes_.lower_bound({collection, 0}); index != indexes_.end() && index->first.first == collection;
       ++index) {
    const std::optional<std::string>& missing = index->second.missing_from;
    if (!missing || (from && *from < *missing)) continue;
    if (std::exchange(from, missing) != missing) behind.clear();
    behind.push_back(&*index);
  }
  if (!from) return false;
  const std::unique_ptr<storage::ScratchCursor> cursor = scratch_->NewCursor();
  const auto has_more = [&, head = VersionsOf(collection)] {
    return cursor->Valid() && cursor->key().starts_with(head);
  };
  Records records;
  cursor->Seek(*from);
  for (size_t work = 0; has_more() && work < kWorkOfAListingStep; cursor->Next()) {
    const OldVersion version = VersionAt(collection, *cursor);
    work += kWorkOfARecord + version.bytes();
    for (auto* const index : behind) AddCandidates(index->first, version, &index->second, &records);
  }
  TERRANE_RETURN_IF_ERROR(cursor->status());
  // Most versions of a document have the same entries.
  std::ranges::sort(records, {}, &storage::ScratchRecord::key);
  const auto is_same = [](const auto& one, const auto& other) { return one.key == other.key; };
  records.erase(std::unique(records.begin(), records.end(), is_same), records.end());
  TERRANE_RETURN_IF_ERROR(scratch_->Put(records));
  for (auto* const index : behind)
    index->second.missing_from = has_more() ? std::optional<std::string>(cursor->key()) : std::nullopt;
  return true;
}

absl::Status DiskHistory::Export(const v1::ReadHistoryRequest& request, v1::ChunkHistory* page) const {
  const CollectionId collection(request.collection_id());
  const KeyRange range = FromProto(request.range());
  const std::string head = VersionsOf(collection);
  const std::unique_ptr<storage::ScratchCursor> cursor = scratch_->NewCursor();
  cursor->Seek(std::max(head + range.min, request.resume()));
  for (size_t work = 0; cursor->Valid() && cursor->key().starts_with(head); work += kWorkOfARecord) {
    const DocumentPlace place = PlaceAt(*cursor);
    const uint64_t time = TimeAt(*cursor);
    if (!range.Contains(place.first)) break;
    if (work >= request.most_bytes()) {
      page->set_resume(std::string(cursor->key()));
      break;
    }
    if (time <= request.time()) {
      cursor->Seek(VersionKey(collection, place, request.time() + 1));
      continue;
    }
    work += AddToPage(VersionAt(collection, *cursor), page);
    time < request.all_after() ? cursor->Seek(VersionKey(collection, place, request.all_after() + 1)) : cursor->Next();
  }
  return cursor->status();
}

absl::Status DiskHistory::ExportToPeer(const v1::ReadHistoryRequest& request, v1::ChunkHistory* page) const {
  const std::unique_ptr<storage::ScratchCursor> cursor = scratch_->NewCursor();
  cursor->Seek(std::max<std::string_view>("v", request.resume()));
  for (size_t work = 0; cursor->Valid() && cursor->key().starts_with('v'); cursor->Next()) {
    if (work >= request.most_bytes()) {
      page->set_resume(std::string(cursor->key()));
      break;
    }
    work += kWorkOfARecord;
    if (TimeAt(*cursor) < first_kept_ || TimeAt(*cursor) > request.arrival()) continue;
    const CollectionId collection(LoadBig<uint32_t>(cursor->key().substr(1)));
    work += AddToPage(VersionAt(collection, *cursor), page);
    page->mutable_changes()->rbegin()->set_collection_id(collection.value());
  }
  return cursor->status();
}

size_t AddToPage(OldVersion version, v1::ChunkHistory* page) {
  const size_t bytes = version.bytes();
  v1::ChunkHistory::OldVersion& old = *page->add_changes();
  old.mutable_place()->set_shard_key(std::move(version.shard_key));
  old.mutable_place()->set_id(std::move(version.id));
  if (!version.document.empty()) old.set_document(std::move(version.document));
  old.set_time(version.time);
  return bytes;
}

}  // namespace terrane::shard
