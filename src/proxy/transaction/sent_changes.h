// Which changes of a large transaction its shards keep (v1::KeptChanges). So a search brings only the new ones. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <tuple>

#include "proxy/transaction/write_set.h"

namespace terrane::proxy {

class SentChanges {
 public:
  // `seed` makes the names differ from those of all other transactions.
  explicit SentChanges(uint64_t seed) : next_name_(seed) {}

  struct Search {
    std::string shard;
    CollectionId collection;
    WriteSet::Step step = WriteSet::kLatest;  // that it sees
  };
  // Sets `own` and `kept`. The shard gets only what `map` places on it. So the request's routes must not be newer.
  void AddTo(const WriteSet& changes, const Search& search, std::shared_ptr<const routing::ChunkMap> map,
             TransactionSizes::Size most, v1::ShardEvaluateRequest* request);
  // The shard has answered that request. `is_kept`: it had what the request built on.
  void NoteAnswer(const v1::KeptChanges& sent, bool is_kept);

 private:
  struct Kept {
    uint64_t name = 0;
    std::shared_ptr<const routing::ChunkMap> map;  // that has chosen its documents
  };

  // A cursor that sees an earlier step has changes of its own.
  std::map<std::tuple<std::string, CollectionId, WriteSet::Step>, Kept> kept_;
  std::map<uint64_t, WriteSet::Step> reached_;  // by name
  uint64_t next_name_;
};

}  // namespace terrane::proxy
