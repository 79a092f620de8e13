#include "proxy/mongo/write/write_concern.h"

#include <algorithm>

#include "net/frames/write_watch.h"
#include "proxy/mongo/concerns.h"
#include "terrane/v1/shard.pb.h"

namespace terrane::mongo {
namespace {

// Any majority of several voters has two.
constexpr int64_t kCopiesOfAnyMajority = 2;

int64_t NumberInWriteConcern(Command& command, std::string_view name) {
  const std::optional<ValueView> value = FindDirect(command.WriteConcern(), name);
  return value ? std::clamp<int64_t>(value->ToInt64().value_or(0), 0, INT32_MAX) : 0;
}

absl::Status ReplicationTimedOut(std::string_view why) {
  return Error(Code::kWriteConcernFailed, "waiting for replication timed out: ", why);
}

Task AwaitCopies(Command& command, const std::string& shard, int64_t wanted, MonotonicTime limit) {
  v1::CountCopiesRequest request;
  v1::CountCopiesResponse count;
  request.mutable_route()->set_shard(shard);
  while (true) {
    const absl::Status asked = co_await command.Call(&proxy::DocumentHandlers::CountCopies, request, &count);
    // A shard of an older version gives a majority, as its applications expect.
    if (absl::IsUnimplemented(asked)) co_return absl::OkStatus();
    if (!asked.ok()) co_return ReplicationTimedOut(MessageOf(asked));
    if (count.copies() >= std::min<int64_t>(wanted, count.voters())) co_return absl::OkStatus();
    request.set_position(count.position());
    const absl::Status paused = co_await command.PauseBeforeAskingAgain();
    if (!paused.ok() || Clock::System()->Now() >= limit) {
      co_return ReplicationTimedOut(StrCat(count.copies(), " of the ", count.voters(), " voters of shard ", shard,
                                           " have the write, which stays"));
    }
  }
}

bool AsksStandaloneForCopies(Command& command) {
  return command.shared.topology.pose() == Pose::kStandalone && NumberInWriteConcern(command, "w") > 1;
}

}  // namespace

bool HasStrictWriteConcern(Command& command) {
  return !command.WriteConcern().empty() && command.durable == v1::MAJORITY &&
         DurabilityOf(command.WriteConcern(), command.transaction_id.has_value()).ok() &&
         (AsksStandaloneForCopies(command) || NumberInWriteConcern(command, "w") > kCopiesOfAnyMajority ||
          NumberInWriteConcern(command, "wtimeout") > 0);
}

Task RunWithWriteConcern(Command& command, std::function<Task()> run) {
  const int64_t wanted = NumberInWriteConcern(command, "w");
  if (AsksStandaloneForCopies(command))
    co_return Error(Code::kBadValue, "writeConcern.w is ", wanted, ", but a server without --replSet keeps one copy");
  std::optional<std::chrono::milliseconds> patience;
  if (const int64_t ms = NumberInWriteConcern(command, "wtimeout"); ms > 0) patience.emplace(ms);
  // A commit without a majority keeps its error, after which drivers ask for the outcome again.
  const auto watch = std::make_shared<frames::WriteWatch>(command.transaction_id ? std::nullopt : patience);
  command.call().WatchWrites(watch);
  const absl::Status status = co_await run();
  // MongoDB would answer ok, because its primary has the write. Here it may not have happened.
  if (watch->gave_up()) co_return ReplicationTimedOut("a shard has no majority, so the outcome is unknown");
  if (!status.ok() || wanted <= kCopiesOfAnyMajority) co_return status;
  std::set<std::string> shards = watch->shards();
  if (command.name == "aggregate") {  // its cursor has made the calls
    const auto routes = command.shared.proxy.routes->Get();
    for (const auto& shard : routes->shards()) shards.insert(shard.first);
  }
  const MonotonicTime limit = Clock::System()->Now() + patience.value_or(command.shared.proxy.default_deadline);
  for (const std::string& shard : shards) {
    const absl::Status copied = co_await AwaitCopies(command, shard, wanted, limit);
    if (copied.ok()) continue;
    Builder error;
    AppendError(copied, "", "", &error);
    command.reply.Append("writeConcernError", error);
    break;
  }
  co_return absl::OkStatus();
}

}  // namespace terrane::mongo
