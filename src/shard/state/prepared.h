// The parts of transactions that this shard has prepared. Only entries of the log change them, so every replica has the same
// ones. Pure.
//
// The column family `state` has a PreparedRecord for each, named "prepared/" and a number. The numbers have no gaps; a
// free record is empty.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "common/base/ids.h"
#include "common/base/key_range.h"
#include "shard/state/latches.h"
#include "storage/apply_batch.h"
#include "storage/read_view.h"
#include "terrane/v1/shard_log.pb.h"

namespace terrane::shard {

inline bool IsSameId(const terrane::v1::RetryId& a, const terrane::v1::RetryId& b) {
  return a.statement() == b.statement() && a.session() == b.session();
}

// The name under which a prepared transaction takes these values of a unique index.
std::string UniqueValueName(CopyId copy, uint32_t index, std::string_view values);

using CopyRange = std::pair<CopyId, KeyRange>;
// The chunks that must have no lock when this entry is applied. Most entries have none.
std::vector<CopyRange> ChunksClosedBy(const terrane::v1::ShardEntry& entry);

// One piece of a part. Most parts have only one. Immutable.
class Prepared {
 public:
  explicit Prepared(terrane::v1::PreparedRecord record);
  Prepared(const Prepared&) = delete;

  const terrane::v1::PreparedRecord& record() const { return record_; }
  const terrane::v1::PrepareEntry& entry() const { return record_.entry(); }
  // Of the PrepareEntry. The commit gets a later time.
  uint64_t time() const { return record_.time(); }
  size_t bytes() const { return bytes_; }

  bool Is(const terrane::v1::RetryId& attempt) const { return IsSameId(entry().attempt(), attempt); }
  bool IsPiece(const terrane::v1::PrepareEntry& other) const {
    return entry().piece() == other.piece() && Is(other.attempt());
  }
  // A lock has the name of the document's latch.
  bool Locks(LatchName document) const;
  bool LocksIn(CopyId copy, const KeyRange& range) const;
  bool LocksIn(const std::vector<CopyRange>& chunks) const;
  bool Takes(const std::string& unique_value) const;

 private:
  const terrane::v1::PreparedRecord record_;
  const size_t bytes_;
  std::vector<LatchName> documents_;                       // sorted
  std::vector<std::pair<CopyId, std::string_view>> keys_;  // sorted shard keys
};

using SharedPrepared = std::shared_ptr<const Prepared>;
using PreparedList = std::vector<SharedPrepared>;

// The first one for which `holds` is true; null: there is none.
template <typename Condition>
SharedPrepared FindPrepared(const PreparedList& list, const Condition& holds) {
  for (const SharedPrepared& prepared : list) {
    if (holds(*prepared)) return prepared;
  }
  return nullptr;
}

// For the apply thread.
class PreparedStore {
 public:
  // kDataLoss: a record is damaged.
  static absl::StatusOr<PreparedStore> Load(const storage::ReadView& view);

  // The oldest first.
  const PreparedList& list() const { return list_; }
  void Add(SharedPrepared prepared, storage::ApplyBatch* batch);
  // Removes the first piece. Returns null if the attempt is not prepared here.
  SharedPrepared Remove(const terrane::v1::RetryId& attempt, storage::ApplyBatch* batch);
  // Whether the list has changed since the last call.
  bool TakeChanged() { return std::exchange(changed_, false); }

 private:
  PreparedList list_;
  std::vector<const Prepared*> slots_;  // by the number of the record; null: free
  bool changed_ = false;
};

}  // namespace terrane::shard
