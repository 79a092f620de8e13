#include "storage/memtable_filler.h"

#include <algorithm>
#include <span>
#include <string_view>
#include <utility>

#include "common/runtime/side_by_side.h"
#include "storage/database.h"
#include "storage/memtable_order.h"

namespace terrane::storage {
namespace {

// Fewer keys take less time than waking a thread.
constexpr size_t kLeastKeysToShare = 32;
// A thread sorts its piece, because a key near the last one is linked faster.
constexpr size_t kLeastPieceKeys = 32;
constexpr size_t kMostPieceKeys = 16384;

const MemtableOrder& Order() {
  static const auto* const order = new MemtableOrder;
  return *order;
}

struct UnlinkedKey {
  std::string_view key;
  rocksdb::KeyHandle handle;
};

}  // namespace

// RocksDB's own skip list does all but the collecting.
class MemtableFiller::Table final : public rocksdb::MemTableRep {
 public:
  Table(MemtableFiller* filler, rocksdb::Allocator* allocator, rocksdb::MemTableRep* list)
      : MemTableRep(allocator), filler_(*filler), list_(list) {}

  rocksdb::KeyHandle Allocate(size_t bytes, char** entry) override {
    const rocksdb::KeyHandle handle = list_->Allocate(bytes, entry);
    last_entry_ = *entry;
    return handle;
  }
  void Insert(rocksdb::KeyHandle handle) override { InsertKey(handle); }
  bool InsertKey(rocksdb::KeyHandle handle) override {
    if (filler_.expected_ == 0) return list_->InsertKey(handle);
    if (unlinked_.empty()) filler_.collecting_.push_back(this);
    unlinked_.push_back({Order().decode_key(last_entry_).ToStringView(), handle});
    if (--filler_.expected_ == 0) filler_.LinkCollected();
    return true;
  }

  std::vector<UnlinkedKey> TakeUnlinked() { return std::exchange(unlinked_, {}); }
  // Thread-safe.
  void Link(std::span<UnlinkedKey> keys) {
    if (!std::ranges::is_sorted(keys, {}, &UnlinkedKey::key)) std::ranges::sort(keys, {}, &UnlinkedKey::key);
    void* last_place = nullptr;
    for (const UnlinkedKey& one : keys)
      Require(list_->InsertKeyWithHintConcurrently(one.handle, &last_place), "a memtable has a sequence number twice");
    delete[] static_cast<char*>(last_place);
  }

  bool Contains(const char* key) const override { return list_->Contains(key); }
  void MarkReadOnly() override { list_->MarkReadOnly(); }
  void MarkFlushed() override { list_->MarkFlushed(); }
  void Get(const rocksdb::LookupKey& key, void* argument, bool (*visit)(void*, const char*)) override {
    list_->Get(key, argument, visit);
  }
  uint64_t ApproximateNumEntries(const rocksdb::Slice& begin, const rocksdb::Slice& end) override {
    return list_->ApproximateNumEntries(begin, end);
  }
  size_t ApproximateMemoryUsage() override { return 0; }  // all is in the allocator
  Iterator* GetIterator(rocksdb::Arena* arena) override { return list_->GetIterator(arena); }

 private:
  MemtableFiller& filler_;
  const std::unique_ptr<rocksdb::MemTableRep> list_;
  const char* last_entry_ = nullptr;
  std::vector<UnlinkedKey> unlinked_;
};

rocksdb::MemTableRep* MemtableFiller::CreateMemTableRep(const rocksdb::MemTableRep::KeyComparator& /*order*/,
                                                        rocksdb::Allocator* allocator,
                                                        const rocksdb::SliceTransform* prefixes,
                                                        rocksdb::Logger* logger) {
  return new Table(this, allocator, skip_lists_.CreateMemTableRep(Order(), allocator, prefixes, logger));
}

void MemtableFiller::BeginWrite(size_t keys) {
  expected_ = keys >= kLeastKeysToShare ? keys : 0;
}

void MemtableFiller::EndWrite(bool has_succeeded) {
  Require(expected_ == 0 || !has_succeeded, "RocksDB has left out keys of a write");
  expected_ = 0;
  collecting_.clear();  // after a failure, the database takes no further write
}

void MemtableFiller::LinkCollected() {
  std::vector<std::vector<UnlinkedKey>> all;
  std::vector<std::pair<Table*, std::span<UnlinkedKey>>> pieces;
  size_t count = 0;
  for (Table* const table : collecting_) count += all.emplace_back(table->TakeUnlinked()).size();
  const size_t piece_keys = std::clamp(count / threads_, kLeastPieceKeys, kMostPieceKeys);
  for (size_t i = 0; i < all.size(); ++i) {
    for (std::span<UnlinkedKey> rest = all[i]; !rest.empty(); rest = rest.subspan(pieces.back().second.size()))
      pieces.emplace_back(collecting_[i], rest.first(std::min(rest.size(), piece_keys)));
  }
  std::ranges::sort(pieces, std::greater(), [](const auto& piece) { return piece.second.size(); });
  HandOverWork(pool_, pieces.size(), std::min(threads_, count / kLeastKeysToShare),
               [&pieces](size_t i) { pieces[i].first->Link(pieces[i].second); });
}

}  // namespace terrane::storage
