// What a global unique index promises. The ledger follows the shards' logs, where a commit counts when it is decided.
//
//   owners    Once the index is ready, no value has two documents.
//   entries   Once they are filled, each value's entry names its document, and is not about to expire.
//   effects   A write changes one document once, however often it is sent. With `multi`, it changes each one once.
//   answers   What is acknowledged has happened, and a repeated write reports what has happened before. A value is refused
//             only if a document has had it meanwhile. A search by a value finds a document that has had it all the time.
//             A short read also finds a value that passes from one document to another in a commit.
//   upserts   Equal upserts insert one document.
//
// A document is {_id, k: shard key, v: unique value, w: number of its last write, n: count of updates, g: filter of upserts}.
#pragma once

#include <functional>
#include <map>
#include <set>
#include <string>
#include <tuple>
#include <vector>

#include "cluster/routing/global_entry.h"
#include "metadata/state/state.h"
#include "simulation/system_world.h"
#include "terrane/v1/shard_log.pb.h"

namespace terrane::simulation {

// On `v`, and sparse.
v1::Index IndexOfValues();
// 0: the document lacks the field.
int64_t NumberIn(std::string_view bson, std::string_view field);

class UniqueLedger {
 public:
  using Place = std::pair<std::string, std::string>;  // encoded shard key and id
  struct Intent {
    int64_t sought = 0;  // the value in its filter, if that has nothing else
    int64_t taken = 0;   // the value that it writes; 0: none, or it depends on the document
    bool multi = false;
  };

  explicit UniqueLedger(World* world) : world_(*world) {}

  void MetadataApplied(const metadata::State& state);
  // `leader_lags` tells later whether only followers have applied the entry.
  void Applied(const std::string& shard, const v1::ShardEntry& entry, std::function<bool()> leader_lags);

  // `number` is also that of the statement's RetryId.
  void Begin(int64_t number, const Intent& intent);
  // The answers to a try that was sent at this time.
  void Changed(int64_t number, Time sent, int64_t documents);
  void Refused(int64_t number, Time sent);
  void RefusedAsDuplicate(int64_t number, Time sent);
  void FoundNothing(int64_t number);
  // The same for a read, which shows one moment.
  void ReadNothing(int64_t number, Time sent);
  // After a sweep and a scan, during which no document has changed.
  void CheckAtEnd(const std::vector<std::string>& scanned);

  const metadata::State& state() const { return state_; }
  // Without a name if there is none.
  const v1::Index& index() const { return index_; }
  bool IsEnforced() const { return !index_.name().empty() && index_.state() == v1::Index::READY; }
  bool had_duplicates() const { return had_duplicates_; }
  Time last_change() const { return last_change_; }
  const std::map<Place, std::string>& documents() const { return documents_; }

 private:
  // A client can know of it when the leader has applied it, or has answered before that.
  struct Effect {
    int64_t write = 0;
    std::function<bool()> leader_lags;
  };
  struct Request {
    Intent intent;
    Time began{};
    bool overlaps_release = false;  // no client could know yet that the taken value was free
    int64_t known_taker = 0;        // the acknowledged write that had given the sought value to its document
    std::map<Place, Time> effects;
    int64_t acknowledged = 0;  // documents
  };
  struct UniqueValue {
    std::string name;                 // of its entry
    std::map<Place, int64_t> owners;  // with the write that has made them so
    Time freed{};
    Time vacant{};  // when a commit has last left it without a document
    Effect release;
  };

  void Commit(const std::vector<v1::WriteEntry>& parts);
  void NoteDeletion(const std::vector<v1::WriteEntry>& parts, const Place& place);
  void NoteEffect(int64_t number, const Place& place);
  // Empty: it is deleted.
  void Store(const Place& place, const std::string& bson);
  void StoreEntry(uint32_t entries, const std::string& bson);
  void CheckValues();

  World& world_;
  metadata::State state_;
  uint32_t collection_ = 0;
  v1::Index index_;
  // By shard and attempt, and then by piece.
  std::map<std::tuple<std::string, std::string, int64_t>, std::map<uint32_t, v1::PrepareEntry>> prepared_;
  std::map<Place, std::string> documents_;
  std::map<uint32_t, std::map<std::string, routing::GlobalEntry>> entries_;  // by hidden collection and name
  std::map<int64_t, UniqueValue> values_;
  std::set<int64_t> upserted_;                  // `g` of the documents
  std::map<std::string, int64_t> key_changes_;  // by id
  std::map<int64_t, Request> requests_;
  bool had_duplicates_ = false;
  Time last_change_{};
  Effect effect_;  // the latest
};

}  // namespace terrane::simulation
