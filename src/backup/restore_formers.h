// A resharding gives a collection another id, and its documents other keys. A base may have the documents only under an
// earlier id. This file finds those ids, and joins their proofs. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <vector>

#include "absl/status/status.h"
#include "terrane/v1/backup_archive.pb.h"

namespace terrane::tools {

// A collection as it was up to a resharding.
struct FormerCollection {
  v1::KeySwitch end;
  std::vector<v1::Chunk> chunks;  // at least one
};
// By the id at the moment of the restore. The base has the first one of each list, or that one began empty.
using FormerCollections = std::map<uint32_t, std::vector<FormerCollection>>;

// `changes` are all of the base up to the moment. A former collection gets its chunks from the first of `saved` that has it.
// The first one of those is the catalog of the base's copy.
FormerCollections FindFormers(const v1::Catalog& at_moment, const std::vector<v1::CatalogChange>& changes,
                              const std::vector<const v1::Catalog*>& saved);

// Adds their ids as collections, and their chunks. The chunks stay in the order of collection and key.
v1::Catalog WithFormers(v1::Catalog catalog, const FormerCollections& formers);

// `proofs` has what the copy and the changes add up to for each id. Afterwards it has only the digests of the moment.
// kDataLoss: a sum differs from the digest at its switch. The proofs are joined all the same.
absl::Status JoinProofs(const FormerCollections& formers, std::map<uint32_t, v1::Digest>* proofs);

}  // namespace terrane::tools
