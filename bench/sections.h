// The sections of the bench. Each starts what it measures, measures its limit beside it, and ends everything again.
#pragma once

#include <chrono>
#include <filesystem>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "table.h"
#include "tools/local_cluster/local_cluster.h"

namespace terrane::bench {

// Arguments of mongodb/versus.py.
struct MongodbOptions {
  std::vector<std::string> parts;  // empty: all
  int64_t shards = 0;
  int64_t replicas = 1;
  double least = 0;
  double mean = 0;
  friend bool operator==(const MongodbOptions&, const MongodbOptions&) = default;
};

struct BenchOptions {
  bool quick = false;
  int64_t megabytes = 1000;         // of the large move
  int64_t orders = 0;               // of the sections indexed and mongodb; 0: their defaults
  int64_t cache_mib = 64;           // of each shard in the section indexed
  std::filesystem::path directory;  // an empty one of its own, on the disk to measure
  std::filesystem::path programs;
  MongodbOptions mongodb;
  std::chrono::milliseconds Length() const { return std::chrono::milliseconds(quick ? 1'000 : 5'000); }
  // Systems that are compared take turns, so that a slow moment of the machine does not hit only one of them. The median
  // of these rounds counts.
  int Rounds() const { return quick ? 1 : 3; }
  std::chrono::milliseconds RoundLength() const { return std::chrono::milliseconds(quick ? 1'000 : 3'000); }
  std::chrono::milliseconds WarmUp() const { return std::chrono::milliseconds(quick ? 200 : 1'000); }
};

// A cluster under options.directory/name that ends with the object.
absl::StatusOr<std::unique_ptr<local_cluster::LocalCluster>> StartCluster(const BenchOptions& options,
                                                                          const std::string& name, int shards,
                                                                          std::vector<std::string> shard_flags = {},
                                                                          int metadata = 1, int replicas = 1);

// Entries of `entry_bytes` per second that the bare Raft host commits with `window` of them on their way: 3 nodes in
// one process.
absl::StatusOr<double> RaftHostRate(const BenchOptions& options, int window, size_t entry_bytes);

// Point reads and durable writes through the proxy against a two-hop echo, at 1 and 16 clients.
absl::Status BenchRequests(const BenchOptions& options, Table* table);
// Durable writes when every sync takes 4 ms, at 1, 16 and 64 clients, against an echo with the same syncs.
absl::Status BenchSlowSyncs(const BenchOptions& options, Table* table);
// Durable writes on a shard of three replicas, at 1, 16 and 64 clients, against a shard of one and the bare Raft host.
absl::Status BenchReplicas(const BenchOptions& options, Table* table);
// The Raft core and its host: 3 nodes in one process.
absl::Status BenchRaftHost(const BenchOptions& options, Table* table);
// One move against plain scan + SST + ingest of the same documents; foreground latency with and without moves; bytes
// written to disk per byte of document.
absl::Status BenchMove(const BenchOptions& options, Table* table);
// A large chunk moves there and back while nothing else runs: its speed, and the memory of the processes.
absl::Status BenchLargeMove(const BenchOptions& options, Table* table);
// Orders with four indexes are loaded, indexed, moved, resharded and restored: time, CPU and peak memory of the shards.
absl::Status BenchIndexed(const BenchOptions& options, Table* table);
// Open-loop reads and updates at half of the capacity, without and with chunks of 50 MB that move all the time.
absl::Status BenchMovesUnderLoad(const BenchOptions& options, Table* table);
// A metadata node and a proxy with a million chunks on 2,000 shards: start, memory, lookups and changes. Then three
// nodes whose leader is killed.
absl::Status BenchManyChunks(const BenchOptions& options, Table* table);
// The pauses of many moves of small chunks, as a client with >= 200 operations/s on the chunk sees them.
absl::Status BenchPauses(const BenchOptions& options, Table* table);
// Transactions of two updates on one shard and on two, beside single updates; the pauses of moves with and without them.
absl::Status BenchAcrossShards(const BenchOptions& options, Table* table);
// How long the metadata service takes no command when its leader is killed.
absl::Status BenchFailover(const BenchOptions& options, Table* table);
// CPU and memory of an idle cluster of three shards.
absl::Status BenchIdle(const BenchOptions& options, Table* table);
// Point reads and durable writes through the proxy with TLS, and with TLS and users, against a cluster without both.
absl::Status BenchSecurity(const BenchOptions& options, Table* table);
// `terrane serve` on one core gets three times the reads, and then the writes, that it can serve.
absl::Status BenchOverload(const BenchOptions& options, Table* table);
// A backup and its restore against a plain copy of its files; foreground latency with and without backups.
absl::Status BenchBackup(const BenchOptions& options, Table* table);
// The first copy from MariaDB against the import of a file; MariaDB's latency with and without a cutover.
absl::Status BenchMysql(const BenchOptions& options, Table* table);
// Point reads and durable writes of Terrane, PostgreSQL and bare echoes, at 1, 16 and 64 clients, and the import of a file
// beside COPY. In peers/; the program without that folder only returns an error.
absl::Status BenchPeers(const BenchOptions& options, Table* table);
// OK if the section `peers` finds the programs that it needs. The error says how to get them.
absl::Status CheckPeers();
// The same queries, requests, writes and moves in Terrane and in a real MongoDB. The work is in mongodb/.
absl::Status BenchMongodb(const BenchOptions& options, Table* table);
// Checks the options and programs of the section `mongodb`. Prints what is wrong, and returns an exit code.
int CheckMongodb(const BenchOptions& options);

}  // namespace terrane::bench
