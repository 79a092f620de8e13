#include "proxy/transaction/sent_changes.h"

#include <algorithm>
#include <utility>

namespace terrane::proxy {

void SentChanges::AddTo(const WriteSet& changes, const Search& search, std::shared_ptr<const routing::ChunkMap> map,
                        TransactionSizes::Size most, v1::ShardEvaluateRequest* request) {
  const CollectionId collection = search.collection;
  const WriteSet::Step last = changes.LastStepOf(collection);
  const WriteSet::Step until = std::min(last, search.step);
  Kept& kept = kept_[{search.shard, collection, until == last ? WriteSet::kLatest : until}];
  // A shard refuses a route that is older than its chunk. So it serves no document that this map places elsewhere.
  if (kept.map == nullptr || kept.map->FindCollection(collection) != map->FindCollection(collection)) {
    reached_.erase(kept.name);
    kept = {++next_name_, std::move(map)};
  }
  const auto is_there = [&](std::string_view shard_key) {
    const routing::ChunkRoute* const route = kept.map->Find(collection, shard_key);
    return route == nullptr || route->shard == search.shard;
  };
  v1::KeptChanges& sent = *request->mutable_kept();
  sent.set_name(kept.name);
  sent.set_from(reached_[kept.name]);
  sent.set_until(changes.AddBetween(collection, sent.from(), until, is_there, most, request));
  sent.set_more_follow(sent.until() < until);
}

void SentChanges::NoteAnswer(const v1::KeptChanges& sent, bool is_kept) {
  reached_[sent.name()] = is_kept ? sent.until() : 0;
}

}  // namespace terrane::proxy
