// The documents that a request to a shard names by their full keys. Pure.
#pragma once

#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "terrane/v1/shard.pb.h"

namespace terrane::routing {

// Pairs of encoded shard key and id.
using DocumentNames = std::vector<std::pair<std::string_view, std::string_view>>;

// Empty: the request searches. Otherwise it reads and changes only these documents. The result refers to the request.
template <typename Request>
DocumentNames NamedDocuments([[maybe_unused]] const Request& request) {
  DocumentNames names;
  if constexpr (std::is_same_v<Request, v1::ShardWriteRequest>) {
    for (const v1::WriteStatement& one : request.statements()) {
      if (one.scope() != v1::WriteStatement::NAMED && one.listed().empty()) return {};
      if (one.listed().empty()) names.emplace_back(one.shard_key(), one.id());
      for (const v1::ListedMatch& listed : one.listed()) names.emplace_back(listed.shard_key(), listed.id());
    }
  } else if constexpr (std::is_same_v<Request, v1::ShardInsertRequest>) {
    for (const v1::Change& one : request.documents()) names.emplace_back(one.shard_key(), one.id());
  } else if constexpr (std::is_same_v<Request, v1::ShardBulkRequest>) {
    for (const auto& one : request.operations()) names.emplace_back(one.key().shard_key(), one.key().id());
  } else if constexpr (requires { request.key(); }) {
    if (!request.key().id().empty()) names.emplace_back(request.key().shard_key(), request.key().id());
  }
  return names;
}

}  // namespace terrane::routing
