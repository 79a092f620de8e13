// The sizes of collections, from the running digests of their chunks. They count documents and keys before compression.
// The shards estimate the use of their disks.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "proxy/mongo/command.h"
#include "terrane/v1/cluster.pb.h"

namespace terrane::mongo {

struct Size {
  void Add(const v1::ChunkInfo& chunk) {
    documents += chunk.digest().documents().count();
    bytes += chunk.digest().documents().bytes();
    ++chunks;
  }
  void Add(const v1::DiskUse& use) {
    stored_bytes += use.documents();
    index_bytes += use.indexes();
    for (const auto& [id, more] : use.by_index()) of_index[id] += more;
  }
  int64_t Stored() const { return stored_bytes == 0 ? bytes : stored_bytes; }  // older shards do not say it
  int64_t OnDisk() const { return Stored() + index_bytes; }
  int64_t Average() const { return documents == 0 ? 0 : bytes / documents; }

  int64_t documents = 0;
  int64_t bytes = 0;
  int64_t chunks = 0;
  int64_t stored_bytes = 0;
  int64_t index_bytes = 0;
  std::map<uint32_t, int64_t> of_index;
};

struct CollectionSizes {
  Size total;
  std::map<std::string, Size> shards;
  std::vector<v1::Index> indexes;
  v1::CollectionOptions options;
};

// Of command.collection. kUnavailable: one of its shards does not answer.
Task MeasureCollection(Command& command, CollectionSizes* sizes);

// The field `scale`, by which sizes are divided.
int64_t ReadScale(Arguments& arguments);
// The fields that collStats and $collStats have in common.
Builder StorageStats(const Size& size, const CollectionSizes& all, int64_t scale);

}  // namespace terrane::mongo
