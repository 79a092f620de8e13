// The section `across-shards`: what a transaction costs when its documents lie on two shards, and what moves cost beside such
// transactions.
#include <array>
#include <atomic>
#include <future>

#include "chunk_moves.h"
#include "client/transaction.h"
#include "common/base/histogram.h"
#include "document/builder.h"
#include "load.h"
#include "sections.h"

namespace terrane::bench {
namespace {

constexpr const char* kAcrossCollection = "bench.across";
constexpr int kAcrossClients = 16;
constexpr int kAcrossChunks = 4;
constexpr int64_t kDocumentsInAcrossChunk = 1600;

class AcrossShards {
 public:
  absl::Status Connect(const std::vector<std::string>& proxies) {
    for (auto& client : clients_) {
      TERRANE_ASSIGN_OR_RETURN(client,
                               client::Client::Connect({.proxies = proxies, .deadline = std::chrono::seconds(30)}));
    }
    TERRANE_RETURN_IF_ERROR(
        FillInOrder(&admin(), kAcrossCollection, kAcrossChunks * kDocumentsInAcrossChunk, kAcrossChunks));
    for (const int chunk : {0, 1, 2, 3}) TERRANE_RETURN_IF_ERROR(Move(chunk, chunk % 2 == 0 ? "s1" : "s2"));
    return absl::OkStatus();
  }

  absl::Status Single(int client, int chunk, int64_t sequence) {
    return clients_[static_cast<size_t>(client)]
        ->Update(kAcrossCollection, Filter(client, chunk, sequence), increment_)
        .status();
  }
  absl::Status Two(int client, int first, int second, int64_t sequence) {
    return clients_[static_cast<size_t>(client)]->RunTransaction([&](client::Transaction& transaction) {
      TERRANE_RETURN_IF_ERROR(
          transaction.Update(kAcrossCollection, Filter(client, first, 2 * sequence), increment_).status());
      return transaction.Update(kAcrossCollection, Filter(client, second, 2 * sequence + 1), increment_).status();
    });
  }

  // Moves the third chunk to and fro. One client writes to it all the time, and `others` run transactions with it. Records
  // the longest write of each move.
  absl::Status MoveOften(int moves, int others, Histogram* longest_us) {
    std::atomic<bool> ended = false;
    std::atomic<uint64_t> longest = 0;
    const auto work = [&](int client) -> absl::Status {
      for (int64_t sequence = 0; !ended; ++sequence) {
        const auto began = std::chrono::steady_clock::now();
        TERRANE_RETURN_IF_ERROR(client == 1 ? Single(client, 2, sequence) : Two(client, client % 2, 2, sequence));
        const auto us = std::chrono::duration_cast<std::chrono::microseconds>(std::chrono::steady_clock::now() - began);
        if (client == 1) longest = std::max(longest.load(), static_cast<uint64_t>(us.count()));
      }
      return absl::OkStatus();
    };
    std::vector<std::future<absl::Status>> workers;
    for (int client = 1; client <= 1 + others; ++client)
      workers.push_back(std::async(std::launch::async, work, client));
    absl::Status status;
    for (int move = 0; move < moves && status.ok(); ++move) {
      longest = 0;
      status = Move(2, move % 2 == 0 ? "s2" : "s1");
      longest_us->Record(longest);
    }
    ended = true;
    for (auto& worker : workers) status.Update(worker.get());
    return status;
  }

 private:
  client::Client& admin() { return *clients_[0]; }
  // No two clients have the same document.
  static std::string Filter(int client, int chunk, int64_t sequence) {
    const int64_t id = chunk * kDocumentsInAcrossChunk + (sequence * kAcrossClients + client) % kDocumentsInAcrossChunk;
    return document::Builder().Append("_id", id).Finish();
  }
  absl::Status Move(int number, const std::string& target) {
    TERRANE_ASSIGN_OR_RETURN(const std::vector<v1::Chunk> chunks, ChunksOf(&admin(), kAcrossCollection));
    const v1::Chunk& chunk = chunks[static_cast<size_t>(number)];
    return chunk.shard() == target ? absl::OkStatus()
                                   : MoveAndWait(&admin(), kAcrossCollection, chunk, target).status();
  }

  const std::string increment_ = document::Builder().Append("$inc", document::Builder().Append("v", 1)).Finish();
  std::array<std::unique_ptr<client::Client>, kAcrossClients> clients_;
};

}  // namespace

absl::Status BenchAcrossShards(const BenchOptions& options, Table* table) {
  TERRANE_ASSIGN_OR_RETURN(const auto cluster, StartCluster(options, "across-shards", 2));
  AcrossShards bench;
  TERRANE_RETURN_IF_ERROR(bench.Connect(cluster->ProxyEndpoints()));
  // Before the rates, whose retry records would make the chunk large.
  const int moves = options.quick ? 4 : 100;
  Histogram without;
  Histogram with;
  for (int half = 0; half < 2; ++half) {
    TERRANE_RETURN_IF_ERROR(bench.MoveOften(moves / 2, 0, &without));
    TERRANE_RETURN_IF_ERROR(bench.MoveOften(moves / 2, 4, &with));
  }
  for (const int percent : {50, 99}) {
    const auto ms = [percent](const Histogram& us) {
      return static_cast<double>(us.Percentile(percent / 100.0)) / 1000;
    };
    table->Add({"moves beside transactions", StrCat("longest write to the chunk p", percent), ms(with), "ms",
                ms(without), "without transactions", StrCat(moves, " moves each")});
  }
  const std::array<LoadCall, 3> calls = {
      [&](int client, int64_t sequence) { return bench.Single(client, client % 2, sequence); },
      [&](int client, int64_t sequence) { return bench.Two(client, client % 2, client % 2, sequence); },
      [&](int client, int64_t sequence) { return bench.Two(client, client % 2, 1 - client % 2, sequence); }};
  std::array<std::vector<LoadResult>, calls.size()> rounds;
  for (int round = 0; round < options.Rounds(); ++round) {
    for (size_t i = 0; i < calls.size(); ++i) {
      TERRANE_ASSIGN_OR_RETURN(rounds[i].emplace_back(),
                               RunLoad(kAcrossClients, options.WarmUp(), options.RoundLength(), calls[i]));
    }
  }
  for (const size_t shards : {size_t{1}, size_t{2}}) {
    table->Add({"two updates, 16 clients", shards == 1 ? "on one shard" : "on two shards",
                MedianOf(rounds[shards]).calls_per_second, "/s", MedianOf(rounds[0]).calls_per_second, "single updates",
                ""});
  }
  return absl::OkStatus();
}

}  // namespace terrane::bench
