#include "raft/replication/outgoing_checkpoints.h"

#include <algorithm>
#include <utility>

#include "absl/strings/escaping.h"
#include "common/base/hex.h"
#include "common/base/status.h"
#include "common/runtime/logging.h"
#include "raft/replication/checkpoint_stream.h"
#include "raft/replication/sealed_lines.h"

namespace terrane::replication {
namespace {

constexpr std::string_view kOutgoingPrefix = "outgoing-";
constexpr std::string_view kAboutSuffix = ".about";

std::filesystem::path AboutFileOf(const std::filesystem::path& directory) {
  return StrCat(directory.string(), kAboutSuffix);
}

std::string AboutLines(ReplicaId peer, const Checkpoint& checkpoint) {
  std::string lines =
      StrCat("id ", checkpoint.id, "\npeer ", peer.value(), "\nposition ", checkpoint.point.position.value(), "\nterm ",
             checkpoint.point.term.value(), "\nlevel ", checkpoint.feature_level, "\nconfiguration ",
             absl::BytesToHexString(checkpoint.configuration), "\n");
  for (const auto& [name, size] : checkpoint.files) {
    StrAppend(&lines, "file ", absl::BytesToHexString(name), "\nbytes ", size, "\n");
  }
  return SealLines(std::move(lines));
}

}  // namespace

OutgoingCheckpoints::Kept::~Kept() {
  if (stays) return;
  absl::Status status = file_system->Remove(AboutFileOf(checkpoint.directory));
  if (status.ok()) status = file_system->RemoveAll(checkpoint.directory);
  if (!status.ok()) LogWarn("replication", "cannot remove a checkpoint that peers have read", {{"status", status}});
}

void OutgoingCheckpoints::Resume() {
  FileSystem* const file_system = options_.file_system;
  for (const std::string& name : file_system->List(options_.directory).value_or(std::vector<std::string>())) {
    if (!name.starts_with(kOutgoingPrefix)) continue;
    const std::filesystem::path path = options_.directory / name;
    // A directory comes before its description.
    const bool sound = name.ends_with(kAboutSuffix)
                           ? file_system->Exists(std::filesystem::path(path).replace_extension())
                           : Load(path).ok();
    if (!sound) file_system->RemoveAll(path).IgnoreError();  // the next start tries again
  }
}

absl::Status OutgoingCheckpoints::Load(const std::filesystem::path& directory) {
  const std::filesystem::path about = AboutFileOf(directory);
  TERRANE_ASSIGN_OR_RETURN(const std::string content, ReadFile(options_.file_system, about));
  TERRANE_ASSIGN_OR_RETURN(const SealedLines lines, UnsealLines(content, about));
  Checkpoint checkpoint{.directory = directory, .check_file = options_.check_file};
  ReplicaId peer;
  for (const auto& [name, value] : lines) {
    const uint64_t number = LineNumber(value, about).value_or(0);
    if (name == "id") checkpoint.id = value;
    if (name == "peer") peer = ReplicaId(number);
    if (name == "position") checkpoint.point.position = Position(number);
    if (name == "term") checkpoint.point.term = Term(number);
    if (name == "level") checkpoint.feature_level = static_cast<uint32_t>(number);
    if (name == "configuration") checkpoint.configuration = BytesOfHex(value);
    if (name == "file") checkpoint.files.emplace_back(BytesOfHex(value), 0);
    if (name == "bytes" && !checkpoint.files.empty()) checkpoint.files.back().second = number;
  }
  TERRANE_ASSIGN_OR_RETURN(const std::vector<std::string> present, options_.file_system->List(directory));
  for (size_t i = 0; i < checkpoint.files.size(); ++i) {
    if (!std::ranges::binary_search(present, checkpoint.files[i].first)) checkpoint.use->freed = i + 1;
  }
  const MutexLock lock(mutex_);
  auto kept = std::make_shared<Kept>(options_.file_system, std::move(checkpoint), options_.clock->Now());
  GiveUpLocked(std::exchange(kept_[peer], std::move(kept)));
  return absl::OkStatus();
}

std::shared_ptr<const Checkpoint> OutgoingCheckpoints::Lend(ReplicaId peer, Position at_least, const std::string& id) {
  const MutexLock lock(mutex_);
  const auto found = kept_.find(peer);
  if (found == kept_.end()) return nullptr;
  const Checkpoint& checkpoint = found->second->checkpoint;
  if (checkpoint.point.position < at_least || checkpoint.use->damaged) return nullptr;
  if (checkpoint.id != id && (checkpoint.use->freed > 0 || checkpoint.use->ended)) return nullptr;
  found->second->used = options_.clock->Now();
  return {found->second, &checkpoint};
}

absl::StatusOr<std::shared_ptr<const Checkpoint>> OutgoingCheckpoints::Take(
    ReplicaId peer, const std::function<absl::Status(Checkpoint*)>& describe) {
  const uint64_t number = ++taken_;
  FileSystem* const file_system = options_.file_system;
  Checkpoint checkpoint{.id = StrCat(options_.start.incarnation, "-", options_.start.start, "-", number),
                        .directory = options_.directory / StrCat(kOutgoingPrefix, options_.start.start, "-", number),
                        .check_file = options_.check_file};
  absl::Status made = MakeDirectories(file_system, checkpoint.directory);
  if (made.ok()) made = options_.machine->TakeCheckpoint(checkpoint.directory);
  checkpoint.feature_level = options_.machine->FeatureLevel();
  if (made.ok()) made = describe(&checkpoint);
  if (made.ok()) made = ListFiles(file_system, &checkpoint);
  if (made.ok())
    made = WriteFileAtomically(file_system, AboutFileOf(checkpoint.directory), AboutLines(peer, checkpoint));
  auto kept = std::make_shared<Kept>(file_system, std::move(checkpoint), options_.clock->Now());
  TERRANE_RETURN_IF_ERROR(Annotate(made, "while taking a checkpoint"));
  const MutexLock lock(mutex_);
  if (closed_) return Unavailable("this replica is stopping");
  GiveUpLocked(std::exchange(kept_[peer], kept));
  return std::shared_ptr<const Checkpoint>(kept, &kept->checkpoint);
}

void OutgoingCheckpoints::GiveUpLocked(std::shared_ptr<Kept> kept) {
  if (kept == nullptr) return;
  if (cleaner_ == nullptr) cleaner_ = std::make_unique<Executor>("ckpt-clean", 1);
  (void)cleaner_->Post([kept = std::move(kept)]() mutable { kept.reset(); });
}

absl::Status OutgoingCheckpoints::Expire() {
  const MutexLock lock(mutex_);
  absl::Status damage;
  for (auto entry = kept_.begin(); entry != kept_.end();) {
    Kept& kept = *entry->second;
    const MonotonicTime now = options_.clock->Now();
    if (entry->second.use_count() > 1) kept.used = now;
    const bool damaged = kept.checkpoint.use->damaged;
    if (damaged) damage = kept.checkpoint.use->damage;
    if (!damaged && now - kept.used < (kept.IsBegun() ? options_.keep_begun : options_.keep)) {
      ++entry;
      continue;
    }
    GiveUpLocked(std::move(entry->second));
    entry = kept_.erase(entry);
  }
  return damage;
}

void OutgoingCheckpoints::GiveUpAll() {
  const MutexLock lock(mutex_);
  for (auto& [peer, kept] : std::exchange(kept_, {})) GiveUpLocked(std::move(kept));
}

void OutgoingCheckpoints::Close() {
  std::map<ReplicaId, std::shared_ptr<Kept>> all;
  std::unique_ptr<Executor> cleaner;
  {
    const MutexLock lock(mutex_);
    closed_ = true;
    all.swap(kept_);
    cleaner.swap(cleaner_);
  }
  for (const auto& [peer, kept] : all) kept->stays = kept->IsBegun();
}

}  // namespace terrane::replication
