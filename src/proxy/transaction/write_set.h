// The changes of an open transaction. Pure.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/status/statusor.h"
#include "cluster/routing/chunk_map.h"
#include "cluster/routing/named_documents.h"
#include "common/limits/transaction_limits.h"

namespace terrane::proxy {

class WriteSet {
 public:
  // Counts the changes so far. A read sees the changes up to its step.
  using Step = uint64_t;
  static constexpr Step kLatest = UINT64_MAX;

  using Key = std::tuple<CollectionId, std::string, std::string>;  // with encoded shard key and id
  struct Version {
    Step step = 0;
    std::string document;  // empty: deleted
    std::string retry{};   // of a statement of batch_
    std::vector<uint64_t> locks{};
    bool is_named = true;
    uint32_t delay = 0;  // as in v1::Change
  };
  struct Document {
    std::vector<Version> versions;      // the oldest first; at least one
    std::vector<v1::WriteStep> writes;  // for change streams
    size_t bytes_of_writes = 0;
    bool has_new_id = false;  // as in v1::Change
    bool is_unseen = false;   // no statement has looked at it, so the commit must see that it is absent
  };
  using Entry = std::pair<const Key, Document>;

  Step step() const { return step_; }
  // Keeps what is visible now, until Unpin.
  Step Pin() { return *pinned_.insert(step_); }
  void Unpin(Step step) { pinned_.erase(pinned_.find(step)); }

  // Takes the document out of `change`.
  void Put(CollectionId collection, v1::EvaluatedChange* change);
  // The commit will tell change streams each write. Call it before the first Put.
  void TellWrites(v1::WriteAuthor author) { author_ = std::move(author); }
  // The commit will tell only what has become of each document.
  void ForgetWrites();
  // A statement of an ordered bulk (v1::Change::batch).
  struct OrderedWrite {
    std::string_view shard_key;
    std::string_view id;
    std::string_view inserted;  // empty: this set has the change already
    std::string retry;
    bool has_new_id = false;
    bool is_named = true;  // as in v1::Change
  };
  // The set then has exactly these of the collection. False: two of them have the same document, or the set has other changes.
  // They count at hybrid times that are `time_step` apart.
  bool SetOrder(CollectionId collection, uint64_t batch, uint32_t time_step, std::vector<OrderedWrite> writes);
  // For the statements of SetOrder; as in ShardWriteRequest.
  void NoteFirstOpen(std::string_view session, int64_t statement) {
    first_open_.emplace().mutable_session()->assign(session);
    first_open_->set_statement(statement);
  }
  // For a change of the shard key. The commit will store the document's retry records under the new key too.
  void PassOnRetries(CollectionId collection, const v1::EvaluatedChange& change);
  // For the same, from feature level 21 on, before Put. The commit will tell the shard where the document has gone. With
  // `is_one_write`, change streams can show the delete and the insert as one write.
  void NoteKeyChange(CollectionId collection, bool is_one_write, v1::EvaluatedChange* change);
  // The commit will store this retry record with each changed document of the collection. `is_first`: it fails if one has it.
  // `of_many`: as in v1::WriteStatement.
  void AddRetry(CollectionId collection, const v1::RetryRecord& record, bool is_first, bool of_many = false);
  // The same for one document of a change of all matches, by the key that it had before. False: the set has not changed it.
  bool AddRetryOfMatch(const Key& key, const v1::RetryRecord& record);
  // The shards of those documents will ask for these tickets.
  void SetTickets(v1::WriteTickets tickets) { tickets_ = std::move(tickets); }
  // As in ShardCommitRequest.
  void NoteLackOfTickets() { lacks_tickets_ = true; }
  bool lacks_tickets() const { return lacks_tickets_; }
  // Inserts a document without a statement. False: the set has it already.
  bool AddUnseen(Key key, std::string document);
  // The commit will conflict with others that have the same guard. No document may have its key.
  void AddGuard(Key key) { documents_[std::move(key)].versions = {{++step_, ""}}; }
  // The statements have added the entries of the global indexes that this revision of the schema has.
  void NoteEntries(CollectionId collection, uint64_t revision);
  // All changes so far have got them afterwards.
  void NoteLateEntries(CollectionId collection, uint64_t revision) { with_entries_[collection] = revision; }
  const std::map<CollectionId, uint64_t>& entries_revisions() const { return with_entries_; }
  // A statement has found the collection under this v1::Collection::name_revision. After a later one, the commit is refused.
  void NoteName(CollectionId collection, uint64_t revision) { names_.try_emplace(collection, revision); }
  // See v1::WriteGate.
  void SetWriter(CollectionId collection, uint64_t writer) { writer_ = {collection, writer}; }
  // A statement has checked its changes against this revision of the schema. If there is a newer one, the commit checks again.
  void NoteValidation(CollectionId collection, uint64_t revision);
  // Change streams will show the changed documents as replaced.
  void MarkAsReplaced() { replaced_ = true; }
  void Clear();

  // ---- for statements -------------------------------------------------------------------------------------------------

