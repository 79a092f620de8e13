// The chunks that the loss of a shard has closed, as the commands that open them again see them (docs/internals/disasters.md).
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "backup/backup_folder.h"
#include "client/client.h"
#include "terrane/v1/disasters.pb.h"

namespace terrane::tools {

using ClosedChunk = v1::ListLossesResponse::Closed;

// The copy that the heir keeps from the proxies.
v1::Chunk ChunkOnHeir(const ClosedChunk& closed);

// Calls block. Only Advance is thread-safe.
class ClosedChunks {
 public:
  using Choice = std::function<bool(const ClosedChunk&)>;
  ClosedChunks(client::Client* client, Choice is_chosen, client::CallOptions call)
      : client_(*client), is_chosen_(std::move(is_chosen)), call_(std::move(call)) {}

  absl::Status Refresh();
  // Refreshes until `waits` is true for none of them.
  absl::Status Await(const Choice& waits, std::string_view what, const Tell& tell);
  absl::Status Advance(v1::LossChange::Advance advance) const;

  // The rest: as of the last refresh. They come by collection and key.
  const std::vector<ClosedChunk>& chosen() const { return chosen_; }
  // Also those that were not chosen.
  const v1::ListLossesResponse& all() const { return all_; }
  // Of the chosen ones in this stage, by the id of their collection.
  std::map<uint32_t, std::vector<ClosedChunk>> In(v1::LostChunk::Stage stage) const;
  const v1::Collection& CollectionOf(uint32_t id) const;

 private:
  client::Client& client_;
  const Choice is_chosen_;
  const client::CallOptions call_;
  v1::ListLossesResponse all_;
  std::vector<ClosedChunk> chosen_;
};

// Reads the documents of these chunks from their shards, one shard after the other. `take` gets the place of the chunk. With
// `wanted`, it gets only documents with one of those values.
absl::Status ReadDocumentsOfChunks(client::Client& client, const std::vector<v1::Chunk>& chunks,
                                   const v1::WantedValues* wanted, const client::CallOptions& call,
                                   const std::function<absl::Status(size_t, std::string_view)>& take);

}  // namespace terrane::tools
