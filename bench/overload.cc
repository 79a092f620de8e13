// The section `overload`.
#include <sched.h>
#include <sys/resource.h>

#include <algorithm>
#include <csignal>
#include <thread>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_format.h"
#include "common/base/status.h"
#include "common/runtime/process.h"
#include "document/builder.h"
#include "net/frames/methods.h"
#include "open_load.h"
#include "point_documents.h"
#include "process_usage.h"
#include "sections.h"
#include "terrane/v1/documents.pb.h"
#include "tools/local_cluster/child_process.h"

namespace terrane::bench {
namespace {

constexpr double kOverload = 3;

// Confines this thread, and what it starts, to the n-th of these cores.
void RunOnCore(const cpu_set_t& cores, int n) {
  for (size_t core = 0; core < CPU_SETSIZE; ++core) {
    if (!CPU_ISSET(core, &cores) || n-- > 0) continue;
    cpu_set_t one{};
    CPU_SET(core, &one);
    sched_setaffinity(0, sizeof one, &one);
    return;
  }
}

absl::StatusOr<std::string> AwaitAddress(const std::filesystem::path& directory, const local_cluster::ProcessId& node) {
  while (local_cluster::State(node) == local_cluster::ProcessState::kRunning) {
    if (const absl::StatusOr<std::string> line = ReadWholeFile(directory / "endpoint"); line.ok())
      return line->substr(0, line->find('\n'));
    std::this_thread::sleep_for(std::chrono::milliseconds(20));
  }
  return Unavailable("terrane serve does not start in ", directory.native());
}

// Reads of existing documents, or updates of them. Neither makes the data grow, so the capacity stays the same.
std::vector<OpenLoad::Request> PointRequests(bool writes) {
  const uint16_t method = writes ? frames::kMethodOf<v1::UpdateRequest> : frames::kMethodOf<v1::FindOneRequest>;
  std::vector<OpenLoad::Request> requests;
  for (int i = 0; i < kPointDocuments; ++i) {
    v1::FindOneRequest read;
    read.set_collection(kPointCollection);
    read.set_filter(document::Builder().Append("_id", int64_t{i} * 7919 % kPointDocuments).Finish());
    v1::UpdateRequest update;
    update.set_collection(kPointCollection);
    update.set_filter(read.filter());
    update.set_update(document::Builder().Append("$inc", document::Builder().Append("v", 1)).Finish());
    requests.push_back({method, writes ? update.SerializeAsString() : read.SerializeAsString()});
  }
  return requests;
}

double PerSecond(int64_t count, std::chrono::milliseconds length) {
  return static_cast<double>(count) / std::chrono::duration<double>(length).count();
}

struct Peak {
  double goodput = 0;
  int64_t window = 256;  // the best number of waiting requests among those that caused no refusal
};

// The best goodput with several numbers of waiting requests.
absl::StatusOr<Peak> MeasurePeak(const BenchOptions& options, OpenLoad& load,
                                 const std::function<void()>& each_second) {
  Peak peak;
  double without_refusals = 0;
  for (const int64_t window : {256, 1024, 4096}) {
    OpenLoad::Tally warm_up;
    OpenLoad::Tally tally;
    TERRANE_RETURN_IF_ERROR(load.Run({.window = window, .length = options.WarmUp()}, &warm_up, each_second));
    TERRANE_RETURN_IF_ERROR(load.Run({.window = window, .length = options.Length()}, &tally, each_second));
    const double goodput = PerSecond(tally.good, options.Length());
    peak.goodput = std::max(peak.goodput, goodput);
    if (tally.refused > 0 || goodput < without_refusals) continue;
    without_refusals = goodput;
    peak.window = window;
  }
  return peak;
}

absl::Status Overload(const BenchOptions& options, const std::string& address, pid_t node, bool writes, Table* table) {
  const std::vector<OpenLoad::Request> requests = PointRequests(writes);
  size_t sent = 0;
  const auto next = [&]() -> const OpenLoad::Request& { return requests[sent++ % requests.size()]; };
  TERRANE_ASSIGN_OR_RETURN(const auto load, OpenLoad::Connect(address, {.next = next}));
  double memory = 0;
  const auto watch_memory = [&] { memory = std::max(memory, UsageOf(node).resident_mb); };
  TERRANE_ASSIGN_OR_RETURN(const Peak best, MeasurePeak(options, *load, watch_memory));
  const double peak = best.goodput;
  const double memory_at_peak = memory;
  const std::chrono::seconds length(options.quick ? 3 : 60);
  // The peak is the best of a few seconds, and those may have needed no flush and no compaction. So the server also runs
  // at its capacity for as long as under overload: one half before it, and one half after it.
  const OpenLoad::Phase at_capacity{.window = best.window, .length = std::chrono::milliseconds(length) / 2};
  OpenLoad::Tally steady;
  TERRANE_RETURN_IF_ERROR(load->Run(at_capacity, &steady, watch_memory));
  OpenLoad::Tally during;
  OpenLoad::Tally after;
  TERRANE_RETURN_IF_ERROR(load->Run({.rate = kOverload * peak, .length = length}, &during, watch_memory));
  TERRANE_RETURN_IF_ERROR(load->Run({.rate = peak / 2, .length = 2 * options.Length()}, &after, watch_memory));
  TERRANE_RETURN_IF_ERROR(load->Run(at_capacity, &steady, watch_memory));

  const std::string section = writes ? "overload of writes" : "overload of reads";
  const auto ms = [](const Histogram& us) { return static_cast<double>(us.Percentile(0.99)) / 1000; };
  table->Add({section, "sent", PerSecond(during.sent, length), "calls/s", peak, "peak", ""});
  table->Add({section, "goodput", PerSecond(during.good, length), "calls/s", peak, "peak",
              absl::StrFormat("p99 %.0f ms; %d late or failed", ms(during.good_us), during.failed)});
  table->Add({section, "goodput", PerSecond(during.good, length), "calls/s", PerSecond(steady.good, length),
              "as long without overload", ""});
  table->Add({section, "refused by name", PerSecond(during.refused, length), "calls/s", std::nullopt, "",
              absl::StrFormat("p99 %.0f ms", ms(during.refused_us))});
  table->Add({section, "recovery", std::chrono::duration<double>(after.last_trouble).count(), "s", std::nullopt, "",
              "until the last refusal or answer after 250 ms, at half of the peak"});
  table->Add({section, "memory", memory, "MB", memory_at_peak, "at the peak", ""});
  return absl::OkStatus();
}

}  // namespace

absl::Status BenchOverload(const BenchOptions& options, Table* table) {
  cpu_set_t cores{};
  if (sched_getaffinity(0, sizeof cores, &cores) != 0 || CPU_COUNT(&cores) < 2)
    return FailedPrecondition("this needs two cores");
  const absl::Cleanup unpin = [&] { sched_setaffinity(0, sizeof cores, &cores); };
  rlimit files{};
  getrlimit(RLIMIT_NOFILE, &files);
  files.rlim_cur = files.rlim_max;  // for the connections
  setrlimit(RLIMIT_NOFILE, &files);

  const std::filesystem::path directory = options.directory / "overload";
  RunOnCore(cores, 0);
  TERRANE_ASSIGN_OR_RETURN(
      const local_cluster::ProcessId node,
      local_cluster::Spawn({.arguments = {options.programs / "terrane-node", "--dir", directory, "--listen=127.0.0.1:0",
                                          "--mongo-listen=off", "--http-listen=off", "--cache=128MiB"},
                            .output = options.directory / "overload.output",
                            .working_directory = options.directory,
                            .tied_to_thread = true}));
  const absl::Cleanup stop = [&] {
    local_cluster::Signal(node, SIGTERM);
    local_cluster::WaitForEnd(node, std::chrono::seconds(10));
  };
  RunOnCore(cores, 1);
  TERRANE_ASSIGN_OR_RETURN(const std::string address, AwaitAddress(directory, node));
  TERRANE_RETURN_IF_ERROR(FillPointCollection(address));
  for (const bool writes : {false, true}) TERRANE_RETURN_IF_ERROR(Overload(options, address, node.pid, writes, table));
  return absl::OkStatus();
}

}  // namespace terrane::bench
