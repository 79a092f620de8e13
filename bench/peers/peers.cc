#include <algorithm>
#include <chrono>
#include <cstdio>
#include <filesystem>
#include <vector>

#include "common/base/status.h"
#include "comparison.h"
#include "import_file.h"
#include "point_documents.h"
#include "postgres_server.h"
#include "sections.h"
#include "systems.h"

namespace terrane::bench {
namespace {

absl::StatusOr<LoadResult> Measure(const BenchOptions& options, System* system, int clients, bool writes) {
  std::vector<std::unique_ptr<Connection>> connections;
  for (int i = 0; i < clients; ++i) {
    TERRANE_ASSIGN_OR_RETURN(auto connection, system->Connect());
    connections.push_back(std::move(connection));
  }
  const NewIds new_ids;
  const auto call = [&](int number, int64_t sequence) {
    Connection& connection = *connections[static_cast<size_t>(number)];
    return writes ? connection.Write(new_ids.For(number, sequence)) : connection.Read(IdToRead(number, sequence));
  };
  return RunLoad(clients, options.WarmUp(), options.RoundLength(), call, [&] { return system->CpuSeconds(); });
}

// Lets each system that can do it import the same file.
absl::Status CompareImports(const BenchOptions& options, const Systems& systems, Table* table) {
  const int documents = options.quick ? 100'000 : 1'000'000;
  const std::filesystem::path file = options.directory / "import.json";
  TERRANE_RETURN_IF_ERROR(WriteImportFile(file, documents));
  struct Result {
    const SystemInfo* system;
    double seconds, cpu_us;
  };
  std::vector<std::vector<Result>> rounds(systems.size());
  for (int round = 0; round < options.Rounds(); ++round) {
    for (size_t i = 0; i < systems.size(); ++i) {
      System* const system = systems[i].get();
      const double cpu_before = system->CpuSeconds();
      const auto begun = std::chrono::steady_clock::now();
      const absl::Status status = system->Import(file, StrCat("imported", round));
      if (absl::IsUnimplemented(status)) continue;
      TERRANE_RETURN_IF_ERROR(Annotate(status, system->info().name));
      const std::chrono::duration<double> took = std::chrono::steady_clock::now() - begun;
      rounds[i].push_back({&system->info(), took.count(), 1e6 * (system->CpuSeconds() - cpu_before) / documents});
    }
  }
  std::vector<Result> results;
  const Result* copy = nullptr;
  for (std::vector<Result>& of_one : rounds) {
    if (of_one.empty()) continue;
    std::sort(of_one.begin(), of_one.end(), [](const Result& a, const Result& b) { return a.seconds < b.seconds; });
    results.push_back(of_one[of_one.size() / 2]);
  }
  for (const Result& result : results) {
    if (result.system->kind == SystemKind::kPeer) copy = &result;
  }
  std::printf("\n");
  const std::string section = StrCat("import of ", documents, " x ", kImportDocumentBytes, " bytes");
  for (const Result& result : results) {
    Row time = {section, result.system->name, result.seconds, "s", std::nullopt, "", result.system->settings};
    Row cpu = {section, StrCat(result.system->name, ": CPU"), result.cpu_us, "us/doc", std::nullopt, "", ""};
    if (copy != nullptr && copy != &result) {
      time.limit = copy->seconds;
      cpu.limit = copy->cpu_us;
      time.limit_name = cpu.limit_name = StrCat(copy->system->name, " with COPY");
    }
    table->Add(std::move(time));
    table->Add(std::move(cpu));
  }
  return absl::OkStatus();
}

}  // namespace

absl::Status CheckPeers() {
  return CheckPostgresPrograms();
}

absl::Status BenchPeers(const BenchOptions& options, Table* table) {
  Systems systems;
  for (const auto& start : {std::function([&] { return StartTerrane(options); }),
                            std::function([&] { return StartPostgres(options); }), std::function(StartEchoes)}) {
    TERRANE_ASSIGN_OR_RETURN(Systems started, start());
    for (auto& system : started) systems.push_back(std::move(system));
  }
  std::printf(
      "Terrane and its peers: %d documents of %zu bytes. Clients are threads of one process; each sends its next "
      "request after the last answer. Each figure is the median of %d rounds.\nCPU is that of all the system's "
      "processes for one request, without the "
      "client.\n",
      kPointDocuments, kPointDocumentBytes, options.Rounds());
  for (const auto& system : systems) {
    std::printf("  %-36s %s\n", system->info().name.c_str(), system->info().settings.c_str());
  }
  for (const bool writes : {false, true}) {
    for (const int clients : {1, 16, 64}) {
      std::vector<std::vector<LoadResult>> rounds(systems.size());
      for (int round = 0; round < options.Rounds(); ++round) {
        for (size_t i = 0; i < systems.size(); ++i) {
          if (writes && systems[i]->info().kind == SystemKind::kEcho) continue;
          if (clients > systems[i]->info().most_clients) continue;
          auto load = Measure(options, systems[i].get(), clients, writes);
          TERRANE_RETURN_IF_ERROR(Annotate(load.status(), systems[i]->info().name));
          rounds[i].push_back(*load);
        }
      }
      std::vector<Measurement> measurements;
      for (size_t i = 0; i < systems.size(); ++i) {
        if (!rounds[i].empty()) measurements.push_back({systems[i]->info(), MedianOf(std::move(rounds[i]))});
      }
      AddComparison(StrCat(writes ? "durable write, " : "point read, ", clients, clients == 1 ? " client" : " clients"),
                    measurements, table);
    }
  }
  return CompareImports(options, systems, table);
}

}  // namespace terrane::bench
