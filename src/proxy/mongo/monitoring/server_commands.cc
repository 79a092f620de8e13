// buildInfo and hostInfo.
#include <gnu/libc-version.h>
#include <sys/resource.h>
#include <sys/utsname.h>
#include <unistd.h>

#include "common/runtime/machine_cores.h"
#include "common/runtime/machine_memory.h"
#include "document/limits.h"
#include "proxy/mongo/commands.h"
#include "proxy/mongo/protocol/versions.h"

namespace terrane::mongo {
namespace {

constexpr auto kBits = static_cast<int32_t>(sizeof(void*) * 8);

}  // namespace

absl::Status BuildInfo(Command& command) {
  ArrayBuilder parts;
  for (const int32_t part : kMongoVersionParts) parts.Add(part);
  Builder& reply = command.reply;
  reply.Append("version", kMongoVersion).Append("versionArray", parts).Append("gitVersion", command.shared.commit);
  reply.Append("modules", ArrayBuilder()).Append("bits", kBits).Append("debug", false);
  reply.Append("javascriptEngine", "none");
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
  system.Append("numCoresAvailableToProcess", int32_t{CoresForThisProcess()});
  system.Append("memLimitMB", static_cast<int64_t>(MemoryForThisProcess().bytes >> 20));
  command.reply.Append("system", system);
  command.reply.Append(
      "os", Object("type", machine.sysname).Append("name", machine.sysname).Append("version", machine.release));
  rlimit files{};
  getrlimit(RLIMIT_NOFILE, &files);
  Builder extra = Object("libcVersion", gnu_get_libc_version()).Append("kernelVersion", machine.release);
  extra.Append("pageSize", sysconf(_SC_PAGESIZE)).Append("numPages", Narrow(sysconf(_SC_PHYS_PAGES)));
  command.reply.Append("extra", extra.Append("maxOpenFiles", Narrow(static_cast<int64_t>(files.rlim_cur))));
  return absl::OkStatus();
}

}  // namespace terrane::mongo
