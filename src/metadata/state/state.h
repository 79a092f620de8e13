// The state of the metadata service: collections, chunks with their owners and tokens, shards, moves and settings.
//
// Pure: no thread, clock or disk. Only Apply changes it; the same commands in the same order produce the same state on
// every node. Each command names its precondition, such as token, stage and attempt, so late or repeated commands are
// refused. Not thread-safe; its host (state_machine.h) has a lock.
//
// Invariants, checked by invariants.h:
//   M1  The chunks of a collection fill the key space without gaps and overlaps.
//   M2  The token of a key never decreases; otherwise an old owner could return (trap T06). One token of one key
//       never names two owners.
//   M3  A copy id is issued once. Only CreateCollection, the commit of its move, or the replacement of a lost chunk
//       makes a copy an owner. The moves of a merge or batch fill different ranges of one copy.
//   M4  A chunk is in at most one move. Until the commit, the move's record names the chunk's range, owner, copy and
//       token.
//   M5  Ids of collections, copies and moves only grow. All issued ids are below the next one.
//   M6  The record of a move is removed only after the move has ended. From then on its id is below `dead_below`, so a
//       missing record never means that nothing was committed (trap T64).
//   M7  A removed shard never registers again. Each chunk that it still has in the map has an heir.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "cluster/access/roles.h"
#include "common/base/ids.h"
#include "common/limits/epochs.h"
#include "common/limits/feature_level.h"
#include "metadata/state/archives.h"
#include "metadata/state/catalog_history.h"
#include "metadata/state/chunk_table.h"
#include "metadata/state/former_collections.h"
#include "metadata/state/step_table.h"
#include "terrane/v1/metadata.pb.h"
#include "terrane/v1/metadata_state.pb.h"

namespace terrane::metadata {

// The part of a collection's name before the first dot.
std::string_view DatabaseOf(std::string_view collection);
// The shard key of unsharded collections, {_id: 1}.
std::string UnshardedKey();
// The message for each use of a removed shard.
std::string WasRemoved(std::string_view shard);

// Number of request ids that are remembered. Requests are repeated within seconds.
inline constexpr size_t kRememberedRequests = 4096;
inline constexpr size_t kKeptHistory = 500;
inline constexpr size_t kKeptNameChanges = 10'000;
void AddNameChange(const v1::NameChange& change, v1::RecentNameChanges* recent);
inline constexpr size_t kKeptSchemaChanges = 2000;
inline constexpr int64_t kDefaultMaxPauseMs = 2000;

// The effect of a command.
struct Applied {
  v1::CommandResult result;
  // Routes for proxies, with the new revision. Contains only the revision if there is nothing to tell.
  v1::WatchEvent delta;
  std::vector<uint64_t> migrations;   // records that were added, changed or removed
  std::vector<uint32_t> collections;  // the same for collections
  bool settings = false;              // a setting has changed
  bool rebuilt = false;               // the whole state is another one
  bool HasRoutes() const {
    return delta.collections_size() + delta.dropped_collections_size() + delta.chunks_size() + delta.shards_size() >
               0 ||
           !delta.removed_shards().empty() || delta.has_users() || delta.feature_level() != 0 ||
           !delta.compatibility().empty() || !delta.certificates().empty() || delta.has_query_blocks() ||
           delta.has_request_settings();
  }
};

class State {
 public:
  struct CollectionEntry {
    v1::Collection record;
    ChunkTable chunks;  // see M1
  };

  State() = default;
  State(State&&) = default;
  State& operator=(State&&) = default;

  // Applies a command. A refused command changes nothing; its result contains a code. Each command that changes
  // something raises the revision by one.
  Applied Apply(const v1::MetadataCommand& command);

