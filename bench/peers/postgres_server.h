// PostgreSQL and pgbouncer as Debian builds them, with their default settings and their data in one directory. All their
// processes are in the bench's session (keep_session.c).
#pragma once

#include <cstdint>
#include <filesystem>
#include <memory>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "tools/local_cluster/child_process.h"

namespace terrane::bench {

// OK if the programs are installed. The error says how to install them.
absl::Status CheckPostgresPrograms();

struct PostgresAddress {
  uint16_t port = 0;  // on 127.0.0.1
  std::string user;
  std::string password;
  std::string database = "postgres";
};

// Both servers listen on 127.0.0.1 and accept only a password that is made for this run. They refuse to run as root, so
// if the bench does, they run as the user `postgres`. They end with this object, and also if the bench crashes.
class PostgresServer {
 public:
  // Creates the directory and the database in it, and blocks until both servers accept connections. Errors repeat the
  // last message of the program that failed. `programs`: directory of keep_session.so.
  static absl::StatusOr<std::unique_ptr<PostgresServer>> Start(const std::filesystem::path& directory,
                                                               const std::filesystem::path& programs);
  PostgresServer(const PostgresServer&) = delete;
  PostgresServer& operator=(const PostgresServer&) = delete;
  ~PostgresServer();

  const PostgresAddress& direct() const { return direct_; }
  const PostgresAddress& pooled() const { return pooled_; }  // through pgbouncer
  // CPU time that PostgreSQL with all its processes, and pgbouncer, have used so far.
  double PostgresCpuSeconds() const;
  double PoolerCpuSeconds() const;

 private:
  PostgresServer() = default;

  PostgresAddress direct_;
  PostgresAddress pooled_;
  local_cluster::ProcessId postgres_;
  local_cluster::ProcessId pooler_;
};

}  // namespace terrane::bench
