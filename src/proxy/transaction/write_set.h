// The changes of an open transaction. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/status/statusor.h"
#include "routing/chunk_map.h"
#include "routing/named_documents.h"

namespace terrane::proxy {

class WriteSet {
 public:
  // Counts the changes so far. A cursor sees the step at which it was opened, so it never meets a document twice.
  using Step = uint64_t;
  static constexpr Step kLatest = UINT64_MAX;

  // Keeps what is visible now, until Unpin.
  Step Pin() { return *pinned_.insert(step_); }
  void Unpin(Step step) { pinned_.erase(pinned_.find(step)); }

  // Takes the document out of `change`.
  void Put(CollectionId collection, v1::EvaluatedChange* change);
  // A statement of an ordered bulk (v1::Change::batch).
  struct OrderedWrite {
    std::string_view shard_key;
    std::string_view id;
    std::string_view inserted;  // empty: this set has the change already
    std::string retry;
  };
  // The set then has exactly these. False: two of them have the same document, or the set has other changes.
  bool SetOrder(CollectionId collection, uint64_t batch, std::vector<OrderedWrite> writes);
  // For a change of the shard key. The commit will store the document's retry records under the new key too.
  void PassOnRetries(CollectionId collection, const v1::EvaluatedChange& change);
  // The commit will store this retry record with each changed document.
  void AddRetry(const std::string& record) {
    for (const auto& document : documents_) retries_[document.first].insert(record);
  }
  // A statement has checked its changes against this revision of the schema. If there is a newer one, the commit checks again.
  void NoteValidation(CollectionId collection, uint64_t revision);
  // Change streams will show the changed documents as replaced.
  void MarkAsReplaced() { replaced_ = true; }
  // Whether another document of this set has had one of the change's unique values.
  bool MayCollide(CollectionId collection, const v1::EvaluatedChange& change) const;
  // Sets `own` and `own_is_partial`. Without `names`, the request gets all changes of the collection.
  void AddTo(CollectionId collection, const routing::DocumentNames& names, Step step,
             v1::ShardEvaluateRequest* request) const;
  // Documents that follow each other and lie on one shard.
  struct Stretch {
    std::string shard;
    CollectionId collection;  // this field and the next: of the first document
    std::string shard_key;
    size_t documents = 0;
    bool operator==(const Stretch&) const = default;
  };
  using Placement = std::vector<Stretch>;
  // nullopt: a collection is dropped or replaced.
  std::optional<Placement> PlacementIn(const routing::ChunkMap& map) const;
  // Sets the changes on this shard, by chunk. REQUIRES: the map has a placement.
  void AddTo(const routing::ChunkMap& map, std::string_view shard,
             google::protobuf::RepeatedPtrField<v1::WriteEntry>* parts) const;
  // The same for the locks of the changes. The map needs no placement.
  void AddLocksTo(const routing::ChunkMap& map, std::string_view shard,
                  google::protobuf::RepeatedPtrField<v1::CopyLocks>* locks) const;
  void Clear();

  size_t documents() const { return documents_.size(); }
  // Of the keys, and of all versions that are kept.
  size_t bytes() const { return bytes_; }
  // The same with this object's own structures.
  size_t MemoryBytes() const { return bytes_ + documents_.size() * 240 + unique_values_.size() * 32; }

 private:
  using Key = std::tuple<CollectionId, std::string, std::string>;  // with encoded shard key and id
  using KeyView = std::tuple<CollectionId, std::string_view, std::string_view>;
  struct KeyOrder {
    using is_transparent = void;
    bool operator()(const KeyView& a, const KeyView& b) const { return a < b; }
  };
  struct Version {
    Step step = 0;
    std::string document;  // empty: deleted
    std::string retry{};   // of a statement of batch_
    std::vector<uint64_t> locks{};
  };

  static void Describe(const Key& key, const Version& version, v1::Change* change);

  std::map<Key, std::vector<Version>, KeyOrder> documents_;  // the oldest version first; at least one
  absl::flat_hash_map<uint64_t, const Key*> unique_values_;  // with the document that has taken each one last
  std::map<Key, std::set<std::string>> retries_;  // of documents that have changed their shard key, by the new one
  std::map<CollectionId, uint64_t> validated_;    // the least revision
  std::multiset<Step> pinned_;
  Step step_ = 0;
  size_t bytes_ = 0;
  bool replaced_ = false;
  uint64_t batch_ = 0;
};

}  // namespace terrane::proxy
