#include "storage/archive/shard_files.h"

#include <algorithm>
#include <set>
#include <utility>

#include "common/base/crc32c.h"
#include "common/base/mutex.h"
#include "common/base/status.h"
#include "storage/archive/run_jobs.h"

namespace terrane::archive {
namespace {

using KeyMarks = google::protobuf::RepeatedPtrField<v1::KeyMark>;

// Null: none holds for the change.
const v1::KeyMark* MarkOf(const KeyMarks& marks, const v1::ShardChangeFile::Change& change) {
  const auto next = std::partition_point(marks.begin(), marks.end(), [&change](const v1::KeyMark& mark) {
    return mark.collection_id() != change.collection_id() ? mark.collection_id() < change.collection_id()
                                                          : mark.key() <= change.shard_key();
  });
  if (next == marks.begin() || std::prev(next)->collection_id() != change.collection_id()) return nullptr;
  return &*std::prev(next);
}

v1::CheckedFiles SumOfChanges(const v1::CheckFilesRequest& request, const std::string& name,
                              const v1::ShardChangeFile& file) {
  v1::CheckedFiles sums;
  std::set<uint32_t> groups;
  for (const v1::ShardChangeFile::Change& change : file.changes()) {
    const v1::KeyMark* const group = change.time() <= request.until() ? MarkOf(request.groups(), change) : nullptr;
    if (group == nullptr) continue;
    groups.insert(static_cast<uint32_t>(group->value()));
    v1::CheckedFiles::Collection& sum = (*sums.mutable_collections())[change.collection_id()];
    sum.set_changes(sum.changes() + 1);
    const v1::KeyMark* const copied = MarkOf(request.copied(), change);
    if (copied == nullptr || change.time() > copied->value()) AddDigest(change.difference(), sum.mutable_difference());
  }
  if (!groups.empty()) (*sums.mutable_groups())[name].mutable_groups()->Add(groups.begin(), groups.end());
  return sums;
}

}  // namespace

std::string FolderOfNumber(uint32_t base) {
  return StrCat("base-", base, "/");
}

bool IsNameOfShardFile(std::string_view name) {
  return (name.starts_with(kStemOfDocuments) || name.starts_with(kStemOfWrites)) && name.ends_with(".zst") &&
         name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-.") == std::string_view::npos;
}

absl::Status ShardFileSource::Damaged(const v1::ShardFile& file, const absl::Status& why) const {
  return Annotate(why, PathOf(folder_ + file.name()) + " is damaged");
}

absl::StatusOr<std::string> ShardFileSource::Stored(const v1::ShardFile& file) {
  if (!IsNameOfShardFile(file.name())) return DataLoss("the backup names a file that no shard can have written");
  absl::StatusOr<std::string> stored = Fetch(folder_ + file.name());
  if (absl::IsNotFound(stored.status())) return DataLoss("the backup is incomplete: ", MessageOf(stored.status()));
  TERRANE_RETURN_IF_ERROR(stored.status());
  if (std::cmp_not_equal(stored->size(), file.stored_bytes()))
    return Damaged(file, DataLoss("it has ", stored->size(), " bytes, and the manifest says ", file.stored_bytes()));
  if (Crc32c(*stored) != file.crc32c()) return Damaged(file, DataLoss("its checksum is wrong"));
  return stored;
}

absl::Status ShardFileSource::Check(const v1::ShardFile& file) {
  TERRANE_ASSIGN_OR_RETURN(std::string stored, Stored(file));
  return Damaged(file, seal_.Check(folder_ + file.name(), std::move(stored)));
}

absl::StatusOr<std::string> ShardFileSource::Content(const v1::ShardFile& file) {
  TERRANE_ASSIGN_OR_RETURN(std::string stored, Stored(file));
  absl::StatusOr<std::string> content = seal_.Open(folder_ + file.name(), std::move(stored));
  if (!content.ok()) return Damaged(file, content.status());
  return content;
}

absl::StatusOr<v1::ShardChangeFile> ShardFileSource::Changes(const v1::ShardFile& file) {
  TERRANE_ASSIGN_OR_RETURN(const std::string content, Content(file));
  v1::ShardChangeFile changes;
  if (!changes.ParseFromString(content)) return Damaged(file, DataLoss("it has no changes"));
  return changes;
}

absl::StatusOr<v1::CheckedFiles> CheckShardFiles(ShardFileSource& source, const v1::CheckFilesRequest& request,
                                                 size_t threads, const std::function<absl::Status(int64_t)>& checked) {
  struct {
    Mutex mutex;
    v1::CheckedFiles sums ABSL_GUARDED_BY(mutex);
  } total;
  const auto check = [&](size_t job) -> absl::Status {
    const auto number = static_cast<int>(job);
    if (number < request.document_files_size()) {
      TERRANE_RETURN_IF_ERROR(source.Check(request.document_files(number)));
      return checked(request.document_files(number).bytes());
    }
    const v1::ShardFile& file = request.change_files(number - request.document_files_size());
    TERRANE_ASSIGN_OR_RETURN(const v1::ShardChangeFile changes, source.Changes(file));
    const v1::CheckedFiles sums = SumOfChanges(request, file.name(), changes);
    {
      const MutexLock lock(total.mutex);
      AddCheckedFiles(sums, &total.sums);
    }
    return checked(file.bytes());
  };
  TERRANE_RETURN_IF_ERROR(RunJobs(request.document_files().size() + request.change_files().size(), threads, check));
  const MutexLock lock(total.mutex);
  return std::move(total.sums);
}

void AddCheckedFiles(const v1::CheckedFiles& more, v1::CheckedFiles* total) {
  for (const auto& [id, collection] : more.collections()) {
    v1::CheckedFiles::Collection& sum = (*total->mutable_collections())[id];
    sum.set_changes(sum.changes() + collection.changes());
    AddDigest(collection.difference(), sum.mutable_difference());
  }
  for (const auto& [name, groups] : more.groups()) (*total->mutable_groups())[name] = groups;
}

void AddDigest(const v1::Digest& digest, v1::Digest* total) {
  const auto add = [](int64_t a, int64_t b) {
    return static_cast<int64_t>(static_cast<uint64_t>(a) + static_cast<uint64_t>(b));
  };
  total->set_low(total->low() + digest.low());
  total->set_high(total->high() + digest.high() + (total->low() < digest.low() ? 1 : 0));
  total->set_count(add(total->count(), digest.count()));
  total->set_bytes(add(total->bytes(), digest.bytes()));
}

}  // namespace terrane::archive
