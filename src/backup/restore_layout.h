// Decides on which shards of a new cluster the chunks of a backup lie. Pure.
#pragma once

#include <cstddef>
#include <map>
#include <string>
#include <vector>

#include "terrane/v1/backup_archive.pb.h"

namespace terrane::tools {

class RestoreLayout {
 public:
  // `shards`: those of the new cluster; at least one.
  RestoreLayout(const v1::ArchivedCatalog& saved, std::vector<std::string> shards);

  // The shard that takes the place of a saved one, with its tags and pinned chunks: that of the same name, or any other if
  // both clusters have equally many. Empty: there is none.
  std::string SuccessorOf(const std::string& saved) const;
  // With equally many shards, a chunk goes to the successor of its shard. Otherwise only a pinned one does. The others go
  // to the shards in turn; those of a zone to the shards with its tag, if there are any.
  const std::string& Place(const v1::Collection& collection, const v1::Chunk& chunk);

 private:
  struct Turns {
    std::vector<std::string> shards;
    size_t next = 0;
  };

  bool same_number_;
  std::map<std::string, std::string> successors_;
  Turns all_;
  std::map<std::string, Turns> zones_;
};

}  // namespace terrane::tools
