#include "tools/cutover/mongodb/write_block.h"

#include <algorithm>
#include <thread>

#include "common/base/clock.h"
#include "common/base/status.h"

namespace terrane::cutover::mongodb {
namespace {

using document::Builder;

constexpr std::chrono::milliseconds kWaitForTransactions(2000), kBetweenLooksAtTransactions(50);
// A sharded cluster cannot take the request back, so giving up early would gain nothing.
constexpr std::chrono::milliseconds kWaitForShards(20'000);
constexpr std::chrono::microseconds kAgeOfAnOldTransaction(500'000);

// It takes no write concern. The next write of the marker waits for a majority.
Builder BlockCommand(bool closed) {
  return Builder().Append("setUserWriteBlockMode", 1).Append("global", closed);
}

}  // namespace

absl::StatusOr<std::string> WriteBlock::OldTransaction() {
  constexpr char kAge[] = "transaction.timeOpenMicros";
  TERRANE_ASSIGN_OR_RETURN(
      const std::vector<std::string> found,
      mongodb_.Operations(Builder().Append(kAge, Builder().Append("$gt", kAgeOfAnOldTransaction.count()))));
  if (found.empty()) return "";
  const std::string oldest = std::ranges::max(found, {}, [&](const std::string& one) { return NumberAt(one, kAge); });
  std::string text = StrCat("a transaction has been open for ", NumberAt(oldest, kAge) / 1000, " ms");
  for (const auto& [label, path] : {std::pair("application", "appName"), std::pair("client", "client"),
                                    std::pair("client", "client_s"), std::pair("shard", "shard")}) {
    if (!TextAt(oldest, path).empty()) StrAppend(&text, "; ", label, " ", TextAt(oldest, path));
  }
  return text;
}

absl::Status WriteBlock::AwaitTransactions() {
  const MonotonicTime end = Clock::System()->Now() + kWaitForTransactions;
  while (true) {
    TERRANE_ASSIGN_OR_RETURN(const std::string oldest, OldTransaction());
    if (oldest.empty()) return absl::OkStatus();
    if (Clock::System()->Now() >= end) return absl::DeadlineExceededError("MongoDB stays open, because " + oldest);
    std::this_thread::sleep_for(kBetweenLooksAtTransactions);
  }
}

void WriteBlock::Watch() {
  if (mongodb_.is_sharded && !watch_) watch_.emplace(mongodb_);
}

absl::StatusOr<int64_t> WriteBlock::Close() {
  const int64_t limit_ms = (mongodb_.is_sharded ? kWaitForShards : kWaitForTransactions).count();
  Watch();
  TERRANE_RETURN_IF_ERROR(marker_.SetBlocking(true));
  const absl::StatusOr<std::string> answer =
      mongodb_.connection.Command("admin", BlockCommand(true).Append("maxTimeMS", limit_ms));
  // MongoDB cannot refuse the late block of a tool that has stood still, and no later tool would lift it.
  if (marker_.IsClaimedForGood().value_or(false)) {
    TERRANE_RETURN_IF_ERROR(mongodb_.connection.Command("admin", BlockCommand(false)).status());
    return Aborted("the cutover was forced back");
  }
  if (answer.ok()) {
    watch_.reset();
    return NumberAt(*answer, "$clusterTime.clusterTime");
  }
  if (!absl::IsDeadlineExceeded(answer.status())) return answer.status();
  const std::string oldest = OldTransaction().value_or("");
  return absl::DeadlineExceededError(StrCat("MongoDB has not blocked the writes within ", limit_ms / 1000, " s",
                                            oldest.empty() ? "" : ", because ", oldest));
}

absl::StatusOr<bool> WriteBlock::IsClosed() {
  TERRANE_ASSIGN_OR_RETURN(const auto found, mongodb_.FindAll("config", "user_writes_critical_sections",
                                                              Builder().Append("blockUserWrites", true)));
  if (!found.empty()) watch_.reset();
  return !found.empty();
}

// A sharded cluster continues a request to block after its timeout. Until that request ends, this returns kUnavailable.
absl::Status WriteBlock::Open() {
  TERRANE_ASSIGN_OR_RETURN(const bool is_own, marker_.IsBlocking());
  if (is_own) {
    TERRANE_RETURN_IF_ERROR(marker_.SetBlocking(true));  // fails for a tool that has been replaced
    TERRANE_RETURN_IF_ERROR(mongodb_.connection.Command("admin", BlockCommand(false)).status());
    TERRANE_RETURN_IF_ERROR(marker_.SetBlocking(false));
  }
  watch_.reset();
  return absl::OkStatus();
}

}  // namespace terrane::cutover::mongodb
