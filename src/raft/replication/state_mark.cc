#include "raft/replication/state_mark.h"

#include "common/base/status.h"
#include "common/runtime/logging.h"

namespace terrane::replication {
namespace {

constexpr std::string_view kLackOfStateFile = "lacks-state";
constexpr absl::string_view kOfTheState = "terrane.dev/of-the-state";

absl::Status Replace(FileSystem* file_system, const std::filesystem::path& from, const std::filesystem::path& to) {
  TERRANE_RETURN_IF_ERROR(file_system->RemoveAll(to));
  TERRANE_RETURN_IF_ERROR(file_system->Rename(from, to));
  return file_system->SyncDirectory(to.parent_path());
}

}  // namespace

absl::Status MarkLackOfState(FileSystem* file_system, const std::filesystem::path& directory, std::string_view why) {
  return WriteFileAtomically(file_system, directory / kLackOfStateFile, why);
}

absl::Status RemoveLackOfState(FileSystem* file_system, const std::filesystem::path& directory) {
  if (!file_system->Exists(directory / kLackOfStateFile)) return absl::OkStatus();
  TERRANE_RETURN_IF_ERROR(file_system->Remove(directory / kLackOfStateFile));
  return file_system->SyncDirectory(directory);
}

std::optional<std::string> LackOfState(FileSystem* file_system, const std::filesystem::path& directory) {
  if (!file_system->Exists(directory / kLackOfStateFile)) return std::nullopt;
  const std::string why = PrintableText(ReadFile(file_system, directory / kLackOfStateFile).value_or(""));
  return why.empty() ? "its state is marked as unusable" : why;
}

std::string PrintableText(std::string_view text) {
  std::string printable(text);
  std::erase_if(printable, [](char letter) { return letter < ' ' || letter > '~'; });
  return printable;
}

absl::Status StartWithoutState(const std::filesystem::path& directory, const std::filesystem::path& state,
                               const std::filesystem::path& aside, const absl::Status& why,
                               const std::function<absl::Status()>& start) {
  FileSystem* const file_system = FileSystem::System();
  if (!file_system->Exists(directory / "log")) return why;
  LogWarn("replication", "sets its damaged state aside, and keeps log and vote",
          {{"aside", aside.native()}, {"why", MessageOf(why)}});
  TERRANE_RETURN_IF_ERROR(MarkLackOfState(file_system, directory, StrCat("its state is damaged: ", MessageOf(why))));
  TERRANE_RETURN_IF_ERROR(Replace(file_system, state, aside));
  absl::Status started = start();
  if (absl::IsDataLoss(started)) TERRANE_RETURN_IF_ERROR(Replace(file_system, aside, state));
  return started;
}

absl::Status OfTheState(absl::Status status) {
  status.SetPayload(kOfTheState, absl::Cord());
  return status;
}

bool IsDamagedState(const absl::Status& status) {
  return absl::IsDataLoss(status) && status.GetPayload(kOfTheState).has_value();
}

}  // namespace terrane::replication
