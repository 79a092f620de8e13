#include "backup_calls.h"

#include "backup/restorer.h"

namespace terrane::bench {
namespace {

constexpr std::chrono::minutes kBackupPatience(1);

absl::Status TellNobody(const std::string&) {
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<double> SecondsOf(const std::function<absl::Status()>& work) {
  const auto start = std::chrono::steady_clock::now();
  TERRANE_RETURN_IF_ERROR(work());
  return std::chrono::duration<double>(std::chrono::steady_clock::now() - start).count();
}

absl::StatusOr<tools::MadeBackup> BackUp(client::Client& client, const std::filesystem::path& folder) {
  TERRANE_ASSIGN_OR_RETURN(const auto store, archive::OpenBackupStore(folder, {}, kBackupPatience, nullptr));
  tools::BackupMaker maker(&client, store.get(), {.place = folder}, {.deadline = kBackupPatience}, TellNobody,
                           [](const std::string&) {});
  TERRANE_RETURN_IF_ERROR(maker.Begin());
  return maker.Make();
}

absl::Status RestoreFrom(client::Client& client, const std::filesystem::path& folder) {
  TERRANE_ASSIGN_OR_RETURN(const auto store, archive::OpenBackupStore(folder, {}, kBackupPatience, nullptr));
  return tools::Restore(client, *store, {}, TellNobody).status();
}

}  // namespace terrane::bench