  // Whether another document of this set has had one of the change's unique values.
  bool MayCollide(CollectionId collection, const v1::EvaluatedChange& change) const;
  // The last version; empty: deleted. nullopt: the set has not changed the document.
  std::optional<std::string> Find(const Key& key) const;
  // With the last version of each, unless that is a deletion.
  void ForEachDocument(CollectionId collection, const std::function<void(const Key&, std::string_view)>& take) const;
  // The step of the collection's last change. 0: it has none.
  Step LastStepOf(CollectionId collection) const;
  // Adds these documents to `own`, as they were at the step.
  void AddNamed(CollectionId collection, const routing::DocumentNames& names, Step step,
                v1::ShardEvaluateRequest* request) const;
  // Adds the changes after the step `from`, up to `until`, whose shard keys are wanted; null wants all. Of a document's, only the
  // last. Returns the step that it has reached, which is `until` unless there are more than `most`.
  Step AddBetween(CollectionId collection, Step from, Step until,
                  const std::function<bool(std::string_view)>& is_wanted, TransactionSizes::Size most,
                  v1::ShardEvaluateRequest* request) const;

  // ---- for the commit (write_set_commit.cc) ---------------------------------------------------------------------------

  // Documents that follow each other and lie on one shard, by the first of them.
  struct Stretch {
    std::string shard;
    const Entry* first = nullptr;
    bool operator==(const Stretch&) const = default;
  };
  using Placement = std::vector<Stretch>;
  // nullopt: a collection is dropped or replaced.
  std::optional<Placement> PlacementIn(const routing::ChunkMap& map) const;
  // The documents of one log entry. It is valid until Clear.
  using Piece = std::vector<const Entry*>;
  // By shard. With `most`, a shard may have several, and its deletes come first.
  std::map<std::string, std::vector<Piece>> Divide(const Placement& placement,
                                                   std::optional<TransactionSizes::Size> most) const;
  // Sets the changes of the piece, by chunk. REQUIRES: the map has a placement.
  void AddTo(const routing::ChunkMap& map, const Piece& piece,
             google::protobuf::RepeatedPtrField<v1::WriteEntry>* parts) const;
  // The locks of the changes on this shard, by copy. The map needs no placement.
  void AddLocksTo(const routing::ChunkMap& map, std::string_view shard,
                  google::protobuf::RepeatedPtrField<v1::CopyLocks>* locks) const;

  size_t documents() const { return documents_.size(); }
  // Of all versions that are kept.
  size_t document_bytes() const { return document_bytes_; }
  // The same with keys and retry records.
  size_t bytes() const { return document_bytes_ + other_bytes_; }
  bool Exceeds(TransactionSizes::Size size) const { return documents() > size.documents || bytes() > size.bytes; }
  // What it costs to tell each write: in all, and at most for one document.
  size_t bytes_of_writes() const { return bytes_of_writes_; }
  size_t most_bytes_of_writes() const { return most_bytes_of_writes_; }
  // All that, with this object's own structures.
  size_t MemoryBytes() const {
    return bytes() + bytes_of_writes_ + documents_.size() * 320 + unique_values_.size() * 32;
  }

 private:
  using KeyView = std::tuple<CollectionId, std::string_view, std::string_view>;
  struct KeyOrder {
    using is_transparent = void;
    bool operator()(const KeyView& a, const KeyView& b) const { return a < b; }
  };

  static void Describe(const Key& key, const Version& version, v1::Change* change);
  // Call it before the document gets its new version.
  void AddWrite(v1::EvaluatedChange* change, Document* document);
  // As v1::Change::half_of_move.
  v1::ChangeNote::Kind HalfOfMove(const Key& key) const;
  void AddToCommit(const Entry& entry, v1::WriteEntry* part) const;

  std::map<Key, Document, KeyOrder> documents_;
  std::map<std::pair<CollectionId, Step>, const Entry*> steps_;  // of the versions that statements have made
  absl::flat_hash_map<uint64_t, const Key*> unique_values_;      // with the document that has taken each one last
  std::map<Key, std::set<std::string>> retries_;   // of documents that have changed their shard key, by the new one
  std::map<Key, std::string> first_keys_;          // of the same, by the new one
  std::map<Key, std::string> last_keys_;           // the reverse
  std::optional<v1::WriteStep> begun_update_;      // the next insert completes it
  std::map<CollectionId, uint64_t> validated_;     // the least revision
  std::map<CollectionId, uint64_t> with_entries_;  // the same
  std::map<CollectionId, uint64_t> names_;         // the same
  std::pair<CollectionId, uint64_t> writer_;
  std::set<std::string> first_retries_;
  std::multiset<Step> pinned_;
  std::optional<v1::WriteAuthor> author_;
  Step step_ = 0;
  size_t document_bytes_ = 0;
  size_t other_bytes_ = 0;
  size_t bytes_of_writes_ = 0;
  size_t most_bytes_of_writes_ = 0;
  bool replaced_ = false;
  bool lacks_tickets_ = false;
  uint64_t batch_ = 0;
  uint32_t longest_delay_ = 0;
  std::optional<v1::RetryId> first_open_;
  std::optional<v1::WriteTickets> tickets_;
};

}  // namespace terrane::proxy
