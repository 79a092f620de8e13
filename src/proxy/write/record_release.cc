#include "proxy/write/record_release.h"

#include <memory>
#include <vector>

#include "common/limits/feature_level.h"
#include "proxy/route/walk_piece.h"

namespace terrane::proxy {
namespace {

constexpr int64_t kLeastRecordsToRelease = 1024;
constexpr std::chrono::milliseconds kTimeForARelease(200);

Task<> ReleaseAt(const WriteContext& context, std::string key, int64_t first_open) {
  const CallScope scope{.collection = context.collection->id, .deadline = context.clock().Now() + kTimeForARelease};
  const auto call = std::make_shared<ShardCall<v1::ShardWriteRequest, v1::ShardWriteResponse>>(
      context.environment->calls, scope, std::move(key), /*write=*/true, kWrite);
  call->request.mutable_session()->assign(context.session);
  call->request.set_first_open(first_open);
  const absl::StatusOr<bool> was_sent = co_await call->Await();
  co_return was_sent.status();
}

}  // namespace

void RecordRelease::Add(const WriteContext& context, const Write& write, const v1::RetryRecord& counts) {
  if (counts.matched() < kLeastRecordsToRelease || context.session.empty() || context.in_transaction()) return;
  const auto map = context.Map();
  if (map->feature_level() < kVersion03Level) return;
  for (const WalkPiece& piece : FitToChunks(*map, context.collection->id, PiecesOf(write.plan))) {
    if (const routing::ChunkRoute* const chunk = map->Find(context.collection->id, piece.range.min))
      keys_.try_emplace(chunk->shard, piece.range.min);
  }
}

Task<> RecordRelease::Send(const WriteContext& context, int64_t first_open) const {
  std::vector<Task<>> running;
  running.reserve(keys_.size());
  for (const auto& [shard, key] : keys_) running.push_back(ReleaseAt(context, key, first_open));
  absl::Status status;
  for (const Task<>& one : running) status.Update(co_await one);
  co_return status;
}

}  // namespace terrane::proxy
