#include "cutover/mongodb/write_block.h"

#include <thread>

#include "common/clock.h"
#include "common/status.h"

namespace terrane::cutover::mongodb {
namespace {

using document::ArrayBuilder;
using document::Builder;

constexpr std::chrono::milliseconds kWaitForTransactions(2000), kBetweenLooksAtTransactions(50);
constexpr std::chrono::microseconds kAgeOfAnOldTransaction(500'000);

// It takes no write concern. The next write of the marker waits for a majority.
Builder BlockCommand(bool closed) {
  return Builder().Append("setUserWriteBlockMode", 1).Append("global", closed);
}

}  // namespace

absl::StatusOr<std::string> WriteBlock::OldTransaction() {
  constexpr char kAge[] = "transaction.timeOpenMicros";
  const auto pipeline =
      ArrayBuilder()
          .Add(Builder().Append("$currentOp", Builder().Append("allUsers", true).Append("idleSessions", true)))
          .Add(Builder().Append("$match",
                                Builder().Append(kAge, Builder().Append("$gt", kAgeOfAnOldTransaction.count()))))
          .Add(Builder().Append("$sort", Builder().Append(kAge, -1)))
          .Add(Builder().Append("$limit", 1));
  TERRANE_ASSIGN_OR_RETURN(
      const std::vector<std::string> found,
      mongodb_.connection.ReadAll(
          "admin", Builder().Append("aggregate", 1).Append("pipeline", pipeline).Append("cursor", Builder())));
  if (found.empty()) return "";
  std::string text = StrCat("a transaction has been open for ", NumberAt(found[0], kAge) / 1000, " ms");
  for (const auto& [label, path] : {std::pair("application", "appName"), std::pair("client", "client"),
                                    std::pair("client", "client_s"), std::pair("shard", "shard")}) {
    if (!TextAt(found[0], path).empty()) StrAppend(&text, "; ", label, " ", TextAt(found[0], path));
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

absl::StatusOr<int64_t> WriteBlock::Close() {
  TERRANE_RETURN_IF_ERROR(marker_.SetBlocking(true));
  const absl::StatusOr<std::string> answer = mongodb_.connection.Command(
      "admin", BlockCommand(true).Append("maxTimeMS", int64_t{kWaitForTransactions.count()}));
  if (answer.ok()) return NumberAt(*answer, "$clusterTime.clusterTime");
  if (!absl::IsDeadlineExceeded(answer.status())) return answer.status();
  const std::string oldest = OldTransaction().value_or("");
  return absl::DeadlineExceededError(StrCat("MongoDB has not blocked the writes within ", kWaitForTransactions.count(),
                                            " ms", oldest.empty() ? "" : ", because ", oldest));
}

absl::StatusOr<bool> WriteBlock::IsClosed() {
  TERRANE_ASSIGN_OR_RETURN(const auto found, mongodb_.FindAll("config", "user_writes_critical_sections",
                                                              Builder().Append("blockUserWrites", true)));
  return !found.empty();
}

// A sharded cluster goes on with a block that has timed out, and refuses to open until that has ended: kUnavailable.
absl::Status WriteBlock::Open() {
  TERRANE_ASSIGN_OR_RETURN(const bool is_own, marker_.IsBlocking());
  if (!is_own) return absl::OkStatus();
  TERRANE_RETURN_IF_ERROR(marker_.SetBlocking(true));  // fails for a tool that has been replaced
  TERRANE_RETURN_IF_ERROR(mongodb_.connection.Command("admin", BlockCommand(false)).status());
  return marker_.SetBlocking(false);
}

}  // namespace terrane::cutover::mongodb
