#include "storage/disk_env.h"

#include "common/base/directories.h"
#include "common/base/status.h"
#include "common/runtime/gradual_delete.h"
#include "storage/database.h"
#include "storage/read_errors.h"

namespace terrane::storage {

namespace fs = std::filesystem;

namespace {

class GradualDeleter : public rocksdb::FileSystemWrapper {
 public:
  using FileSystemWrapper::FileSystemWrapper;
  const char* Name() const override { return "TerraneGradualDelete"; }

  rocksdb::IOStatus DeleteFile(const std::string& path, const rocksdb::IOOptions& options,
                               rocksdb::IODebugContext* debug) override {
    const GradualDelete gradual(path.c_str());
    return FileSystemWrapper::DeleteFile(path, options, debug);
  }
};

}  // namespace

rocksdb::Env* EnvOf(const std::shared_ptr<StoreDisk>& faults) {
  // Never destroyed, because RocksDB's threads may use it until the process ends.
  static rocksdb::Env* const machine =
      rocksdb::NewCompositeEnv(MarkReadErrors(std::make_shared<GradualDeleter>(rocksdb::FileSystem::Default())))
          .release();
  return faults == nullptr ? machine : faults->env();
}

absl::Status MakeDirectories(const std::shared_ptr<StoreDisk>& faults, const fs::path& directory) {
  rocksdb::Env* const env = EnvOf(faults);
  DirectoryCalls calls;
  calls.exists = [=](const fs::path& path) { return env->FileExists(path.string()).ok(); };
  calls.make = [=](const fs::path& path) {
    return FromRocks(env->CreateDirIfMissing(path.string()), StrCat("making ", path.string()));
  };
  calls.sync = [=](const fs::path& path) { return SyncDirectory(faults, path); };
  return terrane::MakeDirectories(directory, calls);
}

absl::Status SyncDirectory(const std::shared_ptr<StoreDisk>& faults, const fs::path& directory) {
  const std::string context = StrCat("syncing ", directory.string());
  std::unique_ptr<rocksdb::Directory> opened;
  TERRANE_RETURN_IF_ERROR(FromRocks(EnvOf(faults)->NewDirectory(directory.string(), &opened), context));
  return FromRocks(opened->Fsync(), context);
}

absl::Status WriteSmallFile(const std::shared_ptr<StoreDisk>& faults, const fs::path& path, std::string_view content) {
  rocksdb::Env* const env = EnvOf(faults);
  const std::string temporary = path.string() + ".new";
  const std::string context = StrCat("writing ", path.string());
  TERRANE_RETURN_IF_ERROR(
      FromRocks(rocksdb::WriteStringToFile(env, ToSlice(content), temporary, /*should_sync=*/true), context));
  TERRANE_RETURN_IF_ERROR(FromRocks(env->RenameFile(temporary, path.string()), context));
  return SyncDirectory(faults, path.parent_path());
}

}  // namespace terrane::storage
