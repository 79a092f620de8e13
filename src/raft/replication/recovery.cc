// Reads a replica's directory at start and returns the state with which the Raft core begins.
#include "raft/replication/recovery.h"

#include <algorithm>

#include "absl/strings/escaping.h"
#include "common/base/hex.h"
#include "common/base/status.h"
#include "common/runtime/logging.h"
#include "raft/replication/lone_start.h"
#include "raft/replication/sealed_lines.h"
#include "raft/replication/state_mark.h"

namespace terrane::replication {
namespace {

namespace fs = std::filesystem;

static_assert(kMembersKind == static_cast<uint8_t>(raft::EntryType::kConfiguration));

fs::path MarkerPath(const ReplicaDirectory& directory) {
  return directory.checkpoints() / "install";
}

struct InstallMarker {
  LogPoint point;
  std::string configuration;
};

absl::StatusOr<std::optional<InstallMarker>> ReadInstallMarker(FileSystem* file_system,
                                                               const ReplicaDirectory& directory) {
  const fs::path path = MarkerPath(directory);
  if (!file_system->Exists(path)) return std::nullopt;
  TERRANE_ASSIGN_OR_RETURN(std::string content, ReadFile(file_system, path));
  TERRANE_ASSIGN_OR_RETURN(SealedLines lines, UnsealLines(content, path));
  InstallMarker marker;
  raft::Configuration configuration;
  for (const auto& [name, value] : lines) {
    if (name == "configuration") {
      std::optional<raft::Configuration> stated = raft::DecodeConfiguration(BytesOfHex(value));
      if (!stated) return DataLoss("file ", path.string(), " is damaged: it names no valid members");
      configuration = *std::move(stated);
      continue;
    }
    TERRANE_ASSIGN_OR_RETURN(uint64_t number, LineNumber(value, path));
    if (name == "position") marker.point.position = Position(number);
    if (name == "term") marker.point.term = Term(number);
    // Older versions wrote the members in this form, without addresses and directories.
    if (name == "voter") configuration.voters.push_back(ReplicaId(number));
    if (name == "learner") configuration.learners.push_back(ReplicaId(number));
  }
  marker.configuration = raft::EncodeConfiguration(configuration);
  return marker;
}

raft::Configuration FoundingConfiguration(const ReplicatedLog::Options& options, const StartId& start) {
  raft::Configuration configuration;
  for (const Member& member : options.members) configuration.voters.push_back(member.replica);
  std::sort(configuration.voters.begin(), configuration.voters.end());
  // Several founders write the same first entry, so it cannot name one of them.
  if (options.members.size() == 1) {
    SetRecord(&configuration, options.identity.replica, {.address = options.address, .group = start.incarnation});
  }
  return configuration;
}

absl::Status MakeLog(FileSystem* file_system, const ReplicatedLog::Options& options, ReplicaDirectory* directory) {
  // A replica that joins begins with an empty log and gets everything from the group.
  const raft::RestoredState founded =
      directory->founder() ? raft::NewGroup(FoundingConfiguration(options, directory->start())) : raft::RestoredState();
  std::vector<LogEntryView> entries;
  for (const raft::Entry& entry : founded.entries) {
    entries.push_back({entry.index, entry.term, static_cast<uint8_t>(entry.type), entry.data.view()});
  }
  LogFile::Options file_options;
  file_options.segment_bytes = options.segment_bytes;
  file_options.incarnation = directory->start().incarnation;
  auto file = LogFile::Create(file_system, directory->log(), file_options,
                              {founded.hard_state.term, founded.hard_state.vote}, entries);
  TERRANE_RETURN_IF_ERROR(file.status());
  return directory->LogMade();
}

absl::StatusOr<raft::Configuration> Decode(std::string_view bytes, const fs::path& log) {
  if (bytes.empty()) return raft::Configuration();
  std::optional<raft::Configuration> configuration = raft::DecodeConfiguration(bytes);
  if (!configuration) return DataLoss("log damaged: ", log.string(), ": a segment header names no valid members");
  return *std::move(configuration);
}

// Completes the installation of a checkpoint if a crash has interrupted it. Afterwards the state machine and the log
// have both reached the marker's position.
absl::Status FinishInstall(FileSystem* file_system, const ReplicaDirectory& directory, StateMachine* machine,
                           LogFile* file, RecoveredLog* log) {
  TERRANE_ASSIGN_OR_RETURN(std::optional<InstallMarker> marker, ReadInstallMarker(file_system, directory));
  if (!marker) return absl::OkStatus();
  if (machine->AppliedPosition() < marker->point.position) {
    TERRANE_RETURN_IF_ERROR(
        Annotate(machine->InstallCheckpoint(IncomingCheckpoint(directory)), "while installing a fetched checkpoint"));
  }
  if (log->base.position < marker->point.position) {
    TERRANE_RETURN_IF_ERROR(file->Reset(marker->point, marker->configuration));
    log->base = marker->point;
    log->base_configuration = marker->configuration;
    log->outline = LogOutline(marker->point);
    log->entries.clear();
  }
  TERRANE_RETURN_IF_ERROR(RemoveLackOfState(file_system, directory.checkpoints().parent_path()));
  return RemoveInstallMarker(file_system, directory);
}

// Appends the entry that makes this replica the only voter. After a crash in between, it is appended once more.
absl::Status StartAlone(const ReplicatedLog::Options& options, LogPoint last, std::string* configuration,
                        Recovery* recovery) {
  TERRANE_ASSIGN_OR_RETURN(const raft::Configuration before, Decode(*configuration, recovery->directory->log()));
  raft::RestoredState& state = recovery->state;
  const raft::Entry entry = LoneStartEntry(before, options.identity.replica, recovery->directory->start().incarnation,
                                           last.position, state.hard_state.term);
  state.hard_state = {entry.term, options.identity.replica};
  state.entries.push_back(entry);
  LogBatch batch;
  batch.hard_state = {entry.term, options.identity.replica};
  batch.entries.push_back({entry.index, entry.term, static_cast<uint8_t>(entry.type), entry.data.view()});
  TERRANE_RETURN_IF_ERROR(recovery->file->Append(std::move(batch)));
  *configuration = entry.data.view();
  recovery->file->SetConfiguration(*configuration);
  LogWarn("replication", "continues as the only voter, as an operator has ordered",
          {{"group", options.identity.group}, {"replica", options.identity.replica}, {"position", entry.index}});
  return RemoveLoneStartMark(options.file_system, options.directory);
}

// Entries that are applied stay on the disk.
void Restore(RecoveredLog log, raft::RestoredState* state) {
  while (!log.entries.empty() && log.entries.front().position <= state->applied) log.entries.pop_front();
  const Position stored(log.last().position.value() - log.entries.size());
  Position before = log.base.position;
  for (const LogEntry& mark : log.outline.marks()) {
    if (before >= stored) break;
    before = std::min(mark.position, stored);
    state->stored.push_back({before, mark.term});
    if (mark.kind == kMembersKind && mark.position <= stored) {
      state->stored_configurations.push_back({mark.term, mark.position, raft::EntryType::kConfiguration, mark.data});
    }
  }
  for (LogEntry& entry : log.entries) {
    state->entries.push_back(
        {entry.term, entry.position, static_cast<raft::EntryType>(entry.kind), std::move(entry.data)});
  }
}

absl::Status CheckApplied(Position applied, const RecoveredLog& log, const ReplicatedLog::Options& options) {
  if (applied >= log.base.position && applied <= log.last().position) return absl::OkStatus();
  return DataLoss("directory ", options.directory.string(), ": the state machine stands at position ", applied.value(),
                  ", but the log in ", (options.directory / "log").string(), " holds ", log.base.position.value() + 1,
                  " to ", log.last().position.value(),
                  ": they do not belong together; the data of this replica must come from a peer or a backup");
}

}  // namespace

fs::path IncomingCheckpoint(const ReplicaDirectory& directory) {
  return directory.checkpoints() / "incoming";
}

absl::Status WriteInstallMarker(FileSystem* file_system, const ReplicaDirectory& directory,
                                const raft::SnapshotReference& snapshot) {
  std::string lines = StrCat("position ", snapshot.index.value(), "\nterm ", snapshot.term.value(), "\n");
  StrAppend(&lines, "configuration ", absl::BytesToHexString(raft::EncodeConfiguration(snapshot.configuration)), "\n");
  return WriteFileAtomically(file_system, MarkerPath(directory), SealLines(std::move(lines)));
}

absl::Status RemoveInstallMarker(FileSystem* file_system, const ReplicaDirectory& directory) {
  TERRANE_RETURN_IF_ERROR(file_system->Remove(MarkerPath(directory)));
  TERRANE_RETURN_IF_ERROR(file_system->SyncDirectory(directory.checkpoints()));
  return file_system->RemoveAll(IncomingCheckpoint(directory));
}

absl::StatusOr<Recovery> Recover(const ReplicatedLog::Options& options, StateMachine* machine) {
  FileSystem* const file_system = options.file_system;
  Recovery recovery;
  TERRANE_ASSIGN_OR_RETURN(recovery.directory,
                           ReplicaDirectory::Open(file_system, options.directory, options.identity, options.join));
  const ReplicaDirectory& directory = *recovery.directory;
  if (!directory.log_made()) TERRANE_RETURN_IF_ERROR(MakeLog(file_system, options, recovery.directory.get()));
  TERRANE_RETURN_IF_ERROR(MakeDirectories(file_system, directory.checkpoints()));

  RecoveredLog log;
  LogFile::Options file_options;
  file_options.segment_bytes = options.segment_bytes;
  file_options.incarnation = directory.start().incarnation;
  file_options.applied = machine->AppliedPosition();
  TERRANE_ASSIGN_OR_RETURN(recovery.file, LogFile::Open(file_system, directory.log(), file_options, &log));
  TERRANE_RETURN_IF_ERROR(FinishInstall(file_system, directory, machine, recovery.file.get(), &log));
  TERRANE_ASSIGN_OR_RETURN(std::vector<std::string> leftovers, file_system->List(directory.checkpoints()));
  for (const std::string& name : leftovers) {
    // Copies continue from their files.
    if (name.starts_with("incoming") || name.starts_with("outgoing-")) continue;
    TERRANE_RETURN_IF_ERROR(file_system->RemoveAll(directory.checkpoints() / name));
  }

  const Position applied = machine->AppliedPosition();
  recovery.lacks_state = LackOfState(file_system, options.directory);
  if (recovery.lacks_state && IsMarkedForLoneStart(file_system, options.directory)) {
    // No peer will send a better state.
    TERRANE_RETURN_IF_ERROR(RemoveLackOfState(file_system, options.directory));
    recovery.lacks_state.reset();
  }
  if (!recovery.lacks_state || applied > log.last().position)
    TERRANE_RETURN_IF_ERROR(CheckApplied(applied, log, options));
  raft::RestoredState& state = recovery.state;
  state.hard_state = {log.hard_state.term, log.hard_state.vote};
  state.snapshot.index = log.base.position;
  state.snapshot.term = log.base.term;
  TERRANE_ASSIGN_OR_RETURN(state.snapshot.configuration, Decode(log.base_configuration, directory.log()));
  state.applied = applied;
  std::string configuration(log.LastConfiguration());
  Restore(std::move(log), &state);
  recovery.file->SetConfiguration(configuration);
  if (IsMarkedForLoneStart(file_system, options.directory))
    TERRANE_RETURN_IF_ERROR(StartAlone(options, recovery.file->last(), &configuration, &recovery));
  // After this empty batch, no batch before it can be taken for an interrupted write.
  TERRANE_RETURN_IF_ERROR(recovery.file->Append(LogBatch()));
  return recovery;
}

}  // namespace terrane::replication
