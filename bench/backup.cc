// The section `backup`.
#include <atomic>
#include <fstream>
#include <future>
#include <thread>

#include "backup_calls.h"
#include "chunk_moves.h"
#include "common/base/directories.h"
#include "common/base/private_file.h"
#include "document/builder.h"
#include "load.h"
#include "sections.h"

namespace terrane::bench {
namespace {

constexpr const char* kBackupCollection = "bench.backup";
constexpr int kBackupShards = 2;
constexpr std::chrono::minutes kBackupDeadline(1);

absl::StatusOr<std::unique_ptr<client::Client>> ClientForBackup(const local_cluster::LocalCluster& cluster) {
  return client::Client::Connect({.proxies = cluster.ProxyEndpoints(), .deadline = kBackupDeadline});
}

// One thread reads each file, writes it and syncs it.
absl::Status CopyFilesPlainly(const std::filesystem::path& from, const std::filesystem::path& to) {
  TERRANE_RETURN_IF_ERROR(MakeDirectories(to));
  std::string block(size_t{1} << 20, '\0');
  int number = 0;
  for (const auto& entry : std::filesystem::recursive_directory_iterator(from)) {
    if (!entry.is_regular_file()) continue;
    std::ifstream in(entry.path(), std::ios::binary);
    TERRANE_ASSIGN_OR_RETURN(tools::PrivateFile out, tools::PrivateFile::Create(to / StrCat(++number)));
    while (in.read(block.data(), static_cast<std::streamsize>(block.size())).gcount() > 0)
      TERRANE_RETURN_IF_ERROR(out.Append({block.data(), static_cast<size_t>(in.gcount())}));
    TERRANE_RETURN_IF_ERROR(out.Sync());
  }
  return SyncDirectory(to);
}

// As `terrane restore`, into a new cluster.
absl::StatusOr<double> SecondsToRestore(const BenchOptions& options, const std::filesystem::path& folder) {
  TERRANE_ASSIGN_OR_RETURN(const auto cluster, StartCluster(options, "restored", kBackupShards));
  TERRANE_ASSIGN_OR_RETURN(const auto client, ClientForBackup(*cluster));
  return SecondsOf([&] { return RestoreFrom(*client, folder); });
}

// Two clients read and update documents in turn, while `background` runs again and again. It may be null.
absl::StatusOr<LoadResult> ForegroundBeside(const BenchOptions& options, client::Client& client, int64_t documents,
                                            const std::function<absl::Status()>& background) {
  std::atomic<bool> ended = false;
  auto repeating = std::async(std::launch::async, [&]() -> absl::Status {
    while (background && !ended) TERRANE_RETURN_IF_ERROR(background());
    return absl::OkStatus();
  });
  const std::string raise = document::Builder().Append("$inc", document::Builder().Append("v", int64_t{1})).Finish();
  absl::StatusOr<LoadResult> load = RunLoad(2, options.WarmUp(), options.Length(), [&](int number, int64_t sequence) {
    const int64_t id = (sequence * 7919 + int64_t{number} * 31) % documents;
    const std::string filter = document::Builder().Append("_id", id).Finish();
    if (sequence % 2 == 0) return client.FindOne(kBackupCollection, filter).status();
    return client.Update(kBackupCollection, filter, raise).status();
  });
  ended = true;
  TERRANE_RETURN_IF_ERROR(repeating.get());
  return load;
}

absl::Status MeasureBackupRates(const BenchOptions& options, client::Client& client,
                                const std::filesystem::path& folder, Table* table) {
  tools::MadeBackup made;
  TERRANE_ASSIGN_OR_RETURN(const double backup, SecondsOf([&]() -> absl::Status {
                             TERRANE_ASSIGN_OR_RETURN(made, BackUp(client, folder));
                             return absl::OkStatus();
                           }));
  const std::filesystem::path plain_folder = options.directory / "plain-copy";
  TERRANE_ASSIGN_OR_RETURN(const double plain, SecondsOf([&] { return CopyFilesPlainly(folder, plain_folder); }));
  std::filesystem::remove_all(plain_folder);
  TERRANE_ASSIGN_OR_RETURN(const double restore, SecondsToRestore(options, folder));
  const int64_t bytes = tools::TotalOf(*made.copy).bytes();
  const double megabytes = static_cast<double>(bytes) / 1e6;
  const std::string section = StrCat("backup of ", bytes / 1'000'000, " MB");
  table->Add({section, "backup", megabytes / backup, "MB/s", megabytes / plain, "plain copy", ""});
  table->Add({section, "restore", megabytes / restore, "MB/s", megabytes / plain, "plain copy", "checks included"});
  return absl::OkStatus();
}

}  // namespace

absl::Status BenchBackup(const BenchOptions& options, Table* table) {
  const int64_t documents = options.quick ? 50'000 : 1'000'000;
  const std::filesystem::path archive = options.directory / "archive";
  TERRANE_ASSIGN_OR_RETURN(const auto cluster, StartCluster(options, "backup", kBackupShards));
  TERRANE_ASSIGN_OR_RETURN(const auto client, ClientForBackup(*cluster));
  TERRANE_ASSIGN_OR_RETURN(const auto application, ClientForBackup(*cluster));
  TERRANE_RETURN_IF_ERROR(FillInOrder(client.get(), kBackupCollection, documents, 4 * kBackupShards));
  TERRANE_RETURN_IF_ERROR(MeasureBackupRates(options, *client, archive, table));

  TERRANE_ASSIGN_OR_RETURN(const LoadResult idle, ForegroundBeside(options, *application, documents, nullptr));
  const auto compare = [&](const char* section, const std::function<absl::Status()>& background) -> absl::Status {
    TERRANE_ASSIGN_OR_RETURN(const LoadResult load, ForegroundBeside(options, *application, documents, background));
    table->Add({section, "p50", load.p50_ms, "ms", idle.p50_ms, "without", ""});
    table->Add({section, "p99", load.p99_ms, "ms", idle.p99_ms, "without", ""});
    return absl::OkStatus();
  };
  TERRANE_RETURN_IF_ERROR(BackUp(*client, archive).status());
  TERRANE_RETURN_IF_ERROR(compare("foreground, increment each second", [&] {
    std::this_thread::sleep_for(std::chrono::seconds(1));
    return BackUp(*client, archive).status();
  }));
  return compare("foreground during full backups", [&] {
    std::filesystem::remove_all(archive);
    return BackUp(*client, archive).status();
  });
}

}  // namespace terrane::bench
