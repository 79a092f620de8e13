// Internal: stores an oplog entry as a patch of an earlier, whole one, its base. Readers get the whole entry.
//
//   family oplog   00 . position of the base (8) . patch (common/base/byte_patch.h). No whole entry begins with 00
//   family state   _oplog_base/<position of a base (8)>: the position of its last patch (8)
//
// The store deletes a base only after it has trimmed the last patch of it. Readers cannot ask for a trimmed base.
#pragma once

#include <rocksdb/db.h>

#include <cstdint>
#include <list>
#include <string>
#include <string_view>

#include "absl/container/flat_hash_map.h"
#include "absl/status/statusor.h"
#include "common/base/ids.h"

namespace terrane::storage {

class Database;

// The recent bases, in memory. For the apply thread.
class OplogBases {
 public:
  // Adds the entry to the batch. See ApplyBatch::PutOplog.
  void Put(const Database& database, Position position, std::string_view entry, uint64_t subject,
           rocksdb::WriteBatch* batch);
  // Call it if a batch is not committed.
  void Clear();

 private:
  struct Base {
    uint64_t subject;
    Position position;
    uint64_t stored_before;  // stored_ at that time
    std::string entry;
  };
  void Forget(std::list<Base>::iterator base);

  std::list<Base> bases_;  // the oldest first
  absl::flat_hash_map<uint64_t, std::list<Base>::iterator> by_subject_;
  size_t bytes_ = 0;     // of bases_
  uint64_t stored_ = 0;  // bytes that were added to the oplog
};

inline bool IsOplogPatch(std::string_view stored) {
  return stored.starts_with('\0');
}
// The whole entry. kOutOfRange: it was trimmed meanwhile.
absl::StatusOr<std::string> ExpandOplogPatch(const Database& database, const rocksdb::Snapshot* snapshot,
                                             Position position, std::string_view stored);

// Returns the first position that the entries from `first` on need. Lets the batch forget the bases that they do not need.
absl::StatusOr<uint64_t> ReleaseOplogBases(const Database& database, uint64_t first, rocksdb::WriteBatch* batch);

}  // namespace terrane::storage
