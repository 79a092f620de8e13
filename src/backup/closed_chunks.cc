#include "backup/closed_chunks.h"

#include <algorithm>
#include <cstring>
#include <thread>
#include <utility>

#include "common/base/clock.h"
#include "common/base/plural.h"
#include "common/base/polling.h"
#include "common/base/status.h"

namespace terrane::tools {
namespace {

constexpr std::chrono::hours kTimeToReadChunks(24 * 7);

absl::Status TakeDocumentsOfPart(std::string_view documents,
                                 const std::function<absl::Status(std::string_view)>& take) {
  while (!documents.empty()) {
    uint32_t size = 0;
    if (documents.size() >= sizeof size) std::memcpy(&size, documents.data(), sizeof size);
    if (size <= sizeof size || size > documents.size()) return Internal("a shard has sent a part of a document");
    TERRANE_RETURN_IF_ERROR(take(documents.substr(0, size)));
    documents.remove_prefix(size);
  }
  return absl::OkStatus();
}

}  // namespace

v1::Chunk ChunkOnHeir(const ClosedChunk& closed) {
  v1::Chunk chunk = closed.chunk();
  chunk.set_shard(closed.lost().heir());
  chunk.set_copy_id(closed.lost().copy_id());
  chunk.set_token(closed.lost().hidden_token());
  return chunk;
}

absl::Status ClosedChunks::Refresh() {
  TERRANE_RETURN_IF_ERROR(client_.Administer(v1::ListLossesRequest(), &all_, call_));
  chosen_.clear();
  std::ranges::copy_if(all_.closed(), std::back_inserter(chosen_), is_chosen_);
  return absl::OkStatus();
}

absl::Status ClosedChunks::Await(const Choice& waits, std::string_view what, const Tell& tell) {
  for (const MonotonicTime began = Clock::System()->Now();;) {
    TERRANE_RETURN_IF_ERROR(Refresh());
    const auto first = std::ranges::find_if(chosen_, waits);
    if (first == chosen_.end()) return absl::OkStatus();
    TERRANE_RETURN_IF_ERROR(tell(StrCat(what, ": ", Plural(std::ranges::count_if(chosen_, waits), "chunk"),
                                        " to go, on ", first->lost().heir())));
    std::this_thread::sleep_for(PauseBetweenLooks(Clock::System()->Now() - began));
  }
}

absl::Status ClosedChunks::Advance(v1::LossChange::Advance advance) const {
  v1::AdvanceLostChunksRequest request;
  v1::ChangeLossResponse response;
  *request.mutable_advance() = std::move(advance);
  return client_.Administer(request, &response, call_);
}

std::map<uint32_t, std::vector<ClosedChunk>> ClosedChunks::In(v1::LostChunk::Stage stage) const {
  std::map<uint32_t, std::vector<ClosedChunk>> of_collections;
  for (const ClosedChunk& closed : chosen_) {
    if (closed.lost().stage() == stage) of_collections[closed.lost().collection_id()].push_back(closed);
  }
  return of_collections;
}

const v1::Collection& ClosedChunks::CollectionOf(uint32_t id) const {
  const auto found = std::ranges::lower_bound(all_.collections(), id, {}, &v1::Collection::id);
  return found != all_.collections().end() ? *found : v1::Collection::default_instance();
}

absl::Status ReadDocumentsOfChunks(client::Client& client, const std::vector<v1::Chunk>& chunks,
                                   const v1::WantedValues* wanted, const client::CallOptions& call,
                                   const std::function<absl::Status(size_t, std::string_view)>& take) {
  std::map<std::string, std::vector<size_t>> of_shards;
  for (size_t place = 0; place < chunks.size(); ++place) of_shards[chunks[place].shard()].push_back(place);
  for (const auto& [shard, places] : of_shards) {
    v1::ReadChunksRequest request;
    request.set_shard(shard);
    for (const size_t place : places) *request.add_chunks() = chunks[place];
    if (wanted != nullptr) *request.mutable_wanted() = *wanted;
    v1::BackupPart part;
    size_t ended = 0;
    const auto take_part = [&]() -> absl::Status {
      if (std::cmp_not_equal(part.chunk(), ended) || ended == places.size())
        return Internal("shard ", request.shard(), " has sent another chunk than the next one");
      const size_t place = places[part.has_digest() ? ended++ : ended];
      return TakeDocumentsOfPart(part.documents(), std::bind_front(take, place));
    };
    TERRANE_RETURN_IF_ERROR(
        client.ReadStream(request, &part, take_part, {.deadline = kTimeToReadChunks, .cancelled = call.cancelled}));
    if (ended != places.size()) return Unavailable("shard ", shard, " has sent only a part of its chunks");
  }
  return absl::OkStatus();
}

}  // namespace terrane::tools
