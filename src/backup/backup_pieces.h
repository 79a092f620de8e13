// Decides what an unfinished copy still lacks. Pure.
//
// A piece is a BackupManifest of some chunks of one collection: `catalog.chunks`, their digests, and the files with their
// documents. Chunks may move, split and merge between the reads of two pieces.
#pragma once

#include <vector>

#include "terrane/v1/backup.pb.h"

namespace terrane::tools {

// Returns the chunks of the catalog that must still be read, in its order. Removes the pieces that do not fit to them: those
// of dropped collections, those that overlap a later piece, and those that hold a part of a returned chunk.
std::vector<v1::Chunk> ChunksToRead(const v1::Catalog& catalog, std::vector<v1::BackupManifest>* pieces);

// Joins pieces that leave nothing to read. The chunks of the result are those of the pieces, by collection and key.
v1::BackupManifest JoinPieces(v1::Catalog catalog, const std::vector<v1::BackupManifest>& pieces);

}  // namespace terrane::tools
