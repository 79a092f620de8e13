// The file operations of a replicated log. An interface, so that tests can lose, delay, refuse and damage writes.
#pragma once

#include <cstdint>
#include <filesystem>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "common/base/disk.h"

namespace terrane {
class DiskFaults;
}

namespace terrane::replication {

// An open file. Use it from one thread at a time.
class File {
 public:
  virtual ~File() = default;
  // Writes all of `bytes` at `offset`. May extend the file. Durable only after Sync.
  virtual absl::Status Write(uint64_t offset, std::string_view bytes) = 0;
  // Returns the bytes at `offset`; fewer than `size` at the end of the file. kDataLoss: the disk cannot read them.
  virtual absl::StatusOr<std::string> Read(uint64_t offset, size_t size) = 0;
  virtual absl::StatusOr<uint64_t> Size() = 0;
  // Makes everything written to this file durable. Its name is durable only after SyncDirectory.
  virtual absl::Status Sync() = 0;
};

// Holds a lock while the object exists. The operating system releases it when the process ends in any way.
class FileLock {
 public:
  virtual ~FileLock() = default;
};

using terrane::DiskSpace;

enum class OpenMode { kRead, kWrite, kCreate };  // kCreate: for reading and writing; creates the file or empties it

// Thread-safe. Errors name the path and are those of common/disk.h.
class FileSystem {
 public:
  using Path = std::filesystem::path;
  virtual ~FileSystem() = default;

  virtual absl::StatusOr<std::unique_ptr<File>> Open(const Path& path, OpenMode mode) = 0;
  // Creates one directory in a directory that exists. Returns OK if it exists already. Use MakeDirectories.
  virtual absl::Status CreateDirectory(const Path& path) = 0;
  // Sorted names in the directory. Empty if there is no such directory.
  virtual absl::StatusOr<std::vector<std::string>> List(const Path& directory) = 0;
  virtual bool Exists(const Path& path) = 0;
  // Returns OK if the file does not exist.
  virtual absl::Status Remove(const Path& path) = 0;
  virtual absl::Status RemoveAll(const Path& path) = 0;
  virtual absl::Status Rename(const Path& from, const Path& to) = 0;
  // Makes all changes of names in the directory durable: files created, renamed and removed.
  virtual absl::Status SyncDirectory(const Path& directory) = 0;
  virtual absl::StatusOr<DiskSpace> Space(const Path& path) = 0;
  // kFailedPrecondition: another process, or other code in this one, holds the lock.
  virtual absl::StatusOr<std::unique_ptr<FileLock>> Lock(const Path& path) = 0;

  // This machine's file system. Never destroyed.
  static FileSystem* System();
};

// Creates the directory and the missing ones above it. Durable on return.
absl::Status MakeDirectories(FileSystem* file_system, const std::filesystem::path& path);
// Replaces the whole file. After a crash it has either the old or the new content. Durable on return.
absl::Status WriteFileAtomically(FileSystem* file_system, const std::filesystem::path& path, std::string_view content);
// Returns the content of a file.
absl::StatusOr<std::string> ReadFile(FileSystem* file_system, const std::filesystem::path& path);

// A file system that fails by rules, on top of `base`; for tests and benchmarks. `base` must outlive the result, and
// the result must outlive its files.
std::unique_ptr<FileSystem> MakeDiskFaultFileSystem(FileSystem* base, std::shared_ptr<DiskFaults> faults);

}  // namespace terrane::replication
