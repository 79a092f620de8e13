#include "storage/layout.h"

#include <rocksdb/env.h>

#include <algorithm>

#include "common/base/disk.h"
#include "common/base/status.h"
#include "storage/database.h"
#include "storage/disk_env.h"
#include "storage/scratch_database.h"
#include "storage/views.h"

namespace terrane::storage {
namespace {

constexpr const char* kFirst = "db-1";
constexpr const char* kCreating = "creating";
constexpr const char* kScratchPrefix = "scratch-";

bool IsDatabaseName(const std::string& name) {
  return name.size() > 3 && name.starts_with("db-") &&
         std::all_of(name.begin() + 3, name.end(), [](char c) { return c >= '0' && c <= '9'; });
}

// Copies a file and syncs its content. The caller must sync the directory to make the name durable too.
absl::Status CopyFile(rocksdb::Env* env, const std::string& from, const std::string& to) {
  constexpr size_t kPiece = 1 << 20;
  const std::string reading = StrCat("reading ", from);
  const std::string writing = StrCat("writing ", to);
  std::unique_ptr<rocksdb::SequentialFile> in;
  std::unique_ptr<rocksdb::WritableFile> out;
  TERRANE_RETURN_IF_ERROR(FromRocks(env->NewSequentialFile(from, &in, rocksdb::EnvOptions()), reading));
  TERRANE_RETURN_IF_ERROR(FromRocks(env->NewWritableFile(to, &out, rocksdb::EnvOptions()), writing));
  const auto buffer = std::make_unique<char[]>(kPiece);
  rocksdb::Slice piece;
  do {
    TERRANE_RETURN_IF_ERROR(FromRocks(in->Read(kPiece, &piece, buffer.get()), reading));
    TERRANE_RETURN_IF_ERROR(FromRocks(out->Append(piece), writing));
  } while (!piece.empty());
  TERRANE_RETURN_IF_ERROR(FromRocks(out->Sync(), writing));
  return FromRocks(out->Close(), writing);
}

}  // namespace

absl::StatusOr<bool> Layout::Exists() const {
  std::error_code error;
  if (!std::filesystem::exists(directory_, error)) return false;
  bool creating = std::filesystem::exists(directory_ / kCreating, error);
  if (std::filesystem::exists(directory_ / "current", error)) {
    return !(creating && !std::filesystem::exists(directory_ / kFirst, error));
  }
  for (const auto& entry : std::filesystem::directory_iterator(directory_, error)) {
    if (IsDatabaseName(entry.path().filename().string())) {
      return DataLoss((directory_ / "current").string(), ": is missing, while there is a database in ",
                      entry.path().string());
    }
  }
  if (error) return ReadError(error.value(), "cannot list", directory_);
  return false;
}

absl::StatusOr<std::filesystem::path> Layout::BeginCreation() const {
  TERRANE_RETURN_IF_ERROR(MakeDirectories(faults_, segments()));
  std::error_code error;
  std::filesystem::remove_all(directory_ / kCreating, error);
  if (error) return FileError(error.value(), "cannot remove", directory_ / kCreating);
  TERRANE_RETURN_IF_ERROR(MakeDirectories(faults_, directory_ / kCreating));
  return directory_ / kCreating;
}

absl::Status Layout::EndCreation() const {
  TERRANE_RETURN_IF_ERROR(SetCurrent(kFirst));
  const std::string first = (directory_ / kFirst).string();
  TERRANE_RETURN_IF_ERROR(
      FromRocks(EnvOf(faults_)->RenameFile((directory_ / kCreating).string(), first), StrCat("naming ", first)));
  return SyncDirectory(faults_, directory_);
}

absl::StatusOr<std::filesystem::path> Layout::Current() const {
  const std::string current = (directory_ / "current").string();
  std::string name;
  TERRANE_RETURN_IF_ERROR(
      FromRocks(rocksdb::ReadFileToString(EnvOf(faults_), current, &name), StrCat("reading ", current)));
  while (!name.empty() && name.back() == '\n') name.pop_back();
  if (!IsDatabaseName(name)) return DataLoss(current, ": does not name a database");
  std::error_code error;
  if (!std::filesystem::exists(directory_ / name, error)) {
    return DataLoss((directory_ / name).string(), ": is missing; ", current, " names it");
  }
  return directory_ / name;
}

absl::Status Layout::SetCurrent(const std::string& name) const {
  return WriteSmallFile(faults_, directory_ / "current", name + "\n");
}

absl::StatusOr<std::filesystem::path> Layout::BeginNext() const {
  TERRANE_ASSIGN_OR_RETURN(std::filesystem::path current, Current());
  uint64_t number = strtoull(current.filename().c_str() + 3, nullptr, 10);
  std::filesystem::path next = directory_ / StrCat("db-", number + 1);
  std::error_code error;
  std::filesystem::remove_all(next, error);
  if (error) return FileError(error.value(), "cannot remove", next);
  TERRANE_RETURN_IF_ERROR(MakeDirectories(faults_, next));
  return next;
}

absl::StatusOr<std::filesystem::path> Layout::Import(const std::filesystem::path& checkpoint) const {
  TERRANE_ASSIGN_OR_RETURN(std::filesystem::path next, BeginNext());
  std::error_code error;
  rocksdb::Env* const env = EnvOf(faults_);
  std::filesystem::directory_iterator entry(checkpoint, error);
  for (; !error && entry != std::filesystem::directory_iterator(); entry.increment(error)) {
    const std::string from = entry->path().string();
    const std::string to = (next / entry->path().filename()).string();
    // Table files never change, so link them if the file system supports that. RocksDB writes to the other files, so
    // copy those.
    if (to.ends_with(".sst") && env->LinkFile(from, to).ok()) continue;
    TERRANE_RETURN_IF_ERROR(CopyFile(env, from, to));
  }
  if (error) return ReadError(error.value(), "cannot list checkpoint", checkpoint);
  TERRANE_RETURN_IF_ERROR(SyncDirectory(faults_, next));
  return next;
}

std::filesystem::path Layout::NextScratch() {
  std::error_code ignored;
  while (true) {
    std::filesystem::path next = directory_ / StrCat(kScratchPrefix, ++scratches_);
    if (!std::filesystem::exists(next, ignored)) return next;
  }
}

std::optional<std::filesystem::path> Layout::KeptScratch() const {
  std::optional<std::filesystem::path> last;
  auto last_time = std::filesystem::file_time_type::min();
  std::error_code error;
  for (const auto& entry : std::filesystem::directory_iterator(directory_, error)) {
    if (!entry.path().filename().string().starts_with(kScratchPrefix)) continue;
    const auto time = std::filesystem::last_write_time(entry.path() / kMarkOfKeptScratch, error);
    if (error || time < last_time) continue;
    last = entry.path();
    last_time = time;
  }
  return last;
}

void Layout::RemoveLeftovers() const {
  absl::StatusOr<std::filesystem::path> current = Current();
  if (!current.ok()) return;
  const std::optional<std::filesystem::path> kept = KeptScratch();
  std::error_code ignored;
  for (const auto& entry : std::filesystem::directory_iterator(directory_, ignored)) {
    std::string name = entry.path().filename().string();
    if (entry.path() != *current && entry.path() != kept &&
        (IsDatabaseName(name) || name == kCreating || name.starts_with(kScratchPrefix))) {
      std::filesystem::remove_all(entry.path(), ignored);
    }
  }
  for (const auto& entry : std::filesystem::directory_iterator(segments(), ignored)) {
    const std::string extension = entry.path().extension().string();
    if (extension == ".ingest" || extension == kPartialSuffix) std::filesystem::remove(entry.path(), ignored);
  }
}

void Layout::RemoveSegment(const std::string& name) const {
  EnvOf(faults_)->DeleteFile((segments() / name).string()).PermitUncheckedError();
}

std::vector<std::string> Layout::SegmentNames() const {
  std::vector<std::string> names;
  std::error_code ignored;
  for (const auto& entry : std::filesystem::directory_iterator(segments(), ignored)) {
    names.push_back(entry.path().filename().string());
  }
  return names;
}

}  // namespace terrane::storage
