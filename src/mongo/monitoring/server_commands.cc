// The commands with which tools ask about the server.
#include <sys/resource.h>
#include <sys/utsname.h>
#include <unistd.h>

#include <fstream>

#include "common/machine_cores.h"
#include "common/machine_memory.h"
#include "document/limits.h"
#include "mongo/command_table.h"
#include "mongo/commands.h"
#include "mongo/protocol/versions.h"

namespace terrane::mongo {
namespace {

constexpr auto kBits = static_cast<int32_t>(sizeof(void*) * 8);

Builder MemoryInMegabytes() {
  int64_t all_pages = 0;
  int64_t resident_pages = 0;
  std::ifstream("/proc/self/statm") >> all_pages >> resident_pages;
  const auto megabytes = [](int64_t pages) { return Narrow(pages * sysconf(_SC_PAGESIZE) >> 20); };
  return Object("bits", kBits)
      .Append("resident", megabytes(resident_pages))
      .Append("virtual", megabytes(all_pages))
      .Append("supported", true);
}

Builder ConnectionCounts(Shared& shared) {
  rlimit files{};
  getrlimit(RLIMIT_NOFILE, &files);
  std::lock_guard lock(shared.peers_mutex);
  const auto current = static_cast<int32_t>(shared.peers.size());
  const auto most = static_cast<int32_t>(std::min<rlim_t>(files.rlim_cur, INT32_MAX));
  return Object("current", current)
      .Append("available", most - current)
      .Append("totalCreated", shared.connections_made.load());
}

}  // namespace

absl::Status BuildInfo(Command& command) {
  ArrayBuilder parts;
  for (const int32_t part : kMongoVersionParts) parts.Add(part);
  Builder& reply = command.reply;
  reply.Append("version", kMongoVersion).Append("versionArray", parts).Append("gitVersion", command.shared.commit);
  reply.Append("modules", ArrayBuilder()).Append("bits", kBits).Append("debug", false);
  reply.Append("maxBsonObjectSize", static_cast<int32_t>(document::kMaxDocumentBytes))
      .Append("terraneVersion", command.shared.version);
  return absl::OkStatus();
}

absl::Status HostInfo(Command& command) {
  utsname machine{};
  uname(&machine);
  Builder system =
      Object("currentTime", Value::Date(Clock::System()->Wall().count())).Append("hostname", machine.nodename);
  system.Append("cpuAddrSize", kBits).Append("memSizeMB", static_cast<int64_t>(MemoryForThisProcess().bytes >> 20));
  system.Append("numCores", int32_t{CoresForThisProcess()}).Append("cpuArch", machine.machine);
  command.reply.Append("system", system);
  command.reply.Append(
      "os", Object("type", machine.sysname).Append("name", machine.sysname).Append("version", machine.release));
  command.reply.Append("extra", Builder());
  return absl::OkStatus();
}

absl::Status ServerStatus(Command& command) {
  Shared& shared = command.shared;
  Builder counters;
  int64_t requests = 0;
  for (size_t kind = 0; kind < kKindNames.size(); ++kind) {
    counters.Append(kKindNames[kind], shared.commands[kind].load());
    requests += shared.commands[kind].load();
  }
  const int64_t uptime_ms = (command.began - shared.started) / std::chrono::milliseconds(1);
  Builder& reply = command.reply;
  reply.Append("host", shared.address)
      .Append("version", kMongoVersion)
      .Append("process", "mongos")
      .Append("pid", int64_t{getpid()});
  reply.Append("uptime", Narrow(uptime_ms / 1000))
      .Append("uptimeMillis", uptime_ms)
      .Append("localTime", Value::Date(Clock::System()->Wall().count()));
  reply.Append("connections", ConnectionCounts(shared))
      .Append("opcounters", counters)
      .Append("mem", MemoryInMegabytes());
  reply.Append("network", Object("bytesIn", shared.bytes_in.load())
                              .Append("bytesOut", shared.bytes_out.load())
                              .Append("numRequests", requests));
  reply.Append("metrics", Object("cursor", Object("open", Object("total", shared.cursors.size()))));
  return absl::OkStatus();
}

absl::Status GetParameter(Command& command) {
  const bool all = document::Equal(command.value, Value::String("*")) ||
                   (command.value.type() == Type::kDocument && FindDirect(command.value.AsDocument(), "allParameters"));
  const bool of_features = all || command.arguments.Any("featureCompatibilityVersion");
  const bool of_users = command.arguments.Any("authSchemaVersion").has_value();
  if (!of_features && !of_users) return Error(Code::kInvalidOptions, "no option found to get");
  // mongorestore asks this before it restores anything of a dump with users.
  if (of_users && !command.shared.proxy.guard->users().HasUsers()) {
    return Error(
        Code::kIllegalOperation,
        "this cluster has no users, and the first one would lock out a running restore. Create an administrator "
        "(terrane user create admin --role admin) and log in, or leave out the users (--nsExclude 'admin.*')");
  }
  if (of_users) command.reply.Append("authSchemaVersion", 5);
  if (of_features) command.reply.Append("featureCompatibilityVersion", Object("version", kFeatureVersion));
  return absl::OkStatus();
}

// No command changes these defaults.
absl::Status GetDefaultRwConcern(Command& command) {
  if (command.request.database != "admin")
    return Error(Code::kUnauthorized, command.name, " runs only on the database admin");
  const bool in_memory = command.arguments.Flag("inMemory");
  TERRANE_RETURN_IF_ERROR(command.arguments.Finish());
  command.reply.Append("defaultReadConcern", Object("level", "local"))
      .Append("defaultWriteConcern", Object("w", "majority").Append("wtimeout", 0))
      .Append("defaultWriteConcernSource", "implicit")
      .Append("defaultReadConcernSource", "implicit");
  if (in_memory) command.reply.Append("inMemory", true);
  command.reply.Append("localUpdateWallClockTime", Value::Date(Clock::System()->Wall().count()));
  return absl::OkStatus();
}

// The server's log is not in MongoDB's format, so drivers get only the slow commands.
absl::Status GetLog(Command& command) {
  const std::string_view name = command.arguments.Text(command.name);
  TERRANE_RETURN_IF_ERROR(command.arguments.status());
  if (name == "*") {
    command.reply.Append("names", ArrayBuilder().Add("global").Add("startupWarnings"));
  } else if (name == "global" && command.account().grants.Allow({access::action::kGetLog})) {
    const auto [lines, written] = command.shared.profiler.SlowLines();
    ArrayBuilder log;
    for (const std::string& line : lines) log.Add(line);
    command.reply.Append("totalLinesWritten", Narrow(written)).Append("log", log);
  } else if (name == "global" || name == "startupWarnings") {
    command.reply.Append("totalLinesWritten", 0).Append("log", ArrayBuilder());
  } else {
    return Error(Code::kOperationFailed, "No log named '", name, "'");
  }
  return absl::OkStatus();
}

// The server has none of MongoDB's options.
absl::Status GetCmdLineOpts(Command& command) {
  command.reply.Append("argv", ArrayBuilder()).Append("parsed", Builder());
  return absl::OkStatus();
}

absl::Status ListCommands(Command& command) {
  Builder commands;
  for (const std::string_view name : CommandNames())
    commands.Append(name, Object("help", "").Append("requiresAuth", false));
  command.reply.Append("commands", commands);
  return absl::OkStatus();
}

}  // namespace terrane::mongo
