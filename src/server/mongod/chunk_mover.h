// For --movingChunks: spreads and splits all collections, and moves their chunks between the shards s1 and s2.
#pragma once

#include <functional>
#include <map>

#include "common/base/mutex.h"
#include "common/base/random.h"
#include "common/runtime/loop_thread.h"
#include "proxy/server/admin_calls.h"
#include "terrane/v1/cluster.pb.h"

namespace terrane::server::mongod {

class ChunkMover {
 public:
  // Works until it is destroyed.
  explicit ChunkMover(proxy::AdminCalls* admin) : admin_(*admin), loop_([this] { Run(); }) {}

  // Runs `wait` while no move or split begins.
  void WhilePaused(const std::function<void()>& wait);

 private:
  void Run();
  absl::Status Step();
  // Prefers collections that have changed since the last step, because the application is using them. Null: none can move.
  const v1::ChunkInfo* Choose(const v1::ListChunksResponse& all);
  absl::Status Split(const v1::ChunkInfo& chunk);
  absl::Status Ask(const google::protobuf::Message& request, google::protobuf::Message* response);

  proxy::AdminCalls& admin_;
  Random random_{Random::SystemSeed()};
  std::map<uint32_t, uint64_t> digests_;  // by the ids of the collections
  Mutex step_mutex_;                      // Guards no field: WhilePaused holds it to keep the next step waiting.
  LoopThread loop_;
};

}  // namespace terrane::server::mongod
