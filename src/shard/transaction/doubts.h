// Decides when a shard asks for the outcome of a prepared transaction, and when the owner of an outcome may remove it. Pure.
#pragma once

#include <chrono>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "common/base/clock.h"
#include "shard/state/prepared.h"
#include "terrane/v1/metadata.pb.h"
#include "terrane/v1/shard.pb.h"

namespace terrane::shard {

struct Doubt {
  SharedPrepared prepared;
  bool give_up = false;

  terrane::v1::FindShardRequest OwnerRequest() const;
  // nullopt: the collection of the primary document is gone. Its drop has waited for all commits, so the attempt is aborted.
  std::optional<terrane::v1::AskOutcomeRequest> Question(const terrane::v1::FindShardResponse& owner) const;
  terrane::v1::ResolveEntry Aborted() const;
};

class Doubts {
 public:
  // The proxy usually resolves a transaction long before.
  static constexpr std::chrono::milliseconds kAskAfter{200};

  // Returns the transactions to ask about now. The age counts by the log's time, so a new leader does not begin to wait
  // again. It also counts from the first call, so a clock that is set back does not keep a lock.
  std::vector<Doubt> Due(const PreparedList& prepared, MonotonicTime now, WallTime log_wall);

 private:
  std::map<uint64_t, MonotonicTime> first_seen_;  // by the time of the Prepare
};

// A shard may be away for days with a prepared transaction. It would take a missing outcome for "aborted".
class NeededOutcomes {
 public:
  using List = std::function<absl::StatusOr<terrane::v1::ListPreparedResponse>(const std::string& shard)>;
  // `list` may be null. Then no shard answers.
  explicit NeededOutcomes(List list) : list_(std::move(list)) {}

  // Call it after taking the view from which the next records come. A list from before the commit would prove nothing.
  void ForgetAnswers() { held_.clear(); }
  // OK if no shard needs the record. Asks each shard that it names at most once.
  absl::Status CheckUnneeded(const terrane::v1::RetryRecord& record);

 private:
  const List list_;
  std::map<std::string, std::set<std::pair<std::string, int64_t>>> held_;  // attempts, by shard
  std::map<std::string, absl::Status> silent_;
};

}  // namespace terrane::shard
