#include "chunk_moves.h"

#include <thread>

#include "client/index_builds.h"
#include "common/base/polling.h"
#include "document/builder.h"
#include "document/shard_key.h"

namespace terrane::bench {

using terrane::v1::Migration;

absl::Status CreateCollection(client::Client* client, const std::string& name, int chunks) {
  terrane::v1::CreateCollectionRequest create;
  create.set_name(name);
  create.set_chunks(chunks);
  return client->CreateCollection(create).status();
}

std::string MovedDocument(int64_t n) {
  std::string pad(455, ' ');
  uint64_t state = static_cast<uint64_t>(n) * 6364136223846793005u + 1;
  for (char& c : pad) {
    state = state * 6364136223846793005u + 1442695040888963407u;
    c = static_cast<char>('a' + (state >> 33) % 26);
  }
  return document::Builder()
      .Append("_id", n)
      .Append("v", int64_t{0})
      .Append("customer", static_cast<int32_t>(n * 7919 % 50'000))
      .Append("total", static_cast<int32_t>((state >> 33) % 100'000))
      .Append("pad", pad)
      .Finish();
}

absl::Status FillInOrder(client::Client* client, const std::string& name, int64_t documents, int chunks) {
  terrane::v1::CreateCollectionRequest create;
  create.set_name(name);
  create.set_shard_key(document::Builder().Append("_id", 1).Finish());
  TERRANE_ASSIGN_OR_RETURN(const auto pattern, document::ShardKeyPattern::Parse(create.shard_key()));
  for (int i = 1; i < chunks; ++i) {
    TERRANE_ASSIGN_OR_RETURN(*create.add_split_points(),
                             pattern.EncodeFromDocument(MovedDocument(documents / chunks * i)));
  }
  TERRANE_RETURN_IF_ERROR(client->CreateCollection(create).status());
  for (int64_t n = 0; n < documents;) {
    std::vector<std::string> batch;
    for (int i = 0; i < 4000 && n < documents; ++i) batch.push_back(MovedDocument(n++));
    client::CallOptions call;
    call.without_retry_records = call.without_ids = true;
    TERRANE_RETURN_IF_ERROR(client->Insert(name, batch, call).status());
  }
  return absl::OkStatus();
}

absl::Status IndexMovedDocuments(client::Client* client, const std::string& name) {
  return client::BuildPlainIndexes(*client, name, {R"({"customer": 1})", R"({"total": 1})"});
}

absl::StatusOr<Migration> MoveAndWait(client::Client* client, const std::string& collection,
                                      const terrane::v1::Chunk& chunk, const std::string& target) {
  const auto began = std::chrono::steady_clock::now();
  terrane::v1::MoveChunkRequest request;
  request.set_collection(collection);
  request.set_key(chunk.range().min());
  request.set_target(target);
  TERRANE_ASSIGN_OR_RETURN(const auto registered, client->MoveChunk(request));
  while (true) {
    TERRANE_ASSIGN_OR_RETURN(const auto shown, client->ShowMigration(registered.migration().id()));
    const Migration& migration = shown.migration();
    if (migration.stage() == Migration::DONE) return migration;
    if (migration.stage() == Migration::ABORTED || migration.stage() == Migration::ROLLED_BACK) {
      return FailedPrecondition("move ", migration.id(), " was aborted: ", migration.reason());
    }
    std::this_thread::sleep_for(PauseBetweenLooks(std::chrono::steady_clock::now() - began));
  }
}

absl::StatusOr<std::vector<terrane::v1::Chunk>> ChunksOf(client::Client* client, const std::string& collection) {
  TERRANE_ASSIGN_OR_RETURN(const auto listed, client->ListChunks(collection));
  std::vector<terrane::v1::Chunk> chunks;
  for (const auto& info : listed.chunks()) chunks.push_back(info.chunk());
  return chunks;
}

}  // namespace terrane::bench
