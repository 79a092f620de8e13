#include "proxy/mongo/monitoring/counting.h"

#include <utility>

#include "proxy/mongo/rights.h"
#include "proxy/mongo/write/write_statements.h"
#include "proxy/mongo/write/write_tally.h"

namespace terrane::mongo {
namespace {

int64_t MicrosSince(MonotonicTime time) {
  return std::chrono::ceil<std::chrono::microseconds>(Clock::System()->Now() - time).count();
}

Doing DoingOf(const Command& command, const Right& right) {
  if (command.awaits_changes) return Doing::kAwaitingChanges;
  if (right.writes) return Doing::kWriting;
  if (right.limited) return command.name == "explain" ? Doing::kOther : Doing::kReading;
  return FindDirect(command.request.command, "maxAwaitTimeMS") ? Doing::kAwaitingTopology : Doing::kOther;
}

// Returns whether the command has begun to scan a collection.
bool CountSearch(const Command& command) {
  Counters& counters = command.shared.counters;
  SearchWork work = command.call().TakeWork();  // a copy would allocate
  const bool begins = command.kind != Kind::kGetMore;
  const bool scans = begins && work.scans;
  counters.Add(Counter::kKeysRead, work.keys);
  counters.Add(Counter::kDocumentsRead, work.documents);
  if (begins && work.sorts) counters.Add(Counter::kSorts);
  command.call().AddWork(std::move(work));
  return scans;
}

}  // namespace

uint32_t IdForUsage(const Command& command) {
  if (command.collection.empty()) return 0;
  const auto map = command.shared.proxy.routes->Get();
  const routing::CollectionRoutes* const routes = map->FindCollection(command.collection);
  return routes == nullptr ? 0 : routes->id.value();
}

void CountBegin(Command& command, const Right& right) {
  command.peer.doing.store(DoingOf(command, right), std::memory_order_relaxed);
  command.peer.in_transaction.store(command.transaction_id.has_value(), std::memory_order_relaxed);
  if (!right.writes || command.kind == Kind::kCommand) command.shared.counters.Add(command.kind);
  if (command.starts_transaction)
    command.shared.sessions.BeginTransaction(command.session, command.peer.id, command.began);
}

void CountEnd(Command& command, const absl::Status& status) {
  if (command.is_only_checked) return;
  Shared& shared = command.shared;
  const bool scans = CountSearch(command);
  shared.usage.AddCommand(command.known_as, !status.ok(),
                          {.micros = MicrosSince(command.began),
                           .collection = command.name == "bulkWrite" ? 0 : IdForUsage(command),
                           .kind = command.kind,
                           .doing = command.peer.doing.load(std::memory_order_relaxed),
                           .scans = scans,
                           .tails = scans && command.arguments.IsSet("tailable")});
  command.peer.doing.store(Doing::kNothing, std::memory_order_relaxed);
  command.peer.in_transaction.store(false, std::memory_order_relaxed);
  if (!status.ok()) shared.counters.Add(Counter::kErrors);
  if (!status.ok() && CodeOf(status) == Code::kWriteConflict) shared.counters.Add(Counter::kWriteConflicts);
  if (!command.transaction_id || command.work() != Work::kEndOfTransaction) return;
  if (const std::optional<MonotonicTime> began = shared.sessions.EndTransaction(command.session))
    shared.usage.AddTransaction(MicrosSince(*began));
}

CountedWrites::CountedWrites(const Command& command, const Writes& writes, const WriteTally& tally)
    : command_(command), tally_(tally) {
  std::array<int64_t, kKindCount> statements{};
  for (const v1::BulkOperation& statement : writes.statements) {
    kind_ = statement.has_insert() ? Kind::kInsert : statement.has_remove() ? Kind::kDelete : Kind::kUpdate;
    ++statements[static_cast<size_t>(kind_)];
  }
  for (const Kind kind : {Kind::kInsert, Kind::kUpdate, Kind::kDelete})
    command.shared.counters.Add(kind, statements[static_cast<size_t>(kind)]);
  if (command.kind == Kind::kCommand) began_ = Clock::System()->Now();
}

CountedWrites::~CountedWrites() {
  Shared& shared = command_.shared;
  shared.counters.Add(Counter::kInserted, tally_.inserted());
  shared.counters.Add(Counter::kUpdated, tally_.modified());
  shared.counters.Add(Counter::kDeleted, tally_.deleted());
  if (!tally_.first_error().ok()) shared.counters.Add(Counter::kErrors);
  if (began_) shared.usage.AddPart({MicrosSince(*began_), IdForUsage(command_), kind_, Doing::kWriting});
}

}  // namespace terrane::mongo
