// Types for the ids and numbers of docs/reference/glossary.md.
#pragma once

#include <compare>
#include <cstdint>
#include <string>

#include "common/base/strong_id.h"

namespace terrane {

// Index of an entry in a shard's Raft log; the first is 1. 0: before all entries. Also the key of the oplog.
using Position = StrongId<struct PositionTag>;
// Number of a Raft election.
using Term = StrongId<struct TermTag>;
// Version of a chunk's ownership. The metadata service raises it by one when the owner changes and when a fence is
// given up.
using Token = StrongId<struct TokenTag>;
// The data of a chunk on one shard. Each move makes a new copy with a new id, which is never used again. 0: none.
using CopyId = StrongId<struct CopyIdTag, uint32_t>;
// Given out by the metadata service in ascending order. 0: none.
using MigrationId = StrongId<struct MigrationIdTag>;
// Number of a try to switch a chunk; begins with 1.
using Attempt = StrongId<struct AttemptTag, uint32_t>;
// One attempt of one move. Every step of a switch names it, and is refused once another attempt has begun.
struct MoveRef {
  MigrationId id;
  Attempt attempt;
  friend auto operator<=>(const MoveRef&, const MoveRef&) = default;
};
// Given out by the metadata service when a collection is created; never used again.
using CollectionId = StrongId<struct CollectionIdTag, uint32_t>;
// Version of the metadata service's state. Grows with each command.
using Revision = StrongId<struct RevisionTag>;

// Member of a Raft group; begins with 1. 0: none.
using ReplicaId = StrongId<struct ReplicaIdTag>;

// Name of a shard, such as "s1".
using ShardName = std::string;

}  // namespace terrane
