// Decides on which shards of a new cluster the chunks of a backup lie. Pure.
#pragma once

#include <cstddef>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "terrane/v1/backup_archive.pb.h"

namespace terrane::tools {

class RestoreLayout {
 public:
  using TagsOfShards = std::map<std::string, std::set<std::string>>;

  // `shards`: those of the new cluster that take chunks; at least one.
  RestoreLayout(const v1::ArchivedCatalog& saved, const TagsOfShards& shards);

  // kFailedPrecondition: neither tags nor names say where a zone belongs.
  const absl::Status& status() const { return status_; }
  // The tags that the restore adds. A shard without tags of the backup gets those that its namesake had, unless the new
  // cluster has given them to other shards.
  const TagsOfShards& new_tags() const { return new_tags_; }
  bool HasZone(const std::string& tag) const { return zones_.contains(tag); }
  std::vector<std::string> ShardsOf(const std::string& tag) const {
    return HasZone(tag) ? zones_.at(tag).shards : std::vector<std::string>();
  }
  // The shard that takes the place of a saved one, with its pinned chunks. It is in the same zones, and has the same name
  // unless both clusters have equally many shards. Empty: there is none.
  std::string SuccessorOf(const std::string& saved) const;
  // With equally many shards, a chunk goes to the successor of its shard. Otherwise only a pinned one does. The others go
  // to the shards in turn; those of a zone to the shards with its tag.
  const std::string& Place(const v1::Collection& collection, const v1::Chunk& chunk);

 private:
  struct Turns {
    std::vector<std::string> shards;
    size_t next = 0;
  };

  void FindZones(const TagsOfShards& saved, const TagsOfShards& shards);
  void FindSuccessors(const TagsOfShards& saved);

  bool same_number_;
  absl::Status status_;
  TagsOfShards new_tags_;
  std::map<std::string, std::string> successors_;
  Turns all_;
  std::map<std::string, Turns> zones_;
};

}  // namespace terrane::tools
