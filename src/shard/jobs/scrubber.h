// Checks a replica's own data in the background, in rounds: first all table files against their checksums, then all
// chunks against their running digests. docs/operations/checks.md describes it for operators.
//
// The progress is a file in the directory of the database. So a round continues after a restart, and a fetched state
// begins a new one.
#pragma once

#include <functional>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "absl/status/statusor.h"
#include "common/base/mutex.h"
#include "common/base/rate_limiter.h"
#include "common/runtime/loop_thread.h"
#include "migration/transfer/peer_replicas.h"
#include "shard/core.h"
#include "shard/jobs/check_pace.h"
#include "storage/table_files.h"
#include "terrane/v1/condition.pb.h"
#include "terrane/v1/shard.pb.h"

namespace terrane::shard {

// Has a thread of its own. Thread-safe; only Stop blocks.
class Scrubber {
 public:
  struct Options {
    CheckSettings settings;         // its rate is not 0
    PeerReplicas* peers = nullptr;  // stop them before this object
    // As StoreOptions::on_damage. After true, the scrubber waits for another database.
    std::function<bool(const absl::Status&)> on_damage;
  };

  Scrubber(const Core* core, Options options);
  ~Scrubber() { Stop(); }
  void Stop();

  terrane::v1::FileCheck Progress() const;
  // Checks the chunk with this key soon, unless this round has done so for the same request.
  void CheckFirst(CopyId copy, const std::string& key);

 private:
  using Place = std::pair<CopyId, std::string>;

  // Where these functions return false, the scrubber stops or the database was replaced.
  void Run();
  void CheckDatabase();
  bool Rest(MonotonicTime time);
  void BeginRound();
  bool CheckFiles();
  bool CheckChunks();
  bool CheckSuspects();
  // Checks the first served chunk of the copy that ends after `key`. Returns its end; nullopt: the copy is done.
  std::optional<std::string> CheckNextChunk(CopyId copy, const std::string& key);
  absl::Status Judge(const OwnedChunk& chunk, int attempt);
  absl::StatusOr<bool> IsSoundElsewhere(const OwnedChunk& chunk);
  void Found(const absl::Status& damage, bool repairable);

  bool Continues() const;
  bool WaitUntil(MonotonicTime time);
  bool Pace(int64_t bytes, bool may_wait = true);
  void Publish();
  void Save();

  const Core& core_;
  const Options options_;
  const CheckPace pace_;
  // Only for the thread:
  RateLimiter limiter_{CheckSettings::kBurst, CheckPace::kLongestRound};
  storage::TableFiles tables_;
  terrane::v1::CheckProgress progress_;
  MonotonicTime saved_at_{0};
  bool awaits_repair_ = false;

  mutable Mutex mutex_;
  terrane::v1::FileCheck published_ ABSL_GUARDED_BY(mutex_);
  std::set<Place> suspects_ ABSL_GUARDED_BY(mutex_);
  std::set<Place> suspected_ ABSL_GUARDED_BY(mutex_);  // in this round
  LoopThread loop_;
};

}  // namespace terrane::shard
