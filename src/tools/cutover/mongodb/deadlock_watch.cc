#include "tools/cutover/mongodb/deadlock_watch.h"

#include <algorithm>

#include "common/base/status.h"

namespace terrane::cutover::mongodb {
namespace {

constexpr std::chrono::milliseconds kBetweenLooksAtLocks(20), kWaitBesideACommit(20);
constexpr char kBlockOfShard[] = "command._shardsvrSetUserWriteBlockMode";

}  // namespace

DeadlockWatch::DeadlockWatch(Deployment mongodb)
    : mongodb_(mongodb),
      looks_(
          kBetweenLooksAtLocks, [this] { Look().IgnoreError(); }, Periodic::First::kAfterPause) {}

absl::Status DeadlockWatch::Look() {
  using document::ArrayBuilder;
  using document::Builder;
  const Builder exists = Builder().Append("$exists", true);
  const auto concerns = ArrayBuilder()
                            .Add(Builder().Append(kBlockOfShard, exists).Append("waitingForLock", true))
                            .Add(Builder().Append("twoPhaseCommitCoordinator", exists))
                            .Add(Builder().Append("transaction.timePreparedMicros", exists));
  TERRANE_ASSIGN_OR_RETURN(const std::vector<std::string> operations,
                           mongodb_.Operations(Builder().Append("$or", concerns)));
  const auto is_block = [](const std::string& operation) {
    return document::FindField(operation, kBlockOfShard).has_value();
  };
  const bool has_commit = !std::ranges::all_of(operations, is_block);
  bool has_ended_one = false;
  for (const std::string& operation : operations) {
    const std::chrono::microseconds waited(NumberAt(operation, "microsecs_running"));
    if (!is_block(operation) || waited < (has_commit ? kWaitBesideACommit : patience_)) continue;
    const Builder command = Builder().Append("killOp", 1).Append("op", TextAt(operation, "opid"));
    TERRANE_RETURN_IF_ERROR(mongodb_.connection.Command("admin", command).status());
    has_ended_one = true;
  }
  if (has_ended_one && !has_commit) patience_ *= 2;
  return absl::OkStatus();
}

}  // namespace terrane::cutover::mongodb
