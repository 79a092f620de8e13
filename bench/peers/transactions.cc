// The section `transactions`: what a transaction costs beside a single update, and how it fares under contention.
#include <algorithm>
#include <array>
#include <atomic>
#include <cstdio>

#include "common/status.h"
#include "comparison.h"
#include "point_documents.h"
#include "systems.h"

namespace terrane::bench {
namespace {

enum Workload { kSingleUpdate, kTwoUpdates, kTwoAtOnce, kOneCounter };
constexpr std::array<const char*, 4> kWorkloadNames = {"single update", "transaction of two updates",
                                                       "the same in one request", "one contended counter"};
constexpr int kTransactionClients = 16;

struct TransactionRounds {
  std::vector<LoadResult> loads;
  std::atomic<int64_t> transactions = 0;
  std::atomic<int64_t> tries = 0;
};

absl::Status AddRound(const BenchOptions& options, System* system, Workload workload, TransactionRounds* rounds) {
  std::vector<std::unique_ptr<Connection>> connections(kTransactionClients);
  for (auto& connection : connections) {
    TERRANE_ASSIGN_OR_RETURN(connection, system->Connect());
  }
  const auto call = [&](int number, int64_t sequence) {
    Connection& connection = *connections[static_cast<size_t>(number)];
    if (workload == kSingleUpdate) return connection.Increment(IdToRead(number, sequence));
    std::vector<int64_t> ids = {0};
    if (workload != kOneCounter) ids = {IdToRead(number, 2 * sequence), IdToRead(number, 2 * sequence + 1)};
    std::ranges::sort(ids);  // or PostgreSQL would meet deadlocks
    if (workload == kTwoAtOnce) return connection.IncrementAtOnce(ids[0], ids[1]);
    const absl::StatusOr<int> tries = connection.IncrementTogether(ids);
    ++rounds->transactions;
    rounds->tries += tries.value_or(0);
    return tries.status();
  };
  TERRANE_ASSIGN_OR_RETURN(rounds->loads.emplace_back(),
                           RunLoad(kTransactionClients, options.WarmUp(), options.RoundLength(), call,
                                   [&] { return system->CpuSeconds(); }));
  return absl::OkStatus();
}

}  // namespace

absl::Status BenchTransactions(const BenchOptions& all_options, Table* table) {
  BenchOptions options = all_options;
  options.directory /= "transactions";  // the section `peers` starts the same systems
  std::error_code error;
  std::filesystem::create_directories(options.directory, error);
  if (error) return FailedPrecondition("cannot create ", options.directory.string(), ": ", error.message());
  TERRANE_ASSIGN_OR_RETURN(Systems systems, StartTerrane(options));
  TERRANE_ASSIGN_OR_RETURN(Systems peers, StartPostgres(options));
  for (auto& peer : peers) systems.push_back(std::move(peer));
  std::erase_if(systems, [](const auto& system) { return !system->info().transactions; });
  std::printf("Transactions: each figure is the median of %d rounds. PostgreSQL runs with repeatable read.\n",
              options.Rounds());

  std::vector<std::array<TransactionRounds, kWorkloadNames.size()>> rounds(systems.size());
  for (int round = 0; round < options.Rounds(); ++round) {
    for (const Workload workload : {kSingleUpdate, kTwoUpdates, kTwoAtOnce, kOneCounter}) {
      for (size_t i = 0; i < systems.size(); ++i) {
        TERRANE_RETURN_IF_ERROR(
            Annotate(AddRound(options, systems[i].get(), workload, &rounds[i][workload]), systems[i]->info().name));
      }
    }
  }
  for (const Workload workload : {kSingleUpdate, kTwoUpdates, kTwoAtOnce, kOneCounter}) {
    std::vector<Measurement> measurements;
    for (size_t i = 0; i < systems.size(); ++i)
      measurements.push_back({systems[i]->info(), MedianOf(rounds[i][workload].loads)});
    AddComparison(StrCat(kWorkloadNames[workload], ", ", kTransactionClients, " clients"), measurements, table);
  }
  std::printf("\n");
  for (size_t i = 0; i < systems.size(); ++i) {
    const auto rate = [&](Workload workload) { return MedianOf(rounds[i][workload].loads).calls_per_second; };
    const TransactionRounds& counter = rounds[i][kOneCounter];
    const double tries = static_cast<double>(counter.tries) / static_cast<double>(counter.transactions);
    for (const Workload two : {kTwoUpdates, kTwoAtOnce}) {
      table->Add(
          {kWorkloadNames[two], systems[i]->info().name, rate(two), "/s", rate(kSingleUpdate), "single updates", ""});
    }
    table->Add({kWorkloadNames[kOneCounter], systems[i]->info().name, tries, "tries each", std::nullopt, "", ""});
  }
  return absl::OkStatus();
}

}  // namespace terrane::bench
