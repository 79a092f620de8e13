#include "storage/range_iterator.h"

#include <algorithm>
#include <bit>

#include "common/base/status.h"
#include "storage/disk_watch.h"
#include "storage/failed_reads.h"
#include "storage/inspect.h"

namespace terrane::storage {
namespace {

// A step stalls after so many deletions and old versions. They cost about as much as two seeks.
constexpr size_t kKeysOfAStall = 64;
// About a millisecond, for a thread that must not block.
constexpr size_t kMostStallsInMemory = 64;
constexpr size_t kLongRunBytes = size_t{128} << 10;

}  // namespace

void BypassCache(rocksdb::ReadOptions* options) {
  options->readahead_size = 256 << 10;  // fits into the cache of a core
  options->fill_cache = false;
}

template <typename Step>
void RangeIterator::Take(const Step& step) {
  const RefusedReads refused(only_memory_);  // the reads of index and filter blocks ignore the deadline
  if (FailedReads::During(step) && hidden_.ok()) hidden_ = CauseOfFailedRead();
  valid_ = hidden_.ok() && iterator_->Valid();
  if (valid_) key_ = iterator_->key().ToStringView();
}

RangeIterator::RangeIterator(const Database& database, Family family, RawRange range, rocksdb::ReadOptions options,
                             bool backward, std::optional<Gaps::Moment> moment)
    : database_(database),
      family_(family),
      only_memory_(options.read_tier == rocksdb::kBlockCacheTier),
      range_(std::move(range)),
      lower_(ToSlice(range_.min)),
      options_(std::move(options)),
      backward_(backward),
      gaps_(moment && range_.max ? database.gaps(family) : nullptr),
      moment_(moment.value_or(Gaps::Moment())) {
  options_.iterate_lower_bound = &lower_;
  if (range_.max) {
    upper_ = ToSlice(*range_.max);
    options_.iterate_upper_bound = &upper_;
  }
  options_.auto_prefix_mode = true;
  if (gaps_ != nullptr) options_.max_skippable_internal_keys = kKeysOfAStall;
  if (kIteratorsHideErrors && only_memory_) {
    // With that tier, a file that is not open leaves no trace. A deadline in the past also prevents all reads.
    options_.read_tier = rocksdb::kReadAllTier;
    options_.deadline = std::chrono::microseconds(1);
  }
  StopCounting();
  Open();
  if (backward_ && !range_.max) {
    Take([this] { iterator_->SeekToLast(); });
  } else {
    StartAt(backward_ ? *range_.max : range_.min);
  }
}

void RangeIterator::Open() {
  Take([this] { iterator_.reset(database_.db()->NewIterator(options_, database_.handle(family_))); });
}

rocksdb::Status RangeIterator::CauseOfFailedRead() const {
  if (only_memory_) return rocksdb::Status::Incomplete();
  if (!iterator_->status().ok() && !iterator_->status().IsIncomplete()) return iterator_->status();
  rocksdb::ReadOptions options = options_;
  options.ignore_range_deletions = true;  // such an iterator hides nothing
  options.fill_cache = false;
  options.max_skippable_internal_keys = 0;
  const std::unique_ptr<rocksdb::Iterator> again(database_.db()->NewIterator(options, database_.handle(family_)));
  backward_ ? again->SeekToLast() : again->Seek(lower_);
  while (again->Valid()) backward_ ? again->Prev() : again->Next();
  return again->status().ok() ? rocksdb::Status::IOError("a read has failed, but a second one has not")
                              : again->status();
}

void RangeIterator::Next() {
  const size_t size = key_.size();
  if (previous_.size() < size) previous_.resize(size);
  std::ranges::copy(key_, previous_.data());
  Take([this] { backward_ ? iterator_->Prev() : iterator_->Next(); });
  if (!valid_ && Stalled()) CrossGap(BorderBehind({previous_.data(), size}));
  if (valid_ && spares_cache_) LeaveCacheIfLarge();
}

void RangeIterator::Seek(std::string_view key) {
  run_bytes_ = 0;
  if (!backward_) return StartAt(std::max<std::string_view>(key, range_.min));
  StartAt(range_.max && key >= *range_.max ? *range_.max : KeyAfter(key));
}

void RangeIterator::MoveTo(std::string_view border) {
  std::optional<std::string> further;
  if (gaps_ != nullptr) further = gaps_->Jump(border, options_.snapshot->GetSequenceNumber(), backward_);
  const rocksdb::Slice target = ToSlice(further ? std::string_view(*further) : border);
  Take([&] {
    backward_ ? iterator_->SeekForPrev(target) : iterator_->Seek(target);
    if (backward_ && iterator_->Valid() && iterator_->key() == target) iterator_->Prev();
  });
}

void RangeIterator::StartAt(std::string_view border) {
  MoveTo(border);
  if (!valid_ && Stalled()) CrossGap(border);
}

bool RangeIterator::Stalled() const {
  if (valid_ || gaps_ == nullptr || !hidden_.ok()) return false;
  const rocksdb::Status status = iterator_->status();
  // A block that is not in memory has the same code.
  return status.IsIncomplete() && status.getState() != nullptr &&
         std::string_view(status.getState()).starts_with("Too many internal keys");
}

void RangeIterator::CrossGap(std::string_view from) {
  std::string reached(from);
  std::string first_stop;
  size_t stalls = 0;
  while (Stalled()) {
    std::string stop;  // the keys before it are passed; it may be live itself
    hidden_ = iterator_->GetProperty("rocksdb.iterator.internal-key", &stop);
    if (only_memory_ && ++stalls_ > kMostStallsInMemory) hidden_ = rocksdb::Status::Incomplete();
    if (!hidden_.ok()) return;
    if (std::string border = BorderBefore(stop); backward_ ? border < reached : border > reached) {
      reached = std::move(border);
    } else {  // the versions of one key are too many
      options_.max_skippable_internal_keys *= 2;
      Open();
    }
    if (++stalls == 1) first_stop = stop;
    // By the end of a long gap, there may have been too many writes to learn it.
    if (stalls > 1 && std::has_single_bit(stalls)) Report(from, reached, stop, stalls);
    MoveTo(reached);
  }
  if (failed()) return;
  const std::string& end = backward_ ? range_.min : *range_.max;
  Report(from, valid_ ? BorderBefore(key_) : end, first_stop, stalls);
}

void RangeIterator::Report(std::string_view from, std::string_view to, std::string_view deleted, size_t stalls) const {
  uint64_t oldest = 0;
  database_.db()->GetIntProperty(rocksdb::DB::Properties::kOldestSnapshotSequence, &oldest);
  gaps_->Learn({.min = backward_ ? to : from,
                .max = backward_ ? from : to,
                .deleted = deleted,
                .visited = stalls * kKeysOfAStall,
                .moment = moment_,
                .sequence = options_.snapshot->GetSequenceNumber(),
                .oldest = oldest});
}

// Many small ranges, or a well compressed one, can still exceed the cache. It keeps half of its room for blocks that were
// read twice, so those stay.
void RangeIterator::LeaveCacheIfLarge() {
  run_bytes_ += value().size();
  if (run_bytes_ < kLongRunBytes) return;
  spares_cache_ = false;
  if (EstimateRange(database_, family_, range_) <= database_.cache_bytes() / 2) return;
  const std::string border = BorderBefore(key_);
  BypassCache(&options_);
  Open();
  StartAt(border);
}

absl::Status RangeIterator::status() const {
  const rocksdb::Status status = hidden_.ok() ? iterator_->status() : hidden_;
  if (status.ok()) return absl::OkStatus();
  if (only_memory_) return Aborted("not in memory");
  return database_.fatal().ReadFailed(status, "reading the store");
}

}  // namespace terrane::storage
