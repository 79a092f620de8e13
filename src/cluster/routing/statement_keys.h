// The shard keys that a statement of a write concerns. Pure.
#pragma once

#include <string>

#include "cluster/routing/range_proto.h"
#include "common/base/key_range.h"
#include "document/key_encoding.h"
#include "terrane/v1/shard.pb.h"

namespace terrane::routing {

inline bool NamesShardKey(const v1::WriteStatement& statement) {
  return statement.scope() == v1::WriteStatement::NAMED || statement.scope() == v1::WriteStatement::FIRST_OF_KEY;
}

inline const std::string& FirstKeyOf(const v1::WriteStatement& statement) {
  return NamesShardKey(statement) ? statement.shard_key() : statement.range().min();
}

inline KeyRange KeysOf(const v1::WriteStatement& statement) {
  if (!NamesShardKey(statement)) return FromProto(statement.range());
  return {statement.shard_key(), document::PrefixEnd(statement.shard_key())};
}

inline bool LiesIn(const v1::WriteStatement& statement, const KeyRange& range) {
  return NamesShardKey(statement) ? range.Contains(statement.shard_key()) : range.Contains(KeysOf(statement));
}

}  // namespace terrane::routing
