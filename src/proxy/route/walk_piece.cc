#include "proxy/route/walk_piece.h"

#include <algorithm>
#include <utility>

#include "cluster/routing/resume_key.h"

namespace terrane::proxy {

std::deque<WalkPiece> FitToChunks(const routing::ChunkMap& map, CollectionId collection, std::deque<WalkPiece> pieces) {
  std::deque<WalkPiece> fitting;
  while (!pieces.empty()) {
    WalkPiece& piece = fitting.emplace_back(std::move(pieces.front()));
    pieces.pop_front();
    const routing::ChunkRoute* const chunk = map.Find(collection, piece.range.min);
    if (chunk == nullptr) continue;
    if (!chunk->range.Contains(piece.range)) {
      pieces.push_front({{*chunk->range.max, std::exchange(piece.range.max, chunk->range.max)}, "", piece.filter});
      continue;
    }
    const auto end = std::ranges::find_if(pieces, [&](const WalkPiece& next) {
      return piece.filter == nullptr || next.filter != piece.filter || !next.resume.empty() ||
             !chunk->range.Contains(next.range);
    });
    if (static_cast<size_t>(end - pieces.begin()) + 1 < kLeastTogether) continue;
    piece.range.max = std::prev(end)->range.max;
    pieces.erase(pieces.begin(), end);
  }
  return fitting;
}

bool ResumeAfter(std::string_view resume, WalkPiece* piece) {
  const auto key = routing::DecodeResume(resume);
  if (!key || !piece->range.Contains(key->shard_key)) return false;
  piece->range.min = key->shard_key;
  piece->resume = resume;
  return true;
}

}  // namespace terrane::proxy
