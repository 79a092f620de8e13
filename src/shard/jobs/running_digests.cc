#include "shard/jobs/running_digests.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "absl/strings/str_join.h"
#include "common/base/strings.h"
#include "document/shard_key_text.h"
#include "migration/ownership/convert.h"

namespace terrane::shard {
namespace v1 = terrane::v1;

bool IsServed(const OwnedChunk& chunk) {
  return chunk.state == ChunkState::kOwned || chunk.state == ChunkState::kWriteFenced ||
         chunk.state == ChunkState::kReadFenced;
}

std::string ChunkText(const OwnedChunk& chunk) {
  const auto pattern = document::ShardKeyPattern::Parse(chunk.shard_key);
  return StrCat(chunk.collection_name, " ",
                pattern.ok() ? document::RangeText(*pattern, chunk.range) : chunk.range.ToString());
}

v1::RunningDigests RunningDigestsOf(const Ownership& ownership) {
  v1::RunningDigests digests;
  storage::ChunkDigest sum;
  for (const OwnedChunk* chunk : ownership.All()) {
    if (!IsServed(*chunk)) continue;
    v1::RunningDigests::Chunk* const added = digests.add_chunks();
    added->set_copy_id(chunk->copy.value());
    *added->mutable_range() = ToProto(chunk->range);
    storage::ToProto(chunk->digest, added->mutable_digest());
    sum.AddDocument("", "", added->SerializeAsString());
  }
  storage::ToProto(sum.documents, digests.mutable_sum());
  return digests;
}

std::vector<Divergence> FindDivergences(const std::map<ReplicaId, v1::RunningDigests>& replicas) {
  using Chunk = v1::RunningDigests::Chunk;
  std::map<std::pair<uint32_t, std::string>, std::map<ReplicaId, const Chunk*>> places;
  for (const auto& [replica, digests] : replicas) {
    for (const Chunk& chunk : digests.chunks()) places[{chunk.copy_id(), chunk.range().min()}][replica] = &chunk;
  }
  std::vector<Divergence> divergences;
  for (const auto& [place, chunks] : places) {
    std::map<std::string, std::set<ReplicaId>> by_content;
    for (const auto& [replica, digests] : replicas) {
      const auto chunk = chunks.find(replica);
      by_content[chunk == chunks.end() ? "" : chunk->second->SerializeAsString()].insert(replica);
    }
    if (by_content.size() == 1) continue;
    Divergence& divergence = divergences.emplace_back();
    divergence.chunk = *chunks.begin()->second;
    for (auto& [content, group] : by_content) divergence.groups.push_back(std::move(group));
    std::ranges::sort(divergence.groups,
                      [](const auto& a, const auto& b) { return a.size() != b.size() ? a.size() > b.size() : a < b; });
  }
  return divergences;
}

std::string DivergenceText(const std::vector<Divergence>& divergences, const Ownership& ownership) {
  if (divergences.empty()) return "";
  const Divergence& first = divergences.front();
  const OwnedChunk* const chunk = ownership.At(CopyId(first.chunk.copy_id()), first.chunk.range().min());
  const std::string sides = absl::StrJoin(first.groups, " and ", [](std::string* out, const auto& group) {
    StrAppend(out, group.size() == 1 ? "replica " : "replicas ",
              absl::StrJoin(group, "+", [](std::string* to, ReplicaId replica) { StrAppend(to, replica.value()); }));
  });
  std::string text = StrCat("chunk ", chunk != nullptr ? ChunkText(*chunk) : StrCat("of copy ", first.chunk.copy_id()),
                            " differs between ", sides);
  if (divergences.size() > 1) StrAppend(&text, "; ", divergences.size(), " chunks differ in all");
  return StrCat(text, ". Run terrane verify ", chunk != nullptr ? chunk->collection_name : "COLLECTION", " --repair");
}

}  // namespace terrane::shard
