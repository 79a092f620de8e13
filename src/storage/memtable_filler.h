// Internal: lets several threads put the keys of one write into RocksDB's memtables.
//
// Most of a write's time goes into finding the place of each key in a skip list. RocksDB does that on one thread. Several
// writes could run side by side, but then a snapshot or a flush could see a part of them. So the memtables here only collect
// the keys of a large write. With its last key, a pool links them all into the skip lists. That is before RocksDB lets
// readers or a flush see the write.
#pragma once

#include <rocksdb/memtablerep.h>

#include <cstddef>
#include <memory>
#include <vector>

#include "common/runtime/executor.h"

namespace terrane::storage {

// The factory for all families of one database, which has one write at a time.
class MemtableFiller final : public rocksdb::MemTableRepFactory {
 public:
  // `pool` must outlive the last write.
  MemtableFiller(Executor* pool, size_t threads) : pool_(pool), threads_(threads) {}

  // Call these two around each write. `keys`: how many it puts or deletes, apart from ranges.
  void BeginWrite(size_t keys);
  void EndWrite(bool has_succeeded);

  const char* Name() const override { return "TerraneMemtableFiller"; }
  using rocksdb::MemTableRepFactory::CreateMemTableRep;
  rocksdb::MemTableRep* CreateMemTableRep(const rocksdb::MemTableRep::KeyComparator& order,
                                          rocksdb::Allocator* allocator, const rocksdb::SliceTransform* prefixes,
                                          rocksdb::Logger* logger) override;
  bool IsInsertConcurrentlySupported() const override { return true; }
  bool CanHandleDuplicatedKey() const override { return true; }

 private:
  class Table;
  void LinkCollected();

  Executor* const pool_;
  const size_t threads_;
  rocksdb::SkipListFactory skip_lists_;
  size_t expected_ = 0;             // further keys to collect; 0: each key is linked at once
  std::vector<Table*> collecting_;  // those that have collected some
};

}  // namespace terrane::storage
