// serverStatus, connPoolStats and getDiagnosticData: the figures of this proxy.
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <fstream>

#include "net/frames/clients.h"
#include "proxy/mongo/admin.h"
#include "proxy/mongo/command_table.h"
#include "proxy/mongo/commands.h"
#include "proxy/mongo/monitoring/latencies.h"
#include "proxy/mongo/monitoring/proxy_questions.h"
#include "proxy/mongo/protocol/versions.h"
#include "proxy/mongo/server/replica_set.h"

namespace terrane::mongo {
namespace {

struct PeerCounts {
  int32_t all = 0;
  int32_t active = 0;
  int32_t reading = 0;
  int32_t writing = 0;
  int32_t awaiting_topology = 0;
  int32_t in_transaction = 0;
};

PeerCounts CountPeers(Shared& shared) {
  PeerCounts counts;
  const MutexLock lock(shared.peers_mutex);
  for (const Peer* const peer : shared.peers) {
    const Doing doing = peer->doing.load(std::memory_order_relaxed);
    ++counts.all;
    if (doing != Doing::kNothing) ++counts.active;
    if (doing == Doing::kReading) ++counts.reading;
    if (doing == Doing::kWriting) ++counts.writing;
    if (doing == Doing::kAwaitingTopology) ++counts.awaiting_topology;
    if (peer->in_transaction.load(std::memory_order_relaxed)) ++counts.in_transaction;
  }
  return counts;
}

Builder ConnectionsSection(const Shared& shared, const PeerCounts& peers) {
  rlimit files{};
  getrlimit(RLIMIT_NOFILE, &files);
  const int64_t most =
      std::min(shared.max_connections, static_cast<int64_t>(std::min<rlim_t>(files.rlim_cur, INT32_MAX)));
  return Object("current", peers.all)
      .Append("available", Narrow(std::max<int64_t>(most - peers.all, 0)))
      .Append("totalCreated", shared.connections_made.load())
      .Append("rejected", Narrow(shared.counters[Counter::kRejectedConnections]))
      .Append("active", peers.active)
      .Append("awaitingTopologyChanges", peers.awaiting_topology);
}

// There is no global lock, so nothing waits for it.
Builder GlobalLockSection(int64_t uptime_ms, const PeerCounts& peers) {
  const auto clients = [](int32_t readers, int32_t writers) {
    return Object("total", readers + writers).Append("readers", readers).Append("writers", writers);
  };
  return Object("totalTime", uptime_ms * 1000)
      .Append("currentQueue", clients(0, 0))
      .Append("activeClients", clients(peers.reading, peers.writing));
}

// A failed assertion ends the process, so only the errors for users can be counted.
Builder AssertsSection(const Counters& counters) {
  constexpr int64_t kRollover = int64_t{1} << 30;
  const int64_t errors = counters[Counter::kErrors];
  Builder section = Object("regular", 0).Append("warning", 0).Append("msg", 0).Append("tripwire", 0);
  return section.Append("user", Narrow(errors % kRollover)).Append("rollovers", Narrow(errors / kRollover));
}

Builder MemorySection() {
  int64_t all_pages = 0;
  int64_t resident_pages = 0;
  std::ifstream("/proc/self/statm") >> all_pages >> resident_pages;
  const auto megabytes = [](int64_t pages) { return Narrow(pages * sysconf(_SC_PAGESIZE) >> 20); };
  return Object("bits", static_cast<int32_t>(sizeof(void*) * 8))
      .Append("resident", megabytes(resident_pages))
      .Append("virtual", megabytes(all_pages))
      .Append("supported", true);
}

Builder ExtraInfoSection() {
  rusage used{};
  getrusage(RUSAGE_SELF, &used);
  const auto micros = [](timeval time) { return int64_t{time.tv_sec} * 1'000'000 + time.tv_usec; };
  return Object("note", "fields vary by platform")
      .Append("user_time_us", micros(used.ru_utime))
      .Append("system_time_us", micros(used.ru_stime))
      .Append("maximum_resident_set_kb", used.ru_maxrss)
      .Append("input_blocks", used.ru_inblock)
      .Append("output_blocks", used.ru_oublock)
      .Append("page_reclaims", used.ru_minflt)
      .Append("page_faults", used.ru_majflt)
      .Append("voluntary_context_switches", used.ru_nvcsw)
      .Append("involuntary_context_switches", used.ru_nivcsw);
}

Builder NetworkSection(const Counters& counters) {
  const int64_t in = counters[Counter::kBytesIn], out = counters[Counter::kBytesOut];
  Builder section = Object("bytesIn", in).Append("bytesOut", out);
  section.Append("physicalBytesIn", in).Append("physicalBytesOut", out);
  return section.Append("numRequests", counters[Counter::kRequests]);
}

Builder OpcountersSection(const Counters& counters) {
  return Object("insert", counters[Kind::kInsert])
      .Append("query", counters[Kind::kQuery])
      .Append("update", counters[Kind::kUpdate])
      .Append("delete", counters[Kind::kDelete])
      .Append("getmore", counters[Kind::kGetMore])
      .Append("command", counters[Kind::kCommand]);
}

Builder TransactionsSection(Shared& shared, const PeerCounts& peers) {
  const proxy::Transactions::Counts counts = shared.proxy.transactions->Count();
  const int64_t open = std::ssize(counts.open);
  const int64_t active = std::min<int64_t>(peers.in_transaction, open);
  return Object("currentOpen", open)
      .Append("currentActive", active)
      .Append("currentInactive", open - active)
      .Append("totalStarted", counts.begun)
      .Append("totalCommitted", counts.committed)
      .Append("totalAborted", counts.aborted);
}

Builder CommandMetrics(std::map<std::string_view, Usage::Calls> calls) {
  Builder commands = Object(kUnknownCommand, calls[kUnknownCommand].total);
  for (const std::string_view name : CommandNames())
    commands.Append(name, Object("failed", calls[name].failed).Append("total", calls[name].total));
  return commands;
}

Builder MetricsSection(Shared& shared, const Usage::Totals& totals) {
  const Counters& counters = shared.counters;
  const Cursors::Counts cursors = shared.cursors.Count();
  const Builder open =
      Object("noTimeout", cursors.never_expiring).Append("pinned", cursors.borrowed).Append("total", cursors.open);
  return Object("commands", CommandMetrics(totals.calls))
      .Append("cursor", Object("timedOut", cursors.expired).Append("totalOpened", cursors.opened).Append("open", open))
      .Append("document", Object("deleted", counters[Counter::kDeleted])
                              .Append("inserted", counters[Counter::kInserted])
                              .Append("returned", counters[Counter::kReturned])
                              .Append("updated", counters[Counter::kUpdated]))
      .Append("operation", Object("scanAndOrder", counters[Counter::kSorts])
                               .Append("writeConflicts", counters[Counter::kWriteConflicts]))
      .Append("queryExecutor", Object("scanned", counters[Counter::kKeysRead])
                                   .Append("scannedObjects", counters[Counter::kDocumentsRead])
                                   .Append("collectionScans", CollectionScans(totals.latencies)));
}

Builder StorageEngineSection() {
  return Object("name", "rocksdb")
      .Append("supportsCommittedReads", true)
      .Append("supportsSnapshotReadConcern", true)
      .Append("readOnly", false)
      .Append("persistent", true);
}

bool IsSwitchedOff(const std::optional<ValueView>& option) {
  if (!option) return false;
  return option->type() == Type::kBool ? !option->AsBool() : option->type() == Type::kNull || option->ToInt64() == 0;
}

// `options` may switch sections off, as {repl: 0} does.
void AppendServerStatus(Shared& shared, std::string_view options, Builder* out) {
  const Pose pose = shared.topology.pose();
  const int64_t uptime_ms = (Clock::System()->Now() - shared.started) / std::chrono::milliseconds(1);
  const int64_t uptime = uptime_ms / 1000;
  out->Append("host", ReportedHost(shared)).Append("version", kMongoVersion);
  out->Append("process", pose == Pose::kMongos ? "mongos" : "mongod").Append("pid", int64_t{getpid()});
  out->Append("uptime", static_cast<double>(uptime)).Append("uptimeMillis", uptime_ms).Append("uptimeEstimate", uptime);
  out->Append("localTime", Value::Date(Clock::System()->Wall().count()));

  const auto add = [&](std::string_view name, const Builder& section) {
    if (!IsSwitchedOff(FindDirect(options, name))) out->Append(name, section);
  };
  const PeerCounts peers = CountPeers(shared);
  const Usage::Totals totals = shared.usage.Sum();
  const std::optional<ValueView> histograms = document::FindField(options, "opLatencies.histograms");
  add("asserts", AssertsSection(shared.counters));
  add("connections", ConnectionsSection(shared, peers));
  add("extra_info", ExtraInfoSection());
  add("globalLock", GlobalLockSection(uptime_ms, peers));
  add("logicalSessionRecordCache", Object("activeSessionsCount", Narrow(shared.sessions.size())));
  add("network", NetworkSection(shared.counters));
  add("opLatencies", LatencyStats(totals.latencies, totals.transactions, histograms && !IsSwitchedOff(histograms)));
  add("opcounters", OpcountersSection(shared.counters));
  if (pose == Pose::kReplicaSet) {
    Builder role;
    const Topology::State topology = shared.topology.Get();
    AppendRole(shared, topology, "isWritablePrimary", &role);
    add("repl", role.Append("ismaster", topology.primary() == topology.set.me()));  // mongostat knows only this name
  }
  if (pose != Pose::kMongos) add("opcountersRepl", OpcountersSection(Counters()));  // no proxy applies an oplog
  if (pose != Pose::kMongos) add("storageEngine", StorageEngineSection());
  add("transactions", TransactionsSection(shared, peers));
  add("mem", MemorySection());
  add("metrics", MetricsSection(shared, totals));
}

}  // namespace

absl::Status ServerStatus(Command& command) {
  AppendServerStatus(command.shared, command.request.command, &command.reply);
  return absl::OkStatus();
}

// The connections on which requests travel to the shards of other processes.
Task ConnPoolStats(Command& command) {
  static constexpr std::chrono::seconds kTimeForLoops(2);
  std::map<std::string, frames::Travel> travels;
  const std::function<absl::Status()> ask = [&] {
    travels = command.shared.proxy.shard_connections->Travels(Clock::System()->Now() + kTimeForLoops);
    return absl::OkStatus();
  };
  TERRANE_CO_RETURN_IF_ERROR(co_await command.OnWorker(ask));
  frames::Travel sum;
  Builder hosts;
  for (const auto& [endpoint, travel] : travels) {
    if (travel.way == frames::Travel::Way::kWithinProcess) continue;
    Builder host = Object("inUse", Narrow(travel.busy)).Append("available", Narrow(travel.idle));
    hosts.Append(endpoint, host.Append("created", Narrow(travel.made)).Append("refreshing", Narrow(travel.connecting)));
    sum.busy += travel.busy;
    sum.idle += travel.idle;
    sum.made += travel.made;
    sum.connecting += travel.connecting;
  }
  command.reply.Append("totalInUse", Narrow(sum.busy)).Append("totalAvailable", Narrow(sum.idle));
  command.reply.Append("totalCreated", Narrow(sum.made))
      .Append("totalRefreshing", Narrow(sum.connecting))
      .Append("hosts", hosts);
  co_return absl::OkStatus();
}

absl::Status GetDiagnosticData(Command& command) {
  Builder data = Object("start", Value::Date(Clock::System()->Wall().count()));
  Builder status;
  AppendServerStatus(command.shared, kEmptyDocument, &status);
  data.Append("serverStatus", status.Append("ok", 1.0));
  if (command.shared.topology.pose() == Pose::kReplicaSet) {
    TERRANE_RETURN_IF_ERROR(command.Require({access::action::kReplSetGetStatus}));
    data.Append("replSetGetStatus", ReplicaSetStatus(command.shared).Append("ok", 1.0));
  }
  command.reply.Append("data", data.Append("end", Value::Date(Clock::System()->Wall().count())));
  return absl::OkStatus();
}

}  // namespace terrane::mongo