  // ---- reading; pointers are valid until the next Apply ----
  Revision revision() const { return Revision(revision_); }
  const std::string& cluster() const { return cluster_; }
  uint64_t dead_below() const { return dead_below_; }
  // Ids from here on were never issued.
  uint32_t next_copy_id() const { return next_copy_id_; }
  uint64_t next_migration_id() const { return next_migration_id_; }
  // Of the cluster (common/feature_level.h). Never decreases.
  uint32_t feature_level() const { return feature_level_; }
  // By name. Ignores collections that are being dropped.
  const CollectionEntry* FindCollection(std::string_view name) const;
  const CollectionEntry* FindCollection(CollectionId id) const;
  const std::map<uint32_t, CollectionEntry>& collections() const { return collections_; }
  // The listed ones, by name. Empty `database`: all.
  std::vector<const CollectionEntry*> CollectionsIn(std::string_view database) const;
  // Those that are being created or dropped, or have the record of a resharding. They are few, however many others there are.
  std::vector<const CollectionEntry*> UnsettledCollections() const;
  // Those that have a global index or its entries, unless they are being dropped.
  std::vector<const CollectionEntry*> CollectionsOfGlobalIndexes() const;
  // The hidden collections that an index uses.
  std::set<uint32_t> UsedEntries() const;
  // The chunk that contains `key`; null if the collection is unknown.
  const v1::Chunk* FindChunk(CollectionId collection, std::string_view key) const;
  const v1::Shard* FindShard(std::string_view name) const;
  const std::map<std::string, v1::Shard, std::less<>>& shards() const { return shards_; }
  const std::map<std::string, v1::Shard, std::less<>>& removed_shards() const { return removed_shards_; }
  bool IsRemoved(std::string_view shard) const { return removed_shards_.contains(shard); }
  // By id. Each chunk of a removed shard, and each one with a forced rollback, is here until its heir owns it.
  const std::map<uint64_t, v1::LostChunk>& lost_chunks() const { return lost_chunks_; }
  bool IsLost(const v1::Chunk& chunk) const;
  // By shard.
  const std::map<std::string, v1::Loss>& losses() const { return losses_; }
  uint32_t epoch() const { return EpochOf(revision_); }
  // Whether no shard has ever registered.
  bool IsBlank() const { return shards_.empty() && removed_shards_.empty(); }
  const std::deque<v1::PlacementEvent>& history() const { return history_; }
  // By number. Retired ones stay, so that they are refused and their numbers are not used again.
  const std::multimap<uint64_t, v1::NodeRecord>& nodes() const { return nodes_; }
  const std::deque<v1::PlacementEvent>& node_history() const { return node_history_; }
  // All changes of names with a later hybrid time than names_known_after(), oldest first.
  const std::deque<v1::NameChange>& name_changes() const { return name_changes_; }
  const std::deque<v1::SchemaChange>& schema_changes() const { return schema_changes_; }
  uint64_t schemas_known_after() const { return schemas_known_after_; }
  uint64_t names_known_after() const { return names_known_after_; }
  const CatalogHistory& catalog_history() const { return catalog_history_; }
  const FormerCollections& former_collections() const { return former_collections_; }
  const StepTable& steps() const { return steps_; }
  // Moves of shards, by id: all that have not ended, and the last ones that have.
  const std::map<uint64_t, v1::Job>& jobs() const { return jobs_; }
  const Archives& archives() const { return archives_; }
  const v1::Migration* FindMigration(uint64_t id) const;
  // Whether the move waits for its turn among those of a batch.
  bool WaitsInBatch(const v1::Migration& record) const;
  const std::map<uint64_t, v1::Migration>& migrations() const { return migrations_; }
  std::string Setting(std::string_view name) const;
  // Of a recent command with this request id that has succeeded.
  std::optional<v1::CommandResult> ResultOf(const std::string& request_id) const;
  const std::map<std::string, std::string, std::less<>>& settings() const { return settings_; }
  const std::map<std::string, v1::User, std::less<>>& users() const { return users_; }
  const access::CustomRoles& roles() const { return roles_; }
  // By the id of the shape.
  const std::map<std::string, v1::QueryBlock, std::less<>>& query_blocks() const { return query_blocks_; }
  // As in v1::MetadataState.
  const v1::LibraryVersions& libraries() const { return libraries_; }
  int64_t libraries_since_ms() const { return libraries_since_ms_; }
  // All routes that proxies may see, as one event.
  v1::WatchEvent Routes() const;
  size_t chunk_count() const;
  // Whether users see the collection. They do not while it is being dropped, or is going to replace another one.
  static bool IsListed(const v1::Collection& collection);
  // The shard with the unsharded collections of this database; empty if there are none.
  std::string HomeOfDatabase(std::string_view database) const;
  // The number of chunks of each shard. Does not contain shards without chunks.
  const std::map<std::string, int64_t>& ChunksOfShards() const { return chunks_of_shards_; }

