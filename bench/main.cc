// terrane-bench: see `./dev bench --help`.
#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <filesystem>

#include "common/base/status.h"
#include "common/runtime/command_line.h"
#include "common/runtime/process.h"
#include "common/runtime/version.h"
#include "echo.h"
#include "sections.h"
#include "supervisor.h"
#include "tcp_echo.h"

namespace terrane::bench {
namespace {

struct Section {
  const char* name;
  absl::Status (*run)(const BenchOptions&, Table*);
  bool only_if_named = false;  // it takes long, or needs another database
};

constexpr Section kSections[] = {
    {"requests", BenchRequests},
    {"slow-syncs", BenchSlowSyncs},
    {"replicas", BenchReplicas},
    {"raft-host", BenchRaftHost},
    {"move", BenchMove},
    {"large-move", BenchLargeMove, true},
    {"indexed", BenchIndexed, true},
    {"moves-under-load", BenchMovesUnderLoad, true},
    {"many-chunks", BenchManyChunks, true},
    {"pauses", BenchPauses},
    {"across-shards", BenchAcrossShards, true},
    {"failover", BenchFailover},
    {"idle", BenchIdle},
    {"security", BenchSecurity},
    {"overload", BenchOverload},
    {"backup", BenchBackup},
    {"mysql", BenchMysql, true},
    {"peers", BenchPeers, true},
    {"mongodb", BenchMongodb, true},
};

bool Contains(const std::vector<std::string>& names, const std::string& name) {
  return std::find(names.begin(), names.end(), name) != names.end();
}

int RunSections(const BenchOptions& options, const std::vector<std::string>& names, const std::string& report) {
  if (Contains(names, "mongodb")) {
    if (const int code = CheckMongodb(options); code != kExitOk) return code;
  }
  Table table;
  absl::Status status;
  for (const Section& section : kSections) {
    if (!Contains(names, section.name)) continue;
    const absl::Status outcome = section.run(options, &table);
    if (!outcome.ok()) std::fprintf(stderr, "error: section %s: %s\n", section.name, outcome.ToString().c_str());
    status.Update(outcome);
  }
  status.Update(table.WriteJson(report));
  std::printf("written to %s\n", report.c_str());
  return status.ok() ? kExitOk : kExitFailure;
}

void AddMongodbOptions(CommandLine* command_line, MongodbOptions* options) {
  command_line->Add("parts", &options->parts,
                    "section mongodb: only these of queries, requests, writes, searches, chunks, moves");
  command_line->Add("shards", &options->shards, 0, 16,
                    "section mongodb: shards, hashed by _id; 0 means one process; chunks and moves always have 2");
  command_line->Add("replicas", &options->replicas, 1, 5, "section mongodb: replicas of each shard, 1, 3 or 5");
  command_line->Add("least", &options->least, "section mongodb: fail if a row's ratio is below this");
  command_line->Add("mean", &options->mean, "section mongodb: fail if a table's geometric mean is below this");
}

int Main(int argc, char** argv) {
  BenchOptions options;
  std::vector<std::string> names;
  bool peers = false;
  std::string directory;
  std::string report = "bench-report.json";
  CommandLine command_line("terrane-bench", "Measures Terrane against limits that are measured in the same run.",
                           VersionLine("terrane-bench"));
  command_line.Add("quick", &options.quick, "short runs, to see that everything works");
  std::string known;
  for (const Section& section : kSections) known.append(known.empty() ? "" : ", ").append(section.name);
  command_line.Add("sections", &names, "only these: " + known);
  command_line.Add("peers", &peers, "also the section peers, beside PostgreSQL, which `./dev bench` installs");
  command_line.Add("megabytes", &options.megabytes, 1, 100'000, "size of the chunk in the section large-move");
  command_line.Add(
      "orders", &options.orders, 0, 100'000'000,
      "sections indexed and mongodb: documents; 0 means 500000, and 200000 for the parts chunks and moves");
  command_line.Add("cache-mib", &options.cache_mib, 16, 1'000'000, "cache of each shard in the section indexed");
  AddMongodbOptions(&command_line, &options.mongodb);
  command_line.Add("dir", &directory, "where data goes (default: a new directory under /tmp)");
  command_line.Add("report", &report, "file to write");
  if (const auto code = command_line.Parse(argc, argv)) return *code;
  for (const std::string& name : names) {
    if (std::none_of(std::begin(kSections), std::end(kSections), [&](const Section& s) { return s.name == name; })) {
      std::fprintf(stderr, "error: no section %s; --help lists them\n", name.c_str());
      return kExitUsage;
    }
  }
  if (options.mongodb != MongodbOptions() && !Contains(names, "mongodb")) {
    std::fprintf(stderr, "error: --parts, --shards, --replicas, --least and --mean need --sections mongodb\n");
    return kExitUsage;
  }
  if (options.orders != 0 && !Contains(names, "mongodb") && !Contains(names, "indexed")) {
    std::fprintf(stderr, "error: --orders needs --sections indexed or mongodb\n");
    return kExitUsage;
  }
  const bool all = names.empty();
  for (const Section& section : kSections) {
    if (all && !section.only_if_named) names.emplace_back(section.name);
  }
  if (peers) names.emplace_back("peers");
  if (Contains(names, "peers")) {
    if (const absl::Status ready = CheckPeers(); !ready.ok()) {
      std::fprintf(stderr, "error: %s\n", std::string(MessageOf(ready)).c_str());
      return kExitFailure;
    }
  }
  options.programs = std::filesystem::read_symlink("/proc/self/exe").parent_path();
  std::string pattern =
      ((directory.empty() ? std::filesystem::temp_directory_path() : std::filesystem::path(directory)) /
       "terrane-bench-XXXXXX")
          .string();
  if (mkdtemp(pattern.data()) == nullptr) {
    std::fprintf(stderr, "error: cannot create a directory like %s\n", pattern.c_str());
    return kExitFailure;
  }
  options.directory = pattern;
  // In a process of its own, so that the directory is removed after Ctrl-C as well.
  const int code = RunSupervised([&] { return RunSections(options, names, report); });
  std::filesystem::remove_all(options.directory);
  if (code > 128) std::fprintf(stderr, "ended by a signal: %s; nothing is left running\n", strsignal(code - 128));
  return code;
}

}  // namespace
}  // namespace terrane::bench

int main(int argc, char** argv) {
  const std::string mode = argc > 1 ? argv[1] : "";
  if (mode == "echo-back" && argc == 4) {
    return terrane::bench::RunEchoBack(argv[2], std::chrono::milliseconds(std::stoi(argv[3])));
  }
  if (mode == "echo-front" && argc == 3) return terrane::bench::RunEchoFront(argv[2]);
  if (mode == "tcp-echo" && argc == 3) return terrane::bench::RunTcpEcho(static_cast<uint16_t>(std::stoi(argv[2])));
  return terrane::bench::Main(argc, argv);
}
