#include "storage/oplog_patches.h"

#include <algorithm>

#include "common/base/byte_patch.h"
#include "common/base/status.h"
#include "storage/database.h"
#include "storage/range_iterator.h"

namespace terrane::storage {
namespace {

constexpr std::string_view kOplogBasePrefix = "_oplog_base/";
constexpr size_t kMostBytesOfBases = size_t{32} << 20;
// A base holds all later entries on disk, so it must not be much older than its patches.
constexpr uint64_t kMostBytesSinceBase = uint64_t{64} << 20;
// Patches grow with each change since their base. From this share of the entry on, a new base is cheaper.
constexpr size_t kEntryPerPatch = 16;

std::string NameOfBase(uint64_t position) {
  return StrCat(kOplogBasePrefix, EncodeNumber(position));
}

}  // namespace

void OplogBases::Put(const Database& database, Position position, std::string_view entry, uint64_t subject,
                     rocksdb::WriteBatch* batch) {
  Require(!IsOplogPatch(entry), "an oplog entry begins with 00");
  const auto store = [&](std::string_view bytes) {
    batch->Put(database.handle(Family::kOplog), OplogKey(position), ToSlice(bytes)).PermitUncheckedError();
    stored_ += bytes.size();
  };
  while (!bases_.empty() && (bases_.front().position.value() < database.oplog_first.load() ||
                             stored_ - bases_.front().stored_before > kMostBytesSinceBase))
    Forget(bases_.begin());
  if (subject == 0) return store(entry);
  if (const auto found = by_subject_.find(subject); found != by_subject_.end()) {
    const Base& base = *found->second;
    if (const auto patch = MakePatch(base.entry, entry, entry.size() / kEntryPerPatch)) {
      batch->Put(database.handle(Family::kState), NameOfBase(base.position.value()), EncodeNumber(position.value()))
          .PermitUncheckedError();
      return store(StrCat(std::string(1, '\0'), EncodeNumber(base.position.value()), *patch));
    }
    Forget(found->second);
  }
  while (!bases_.empty() && bytes_ + entry.size() > kMostBytesOfBases) Forget(bases_.begin());
  by_subject_[subject] = bases_.insert(bases_.end(), {subject, position, stored_, std::string(entry)});
  bytes_ += entry.size();
  store(entry);
}

void OplogBases::Clear() {
  while (!bases_.empty()) Forget(bases_.begin());
}

void OplogBases::Forget(std::list<Base>::iterator base) {
  bytes_ -= base->entry.size();
  by_subject_.erase(base->subject);
  bases_.erase(base);
}

absl::StatusOr<std::string> ExpandOplogPatch(const Database& database, const rocksdb::Snapshot* snapshot,
                                             Position position, std::string_view stored) {
  const std::string_view key = stored.substr(1, sizeof(uint64_t));
  TERRANE_ASSIGN_OR_RETURN(const auto base, database.Get(Family::kOplog, key, snapshot));
  std::optional<std::string> entry = base ? ApplyPatch(*base, stored.substr(1 + key.size())) : std::nullopt;
  if (entry) return *std::move(entry);
  TERRANE_RETURN_IF_ERROR(database.CheckOplogKeeps(position));
  return DataLoss(database.path().string(), ": oplog entry ", position.value(), " does not fit its base");
}

absl::StatusOr<uint64_t> ReleaseOplogBases(const Database& database, uint64_t first, rocksdb::WriteBatch* batch) {
  uint64_t needed = first;
  RangeIterator records(database, Family::kState, RawRange{NameOfBase(0), NameOfBase(first)});
  for (; records.Valid(); records.Next()) {
    const std::optional<uint64_t> base = DecodeNumber(records.key().substr(kOplogBasePrefix.size()));
    const std::optional<uint64_t> last_patch = DecodeNumber(records.value());
    if (!base || !last_patch) return DataLoss(database.path().string(), ": the record of an oplog base is damaged");
    if (*last_patch >= first) {
      needed = std::min(needed, *base);
    } else {
      batch->Delete(database.handle(Family::kState), ToSlice(records.key())).PermitUncheckedError();
    }
  }
  TERRANE_RETURN_IF_ERROR(records.status());
  return needed;
}

}  // namespace terrane::storage
