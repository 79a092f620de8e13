// Finds the documents of a shard that have the `_id` of a new one, under other shard keys (v1::Route::checks_ids).
//
// It is no unique index: only the leader looks, and only for a client's new documents. So moves, folds and updates never fail on it.
#pragma once

#include <map>
#include <memory>
#include <vector>

#include "common/base/mutex.h"
#include "shard/core.h"
#include "shard/state/indexes.h"

namespace terrane::shard {

// The copies of each collection that have the index `_id_`. Thread-safe.
class IdIndexes {
 public:
  std::vector<CopyId> CopiesOf(CollectionId collection, const std::shared_ptr<const Indexes::Map>& all);

 private:
  Mutex mutex_;
  std::shared_ptr<const Indexes::Map> listed_ ABSL_GUARDED_BY(mutex_);
  std::map<CollectionId, std::vector<CopyId>> copies_ ABSL_GUARDED_BY(mutex_);
};

// Null: the copy has no complete one. `schema` may be null.
const CopyIndex* IdIndexOf(const IndexesOfCopy* schema);

class IdHolders {
 public:
  struct Holder {
    CopyId copy;
    std::string shard_key;
    std::string id;

    DocumentPlace place() const { return {shard_key, id}; }
  };

  // Whether two shard keys can have the same `_id`, and the copy can find them without a scan.
  static bool CanFind(const Core& core, CopyId copy);
  // Takes a view. Hold the IdLatch of each new document. `ids` has all of them, encoded.
  static absl::StatusOr<IdHolders> Open(const Core& core, CollectionId collection, CopyId copy,
                                        std::span<const std::string_view> ids, storage::Reach reach);

  // Those that are stored, apart from the one at `place`.
  absl::StatusOr<std::vector<Holder>> Of(const DocumentPlace& place, std::string_view document) const;
  bool Owns(std::string_view shard_key) const;

 private:
  struct Source {
    CopyId copy;
    std::shared_ptr<const IndexesOfCopy> schema;  // without the index, the shard key begins with `_id`
  };

  bool Owns(CopyId copy, std::string_view shard_key) const;

  std::shared_ptr<const storage::ReadView> view_;
  std::shared_ptr<const Ownership> ownership_;
  std::vector<CopyId> copies_;
  std::vector<Source> sources_;  // that may have one of the ids
};

// ALREADY_EXISTS with DUPLICATE_KEY.
absl::Status DuplicateId(std::string_view document);

}  // namespace terrane::shard
