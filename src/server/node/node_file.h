// D/node says what a node of `terrane serve` is: its number, its roles and their directories. Text, so that people can
// read it.
#pragma once

#include <cstdint>
#include <filesystem>
#include <functional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "common/base/mutex.h"
#include "raft/replication/replicated_log.h"

namespace terrane::node {

struct NodeFile {
  static constexpr char kName[] = "node";
  static constexpr char kMetadataFolder[] = "metadata";

  std::string cluster;          // id of the cluster
  uint64_t number = 1;          // also of its replicas, in each group
  std::string address;          // at which others reach it
  std::string listen;           // where it listened when it last started
  std::string shard = "s1";     // of which it has a replica; empty: it is a spare
  std::string metadata_folder;  // of its metadata node, in D; empty: it has none
  std::string shard_folder;     // of its replica, in D

  // Whether its groups contain it. Until then a founder creates them, and any other node asks to be added.
  bool member = false;
  // Until then: the members of the groups that it joins, without itself. Empty: it founds the group.
  std::vector<replication::Member> metadata_members;
  std::vector<replication::Member> shard_members;
  // If it has no metadata node: those that there were when it joined.
  std::vector<replication::Member> metadata_contacts;
  // Another cluster has called this founder as its member, after or before clients had stored something here.
  enum class Claim { kNone, kUsed, kUnused };
  Claim claim = Claim::kNone;
  // Folders in D that are still to be removed, with commas between them.
  std::string discarded;
  // The node whose place it takes, until that is removed. 0: none.
  uint64_t replaces = 0;

  std::string id;               // random; the metadata service knows the directory by it
  bool registered = false;      // it has accepted this id
  int64_t address_version = 0;  // grows with each new address
  // The node planner has chosen it as the first member of `shard`, which does not list it yet.
  bool begins_shard = false;
  // Positions in the logs of its groups at which the metadata service has listed it as a member. 0: not yet.
  uint64_t in_metadata_since = 0;
  uint64_t in_shard_since = 0;
  uint32_t epoch = 0;  // the latest one of the metadata service that it knows

  // Also gives a file its id.
  void SetAddress(const std::string& now_at);

  // The cluster began with this node.
  bool IsFounder() const {
    return epoch == 0 && !metadata_folder.empty() && metadata_members.empty() && shard_members.empty();
  }

  std::vector<std::string> DiscardedFolders() const;

  // kNotFound: there is none. kDataLoss: it is damaged. kFailedPrecondition: a newer version has written it.
  static absl::StatusOr<NodeFile> Load(const std::filesystem::path& directory);
  // Atomic and durable.
  absl::Status Save(const std::filesystem::path& directory) const;
  std::string ToText() const;
};

// The file of a running node, which several of its threads change. Thread-safe.
class StoredNodeFile {
 public:
  StoredNodeFile(std::filesystem::path directory, NodeFile saved)
      : directory_(std::move(directory)), file_(std::move(saved)) {}

  NodeFile Get() const;
  // Durable on return. After an error, nothing has changed.
  absl::Status Change(const std::function<void(NodeFile*)>& change);

 private:
  const std::filesystem::path directory_;
  mutable Mutex mutex_;
  NodeFile file_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace terrane::node
