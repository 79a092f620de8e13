// The section `indexed`.
#include <algorithm>
#include <thread>

#include "backup/backup_folder.h"
#include "backup_calls.h"
#include "chunk_moves.h"
#include "client/index_builds.h"
#include "common/base/polling.h"
#include "process_usage.h"
#include "sections.h"
#include "shop_orders.h"

namespace terrane::bench {
namespace {

constexpr char kIndexedOrders[] = "shop.orders";

class IndexedBench {
 public:
  IndexedBench(const BenchOptions* options, int64_t orders, Table* table)
      : options_(*options), orders_(orders), table_(*table) {}

  absl::Status Run() {
    const std::filesystem::path archive = options_.directory / "indexed-archive";
    TERRANE_RETURN_IF_ERROR(StartEmptyCluster());
    TERRANE_RETURN_IF_ERROR(Measure("load", [&] { return Load(); }).status());
    const auto build = [&] { return client::BuildPlainIndexes(*client_, kIndexedOrders, ShopIndexKeys()); };
    TERRANE_RETURN_IF_ERROR(Measure("build", build).status());
    TERRANE_ASSIGN_OR_RETURN(move_seconds_, Measure("move", [&] { return Move(); }));
    TERRANE_RETURN_IF_ERROR(BackUp(*client_, archive).status());
    TERRANE_RETURN_IF_ERROR(Measure("resharding", [&] { return Reshard(); }).status());
    TERRANE_RETURN_IF_ERROR(StartEmptyCluster());
    return Measure("restore", [&] { return RestoreFrom(*client_, archive); }).status();
  }

 private:
  absl::Status StartEmptyCluster() {
    client_.reset();
    cluster_.reset();
    std::filesystem::remove_all(options_.directory / "indexed");
    TERRANE_ASSIGN_OR_RETURN(cluster_,
                             StartCluster(options_, "indexed", 2, {StrCat("--cache=", options_.cache_mib, "MiB")}));
    TERRANE_ASSIGN_OR_RETURN(
        client_, client::Client::Connect({.proxies = cluster_->ProxyEndpoints(), .deadline = std::chrono::minutes(5)}));
    shards_.clear();
    for (const auto& info : cluster_->Processes()) {
      if (info.process.role == local_cluster::Role::kShard) shards_.push_back(info.process.process.pid);
    }
    return client_->SetSetting("balancer.enabled", "off");
  }

  // Adds the rows of a step, and returns its seconds.
  absl::StatusOr<double> Measure(const std::string& step, const std::function<absl::Status()>& work) {
    AwaitRest();
    for (const pid_t shard : shards_) {
      if (!ResetPeakMemory(shard)) return Internal("cannot reset the peak memory of process ", shard);
    }
    const double memory_before = PeakOfShards(), cpu_before = CpuOfShards();
    TERRANE_ASSIGN_OR_RETURN(const double seconds, SecondsOf([&] { return Annotate(work(), step); }));
    const std::string section = StrCat(orders_, " indexed orders");
    table_.Add({section, step, seconds, "s", move_seconds_, move_seconds_ ? "move" : "", ""});
    table_.Add({section, step + ": CPU of shards", CpuOfShards() - cpu_before, "s", std::nullopt, "", ""});
    table_.Add({section, step + ": largest shard", PeakOfShards(), "MB", memory_before, "before",
                StrCat("cache of ", options_.cache_mib, " MiB")});
    TERRANE_ASSIGN_OR_RETURN(const int64_t found, client_->Count(kIndexedOrders, ""));
    if (found != orders_) return DataLoss("there are ", found, " orders after the ", step);
    return seconds;
  }

  double PeakOfShards() const {
    double peak = 0;
    for (const pid_t shard : shards_) peak = std::max(peak, PeakMemoryMb(shard));
    return peak;
  }

  double CpuOfShards() const {
    double seconds = 0;
    for (const pid_t shard : shards_) seconds += UsageOf(shard).cpu_seconds;
    return seconds;
  }

  // Waits up to a minute until the shards use less than a tenth of a core, so that no step pays for the compactions of
  // the one before.
  void AwaitRest() const {
    constexpr std::chrono::duration<double> kLook(0.5);
    for (int look = 0; look < 120; ++look) {
      const double before = CpuOfShards();
      std::this_thread::sleep_for(kLook);
      if (CpuOfShards() - before < kLook.count() / 10) return;
    }
  }

  absl::Status Load() {
    constexpr int64_t kBatch = 2000;
    constexpr size_t kThreads = 4;
    v1::CreateCollectionRequest create;
    create.set_name(kIndexedOrders);
    create.set_shard_key(R"({"_id": 1})");
    TERRANE_RETURN_IF_ERROR(client_->CreateCollection(create).status());
    client::CallOptions call;
    call.without_retry_records = call.without_ids = true;
    return tools::RunJobs(static_cast<size_t>((orders_ + kBatch - 1) / kBatch), kThreads, [&](size_t job) {
      const int64_t first = static_cast<int64_t>(job) * kBatch;
      std::vector<std::string> batch;
      for (int64_t n = first; n < std::min(first + kBatch, orders_); ++n) batch.push_back(ShopOrder(n, orders_));
      return client_->Insert(kIndexedOrders, batch, call).status();
    });
  }

  absl::Status Move() {
    TERRANE_ASSIGN_OR_RETURN(const std::vector<v1::Chunk> chunks, ChunksOf(client_.get(), kIndexedOrders));
    if (chunks.size() != 1) return Internal("the orders are in ", chunks.size(), " chunks instead of one");
    return MoveAndWait(client_.get(), kIndexedOrders, chunks[0], chunks[0].shard() == "s1" ? "s2" : "s1").status();
  }

  absl::Status Reshard() {
    const auto began = std::chrono::steady_clock::now();
    v1::ReshardRequest request;
    v1::ReshardingStatus shown;
    request.set_name(kIndexedOrders);
    request.set_shard_key(R"({"customer": "hashed"})");
    TERRANE_RETURN_IF_ERROR(client_->Administer(request, &shown));
    v1::ShowReshardingRequest show;
    show.set_name(kIndexedOrders);
    while (true) {
      const v1::Resharding::Stage stage = shown.resharding().stage();
      if (stage == v1::Resharding::KEEPING_OLD || stage == v1::Resharding::DONE) return absl::OkStatus();
      if (stage == v1::Resharding::CANCELLED) return Aborted(shown.resharding().reason());
      std::this_thread::sleep_for(PauseBetweenLooks(std::chrono::steady_clock::now() - began));
      TERRANE_RETURN_IF_ERROR(client_->Administer(show, &shown));
    }
  }

  const BenchOptions& options_;
  const int64_t orders_;
  Table& table_;
  std::unique_ptr<local_cluster::LocalCluster> cluster_;
  std::unique_ptr<client::Client> client_;
  std::vector<pid_t> shards_;
  std::optional<double> move_seconds_;  // the steps after the move are compared with it
};

}  // namespace

absl::Status BenchIndexed(const BenchOptions& options, Table* table) {
  const int64_t usual = options.quick ? 20'000 : 500'000;
  return IndexedBench(&options, options.orders > 0 ? options.orders : usual, table).Run();
}

}  // namespace terrane::bench
