// Internal: makes compactions begin a new file at each copy, except that small copies share a file.
#pragma once

#include <rocksdb/sst_partitioner.h>

#include <cstdint>
#include <memory>

namespace terrane::storage {

inline constexpr uint64_t kSharedFileBytes = 256 << 10;

class CopyPartitioner : public rocksdb::SstPartitionerFixedPrefix {
 public:
  CopyPartitioner() : SstPartitionerFixedPrefix(sizeof(uint32_t)) {}

  rocksdb::PartitionerResult ShouldPartition(const rocksdb::PartitionerRequest& request) override {
    if (SstPartitionerFixedPrefix::ShouldPartition(request) == rocksdb::kRequired) copy_began_ = true;
    // So a shared file also ends within a large copy, of which it has only the beginning.
    if (!copy_began_ || request.current_output_file_size < kSharedFileBytes ||
        *request.prev_user_key == *request.current_user_key)
      return rocksdb::kNotRequired;
    copy_began_ = false;
    return rocksdb::kRequired;
  }

  // The inherited one would ask ShouldPartition about an empty file, and so allow each move.
  bool CanDoTrivialMove(const rocksdb::Slice& smallest, const rocksdb::Slice& largest) override {
    return SstPartitionerFixedPrefix::ShouldPartition({smallest, largest, 0}) == rocksdb::kNotRequired;
  }

 private:
  bool copy_began_ = false;  // since the last cut
};

class CopyPartitionerFactory : public rocksdb::SstPartitionerFixedPrefixFactory {
 public:
  CopyPartitionerFactory() : SstPartitionerFixedPrefixFactory(sizeof(uint32_t)) {}
  std::unique_ptr<rocksdb::SstPartitioner> CreatePartitioner(const rocksdb::SstPartitioner::Context&) const override {
    return std::make_unique<CopyPartitioner>();
  }
};

}  // namespace terrane::storage
