// Reports the operations on a store's files to its DiskWatch.
#include <pthread.h>
#include <rocksdb/file_system.h>

#include <array>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "storage/disk_watch.h"

namespace terrane::storage {
namespace {

using rocksdb::FileOptions;
using rocksdb::IODebugContext;
using rocksdb::IOOptions;
using rocksdb::IOStatus;
using rocksdb::Slice;

thread_local uint64_t file_reads = 0;

DiskWatch::Kind ReadOfThisThread() {
  thread_local const DiskWatch::Kind kind = [] {
    std::array<char, 16> name{};
    pthread_getname_np(pthread_self(), name.data(), name.size());
    return std::string_view(name.data()).starts_with("rocksdb") ? DiskWatch::Kind::kBackgroundRead
                                                                : DiskWatch::Kind::kRead;
  }();
  return kind;
}

class WatchedReader : public rocksdb::FSRandomAccessFileOwnerWrapper {
 public:
  WatchedReader(std::unique_ptr<rocksdb::FSRandomAccessFile> target, DiskWatch* watch)
      : FSRandomAccessFileOwnerWrapper(std::move(target)), watch_(watch) {}

  IOStatus Read(uint64_t offset, size_t n, const IOOptions& options, Slice* result, char* scratch,
                IODebugContext* debug) const override {
    constexpr size_t kLargestUsualBlock = 32 << 10;
    if (RefusedReads::AreOn()) return IOStatus::TimedOut("this thread must not wait for the disk");
    ++file_reads;
    const DiskWatch::Operation read(watch_, ReadOfThisThread(), n <= kLargestUsualBlock);
    return FSRandomAccessFileOwnerWrapper::Read(offset, n, options, result, scratch, debug);
  }
  IOStatus MultiRead(rocksdb::FSReadRequest* requests, size_t count, const IOOptions& options,
                     IODebugContext* debug) override {
    // RocksDB would read them one by one too, and each tells how slow the disk is.
    for (rocksdb::FSReadRequest& request : std::span(requests, count))
      request.status = Read(request.offset, request.len, options, &request.result, request.scratch, debug);
    return IOStatus::OK();
  }
  IOStatus Prefetch(uint64_t offset, size_t n, const IOOptions& options, IODebugContext* debug) override {
    if (RefusedReads::AreOn()) return IOStatus::OK();
    const DiskWatch::Operation read(watch_, ReadOfThisThread());
    return FSRandomAccessFileOwnerWrapper::Prefetch(offset, n, options, debug);
  }

 private:
  DiskWatch* const watch_;
};

class WatchedWriter : public rocksdb::FSWritableFileOwnerWrapper {
 public:
  WatchedWriter(std::unique_ptr<rocksdb::FSWritableFile> target, DiskWatch* watch)
      : FSWritableFileOwnerWrapper(std::move(target)), watch_(watch) {}

  IOStatus Append(const Slice& data, const IOOptions& options, IODebugContext* debug) override {
    const DiskWatch::Operation write(watch_, DiskWatch::Kind::kFileWrite);
    return FSWritableFileOwnerWrapper::Append(data, options, debug);
  }
  IOStatus Append(const Slice& data, const IOOptions& options, const rocksdb::DataVerificationInfo& info,
                  IODebugContext* debug) override {
    const DiskWatch::Operation write(watch_, DiskWatch::Kind::kFileWrite);
    return FSWritableFileOwnerWrapper::Append(data, options, info, debug);
  }
  IOStatus RangeSync(uint64_t offset, uint64_t bytes, const IOOptions& options, IODebugContext* debug) override {
    const DiskWatch::Operation write(watch_, DiskWatch::Kind::kFileWrite);
    return FSWritableFileOwnerWrapper::RangeSync(offset, bytes, options, debug);
  }
  IOStatus Sync(const IOOptions& options, IODebugContext* debug) override {
    const DiskWatch::Operation write(watch_, DiskWatch::Kind::kFileWrite);
    return FSWritableFileOwnerWrapper::Sync(options, debug);
  }
  IOStatus Fsync(const IOOptions& options, IODebugContext* debug) override {
    const DiskWatch::Operation write(watch_, DiskWatch::Kind::kFileWrite);
    return FSWritableFileOwnerWrapper::Fsync(options, debug);
  }

 private:
  DiskWatch* const watch_;
};

class WatchedDirectory : public rocksdb::FSDirectoryWrapper {
 public:
  WatchedDirectory(std::unique_ptr<rocksdb::FSDirectory> target, DiskWatch* watch)
      : FSDirectoryWrapper(std::move(target)), watch_(watch) {}

  IOStatus FsyncWithDirOptions(const IOOptions& options, IODebugContext* debug,
                               const rocksdb::DirFsyncOptions& directory) override {
    const DiskWatch::Operation write(watch_, DiskWatch::Kind::kFileWrite);
    return FSDirectoryWrapper::FsyncWithDirOptions(options, debug, directory);
  }

 private:
  DiskWatch* const watch_;
};

class WatchedFileSystem : public rocksdb::FileSystemWrapper {
 public:
  WatchedFileSystem(const std::shared_ptr<rocksdb::FileSystem>& target, std::shared_ptr<DiskWatch> watch)
      : FileSystemWrapper(target), watch_(std::move(watch)) {}
  const char* Name() const override { return "TerraneDiskWatch"; }

  IOStatus NewRandomAccessFile(const std::string& path, const FileOptions& options,
                               std::unique_ptr<rocksdb::FSRandomAccessFile>* result, IODebugContext* debug) override {
    const DiskWatch::Operation read(watch_.get(), ReadOfThisThread());
    return Wrap<WatchedReader>(result, FileSystemWrapper::NewRandomAccessFile(path, options, result, debug));
  }
  IOStatus NewWritableFile(const std::string& path, const FileOptions& options,
                           std::unique_ptr<rocksdb::FSWritableFile>* result, IODebugContext* debug) override {
    const DiskWatch::Operation write(watch_.get(), DiskWatch::Kind::kFileWrite);
    return Wrap<WatchedWriter>(result, FileSystemWrapper::NewWritableFile(path, options, result, debug));
  }
  IOStatus NewDirectory(const std::string& path, const IOOptions& options,
                        std::unique_ptr<rocksdb::FSDirectory>* result, IODebugContext* debug) override {
    return Wrap<WatchedDirectory>(result, FileSystemWrapper::NewDirectory(path, options, result, debug));
  }

 private:
  template <typename Wrapper, typename File>
  IOStatus Wrap(std::unique_ptr<File>* result, IOStatus status) {
    if (status.ok()) *result = std::make_unique<Wrapper>(std::move(*result), watch_.get());
    return status;
  }

  const std::shared_ptr<DiskWatch> watch_;
};

}  // namespace

std::shared_ptr<rocksdb::FileSystem> Watched(std::shared_ptr<rocksdb::FileSystem> target,
                                             std::shared_ptr<DiskWatch> watch) {
  return std::make_shared<WatchedFileSystem>(target, std::move(watch));
}

uint64_t FileReadsOfThisThread() {
  return file_reads;
}

}  // namespace terrane::storage
