// What a shard has read for an answer. Pure.
#pragma once

#include "common/base/ids.h"
#include "common/base/search_work.h"
#include "terrane/v1/shard.pb.h"

namespace terrane::proxy {

inline SearchWork WorkByKey(CollectionId collection, int64_t documents) {
  return {.keys = documents, .documents = documents, .matches = documents, .indexes = {{collection.value(), 0, ""}}};
}

inline SearchWork WorkFor(CollectionId collection, const v1::ShardGetResponse& response) {
  return WorkByKey(collection, response.document().empty() ? 0 : 1);
}

template <typename Response>
SearchWork WorkFor(CollectionId collection, const Response& response) {
  if constexpr (requires { response.work(); }) {
    if (response.has_work()) {
      const v1::SearchWork& told = response.work();
      SearchWork work{told.keys(), told.documents(), told.matches(), told.scans(), told.sorts(), {}};
      for (const v1::SearchWork::Index& index : told.indexes())
        work.Use({collection.value(), index.id(), index.name()});
      return work;
    }
  }
  if constexpr (std::is_same_v<Response, v1::ShardWriteResponse>) {
    int64_t matched = 0;
    for (const v1::WriteResult& result : response.results()) matched += result.counts().matched();
    if (!response.results().empty() && response.results(0).has_counts()) return WorkByKey(collection, matched);
  }
  if constexpr (requires { response.matched() + response.deleted(); })
    return WorkByKey(collection, std::max(response.matched(), response.deleted()));
  return {};
}

}  // namespace terrane::proxy