  // ---- the whole state ----
  v1::MetadataState ToProto() const;
  // What the shards keep for a rebuild (v1::MetadataCopy).
  v1::MetadataState CopyForShards() const;
  // kDataLoss: the state violates an invariant; the message names it.
  static absl::StatusOr<State> FromProto(const v1::MetadataState& proto);

 private:
  friend class Transition;
  // Call it after the collection has changed.
  void SortOut(uint32_t collection);
  // The part of ToProto that CopyForShards has too.
  v1::MetadataState WithoutChunksAndHistories() const;
  void WriteUsers(v1::UserList* list) const;
  v1::RequestSettings SettingsForRequests() const;
  void WriteQueryBlocks(v1::QueryBlockList* list) const;

  uint64_t revision_ = 0;
  uint32_t next_collection_id_ = 1;
  uint32_t next_copy_id_ = 1;
  uint64_t next_migration_id_ = 1;
  uint64_t dead_below_ = 1;
  uint32_t feature_level_ = kFirstFeatureLevel;
  std::string cluster_;
  std::map<uint32_t, CollectionEntry> collections_;
  std::map<std::string, uint32_t, std::less<>> names_;  // without collections that are being dropped
  std::set<uint32_t> unsettled_;                        // follows from collections_
  std::set<uint32_t> of_global_indexes_;                // so does this
  std::map<std::string, v1::Shard, std::less<>> shards_;
  std::map<std::string, v1::Shard, std::less<>> removed_shards_;  // never in shards_ again
  std::map<std::string, int64_t> chunks_of_shards_;               // follows from collections_
  std::map<uint64_t, v1::LostChunk> lost_chunks_;
  std::deque<v1::PlacementEvent> history_;
  std::multimap<uint64_t, v1::NodeRecord> nodes_;
  std::deque<v1::PlacementEvent> node_history_;
  std::deque<v1::NameChange> name_changes_;  // their times grow
  std::deque<v1::SchemaChange> schema_changes_;
  uint64_t schemas_known_after_ = 0;
  uint64_t names_known_after_ = 0;
  CatalogHistory catalog_history_;        // from feature level 20 on
  StepTable steps_;                       // from feature level 21 on
  FormerCollections former_collections_;  // from feature level 21 on
  v1::LibraryVersions libraries_;
  int64_t libraries_since_ms_ = 0;
  std::map<uint64_t, v1::Migration> migrations_;
  std::map<uint64_t, v1::Job> jobs_;  // this field and the next two: from feature level 21 on
  Archives archives_;
  std::map<std::string, v1::Loss> losses_;
  std::map<std::string, std::string, std::less<>> settings_;
  std::map<std::string, v1::QueryBlock, std::less<>> query_blocks_;
  std::map<std::string, v1::User, std::less<>> users_;     // by their full names
  access::CustomRoles roles_;                              // each custom role of a user or role is here
  std::unordered_map<std::string, std::string> requests_;  // id -> serialized CommandResult
  std::deque<std::string> request_order_;                  // oldest first
};

}  // namespace terrane::metadata
