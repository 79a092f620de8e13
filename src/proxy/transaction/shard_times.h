// Asks all shards up to which time they have written. Transactions that begin at about the same time share the questions.
#pragma once

#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "common/base/mutex.h"
#include "common/runtime/timer.h"
#include "proxy/transaction/freshness.h"

namespace terrane::proxy {

struct StatementEnvironment;

// Thread-safe; never blocks. Stop the environment's timer before this object is destroyed.
class ShardTimes {
 public:
  using Then = std::function<void(const std::shared_ptr<const TimesOfShards>&)>;

  explicit ShardTimes(const StatementEnvironment* environment) : environment_(*environment) {}

  // `then` gets answers to questions that are sent after this call. A shard that falls silent delays one round. Later ones
  // do not wait for it until it has answered again.
  // `only_reads`: as in v1::ShardTimeRequest. No driver begins such a read again, so it waits while a silent shard may still
  // be electing a leader.
  void Ask(bool only_reads, Then then);
  // A snapshot outside of a transaction reads at a time that it has got elsewhere. All shards learn that these are in use.
  void Announce();

 private:
  struct Round {
    TimesOfShards times ABSL_GUARDED_BY(&ShardTimes::mutex_);
    std::vector<Then> waiting ABSL_GUARDED_BY(&ShardTimes::mutex_);
    std::set<std::string> awaited ABSL_GUARDED_BY(&ShardTimes::mutex_);
    Timer::Id alarm ABSL_GUARDED_BY(&ShardTimes::mutex_) = 0;
  };
  struct Shard {
    bool is_asked = false;
    bool is_silent = false;
    std::chrono::nanoseconds took{0};  // its last answer
  };

  void JoinRound(bool only_reads, Then then);
  void AskUntilAllAnswer(int rounds_left, Then then);
  bool MissesShardOnlyLately(const TimesOfShards& times);
  void BeginRoundAndUnlock() ABSL_UNLOCK_FUNCTION(mutex_);
  void Answered(const std::shared_ptr<Round>& round, const std::string& shard, const absl::StatusOr<uint64_t>& time,
                std::chrono::nanoseconds took);
  // Does nothing if the round has ended.
  void EndRound(const std::shared_ptr<Round>& round);

  const StatementEnvironment& environment_;
  Mutex mutex_;
  std::shared_ptr<Round> running_ ABSL_GUARDED_BY(mutex_);
  std::vector<Then> waiting_ ABSL_GUARDED_BY(mutex_);  // for the next round
  std::optional<MonotonicTime> announced_ ABSL_GUARDED_BY(mutex_);
  bool only_reads_ ABSL_GUARDED_BY(mutex_) = false;  // one of them has asked for that
  std::map<std::string, Shard> shards_ ABSL_GUARDED_BY(mutex_);
  std::map<std::string, MonotonicTime> missed_since_ ABSL_GUARDED_BY(mutex_);  // the shards that the last round lacks
};

}  // namespace terrane::proxy
