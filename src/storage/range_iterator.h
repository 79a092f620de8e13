// Internal: an iterator over a range of a family, with its bounds.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "storage/database.h"
#include "storage/gaps.h"

namespace terrane::storage {

// For long scans: read ahead, and do not fill the cache.
void BypassCache(rocksdb::ReadOptions* options);

// It begins with the first key or, backward, with the last one.
class RangeIterator {
 public:
  // `database` must outlive this object. Failed reads go to its FatalHandler. With a `moment` from before the snapshot of
  // `options`, it jumps over the gaps of the family, and adds those that it finds.
  RangeIterator(const Database& database, Family family, RawRange range, rocksdb::ReadOptions options = {},
                bool backward = false, std::optional<Gaps::Moment> moment = std::nullopt);

  // After a long run of Next, it will look at the size of the range, and bypass the cache if that is too small.
  void SpareCacheIfLarge() { spares_cache_ = !only_memory_; }

  bool Valid() const { return valid_; }
  void Next();
  // Moves to the first key >= `key` in the range. Backward: to the last one <= `key`.
  void Seek(std::string_view key);
  bool backward() const { return backward_; }
  std::string_view key() const { return key_; }
  std::string_view value() const { return iterator_->value().ToStringView(); }
  absl::Status status() const;
  // Unlike status(), it reports no damage to the FatalHandler.
  bool failed() const { return !hidden_.ok() || !iterator_->status().ok(); }

 private:
  template <typename Step>
  void Take(const Step& step);
  void Open();
  // A border lies just before the key with its bytes. These move to the next key from there.
  void MoveTo(std::string_view border);
  void StartAt(std::string_view border);
  // Whether RocksDB has given up a step because of too many deleted keys.
  bool Stalled() const;
  // Finishes such a step, which began at this border.
  void CrossGap(std::string_view from);
  void Report(std::string_view from, std::string_view to, std::string_view deleted, size_t stalls) const;
  std::string BorderBefore(std::string_view key) const { return backward_ ? KeyAfter(key) : std::string(key); }
  std::string BorderBehind(std::string_view key) const { return backward_ ? std::string(key) : KeyAfter(key); }
  void LeaveCacheIfLarge();
  rocksdb::Status CauseOfFailedRead() const;

  const Database& database_;
  const Family family_;
  const bool only_memory_;
  RawRange range_;
  rocksdb::Slice lower_;
  rocksdb::Slice upper_;
  rocksdb::ReadOptions options_;
  const bool backward_;
  Gaps* const gaps_;  // may be null
  const Gaps::Moment moment_;
  std::unique_ptr<rocksdb::Iterator> iterator_;
  rocksdb::Status hidden_;  // see failed_reads.h
  bool valid_ = false;
  std::string_view key_;
  std::string previous_;  // begins with the key before the last Next
  size_t stalls_ = 0;
  bool spares_cache_ = false;
  size_t run_bytes_ = 0;  // since the last Seek
};

}  // namespace terrane::storage
