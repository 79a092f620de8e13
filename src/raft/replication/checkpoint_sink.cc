#include "raft/replication/checkpoint_sink.h"

#include <utility>

#include "absl/strings/escaping.h"
#include "common/base/crc32c.h"
#include "common/base/hex.h"
#include "common/base/status.h"
#include "raft/replication/sealed_lines.h"

namespace terrane::replication {
namespace {
constexpr int kMismatches = 3;  // after so many wrong checksums of one file, the checkpoint is given up
}  // namespace

CheckpointPlace CheckpointSink::Place() const {
  if (checkpoint_.id.empty()) return {.stored = true};
  return {checkpoint_.id, file_.name(), written_, true};
}

CheckpointSink::Progress CheckpointSink::progress() const {
  const MutexLock lock(mutex_);
  return progress_;
}

absl::Status CheckpointSink::BeginStream(ReplicaId from) {
  in_stream_ = false;
  asked_ = from;
  return files_ == stored_files_ ? absl::OkStatus() : StoreProgress();
}

std::filesystem::path CheckpointSink::ProgressFile() const {
  return directory_.string() + ".progress";
}

absl::Status CheckpointSink::StoreProgress() {
  TERRANE_RETURN_IF_ERROR(file_system_->SyncDirectory(directory_));
  if (checkpoint_.id.empty()) return absl::OkStatus();
  stored_files_ = files_;
  const Progress announced = progress();
  const std::string lines =
      StrCat("id ", absl::BytesToHexString(checkpoint_.id), "\nfrom ", announced.from.value(), "\nposition ",
             checkpoint_.point.position.value(), "\nterm ", checkpoint_.point.term.value(), "\nconfiguration ",
             absl::BytesToHexString(checkpoint_.configuration), "\nbytes ", announced.bytes, "\nlast ",
             absl::BytesToHexString(last_whole_), "\nfiles ", files_, "\npresent ", whole_bytes_, "\nended ",
             ended_ ? 1 : 0, "\n");
  return WriteFileAtomically(file_system_, ProgressFile(), SealLines(lines));
}

void CheckpointSink::Resume() {
  if (!LoadProgress().ok()) Discard().IgnoreError();  // the next checkpoint tries that again
}

absl::Status CheckpointSink::LoadProgress() {
  const std::filesystem::path path = ProgressFile();
  TERRANE_ASSIGN_OR_RETURN(const std::string content, ReadFile(file_system_, path));
  TERRANE_ASSIGN_OR_RETURN(const SealedLines lines, UnsealLines(content, path));
  std::map<std::string, std::string> fields(lines.begin(), lines.end());
  const auto number = [&](const char* name) { return LineNumber(fields[name], path).value_or(0); };
  checkpoint_.id = BytesOfHex(fields["id"]);
  checkpoint_.directory = directory_;
  checkpoint_.point = {Position(number("position")), Term(number("term"))};
  checkpoint_.configuration = BytesOfHex(fields["configuration"]);
  last_whole_ = BytesOfHex(fields["last"]);
  TERRANE_RETURN_IF_ERROR(ListFiles(file_system_, &checkpoint_));
  // Files come in the order of their names. Later ones will come again.
  for (const auto& [name, size] : std::exchange(checkpoint_.files, {})) {
    if (name > last_whole_) break;
    ++files_;
    whole_bytes_ += size;
    file_.set_name(name);
    file_.set_bytes(written_ = size);
  }
  if (files_ != number("files") || whole_bytes_ != number("present")) return DataLoss("files are missing");
  stored_files_ = files_;
  whole_ = true;
  ended_ = number("ended") != 0;
  const MutexLock lock(mutex_);
  progress_ = {ReplicaId(number("from")), checkpoint_.point, checkpoint_.configuration, number("bytes"), whole_bytes_};
  return absl::OkStatus();
}

absl::Status CheckpointSink::Discard() {
  checkpoint_ = Checkpoint();
  out_.reset();
  file_.Clear();
  last_whole_.clear();
  written_ = files_ = stored_files_ = whole_bytes_ = 0;
  crc_ = 0;
  whole_ = ended_ = false;
  mismatches_.clear();
  {
    const MutexLock lock(mutex_);
    progress_ = {.received = progress_.received};
  }
  if (file_system_->Exists(ProgressFile())) {
    // It must not come back and describe the files of the next checkpoint.
    TERRANE_RETURN_IF_ERROR(file_system_->Remove(ProgressFile()));
    TERRANE_RETURN_IF_ERROR(file_system_->SyncDirectory(directory_.parent_path()));
  }
  return file_system_->RemoveAll(directory_);
}

absl::Status CheckpointSink::Take(const v1::CheckpointChunk& chunk) {
  if (chunk.part_case() == v1::CheckpointChunk::kCheckpoint) return BeginCheckpoint(chunk.checkpoint());
  if (!in_stream_) return DataLoss("a checkpoint does not begin with its header");
  switch (chunk.part_case()) {
    case v1::CheckpointChunk::kFile:
      return BeginFile(chunk.file());
    case v1::CheckpointChunk::kData:
      return TakeData(chunk.data());
    case v1::CheckpointChunk::kEnd:
      return End(chunk.end());
    default:
      return DataLoss("a checkpoint has a part that this version does not know");
  }
}

absl::Status CheckpointSink::BeginCheckpoint(const v1::CheckpointHeader& header) {
  in_stream_ = true;
  const bool continues = !header.id().empty() && header.id() == checkpoint_.id;
  if (!continues) {
    TERRANE_RETURN_IF_ERROR(Discard());
    TERRANE_RETURN_IF_ERROR(MakeDirectories(file_system_, directory_));
    const MutexLock lock(mutex_);
    progress_ = {asked_,
                 {Position(header.position()), Term(header.term())},
                 header.configuration(),
                 header.bytes(),
                 0,
                 progress_.received};
  }
  if (check_space_) {
    const Progress so_far = progress();
    TERRANE_RETURN_IF_ERROR(check_space_(so_far.bytes - std::min(so_far.bytes, so_far.present)));
  }
  if (continues) return absl::OkStatus();
  checkpoint_.id = header.id();
  checkpoint_.point = {Position(header.position()), Term(header.term())};
  checkpoint_.configuration = header.configuration();
  checkpoint_.directory = directory_;
  return absl::OkStatus();
}

absl::Status CheckpointSink::BeginFile(const v1::CheckpointFile& file) {
  const std::string& name = file.name();
  if (name.empty() || name.find('/') != std::string::npos || name == "." || name == "..") {
    return DataLoss("a checkpoint has a file with the name \"", name, "\"");
  }
  if (name != file_.name() && !file_.name().empty() && !whole_) {
    return DataLoss("file ", file_.name(), " of a checkpoint has only ", written_, " bytes of ", file_.bytes());
  }
  if (name == file_.name() && (whole_ || written_ > 0)) return absl::OkStatus();  // the stream resumes in this file
  TERRANE_ASSIGN_OR_RETURN(out_, file_system_->Open(directory_ / name, OpenMode::kCreate));
  file_ = file;
  written_ = 0;
  whole_ = false;
  sum_ = FileSum();
  return EndFileIfWhole();
}

absl::Status CheckpointSink::TakeData(std::string_view data) {
  if (out_ == nullptr) return DataLoss("a checkpoint has data without a file");
  TERRANE_RETURN_IF_ERROR(out_->Write(written_, data));
  written_ += data.size();
  {
    const MutexLock lock(mutex_);
    progress_.received += data.size();
    progress_.present = whole_bytes_ + written_;
  }
  sum_.Add(data);
  crc_ = Crc32c(data, crc_);
  return EndFileIfWhole();
}

absl::Status CheckpointSink::EndFileIfWhole() {
  if (written_ < file_.bytes()) return absl::OkStatus();
  const bool too_long = written_ > file_.bytes();
  if (too_long || (!checkpoint_.id.empty() && sum_.value() != file_.checksum())) {
    out_.reset();
    written_ = 0;
    if (++mismatches_[file_.name()] >= kMismatches) checkpoint_.id.clear();
    return DataLoss("file ", file_.name(), " of a fetched checkpoint ",
                    too_long ? "is longer than its sender has announced" : "does not match its checksum");
  }
  TERRANE_RETURN_IF_ERROR(out_->Sync());
  out_.reset();
  whole_ = true;
  ++files_;
  last_whole_ = file_.name();
  whole_bytes_ += written_;
  return absl::OkStatus();
}

absl::Status CheckpointSink::End(const v1::CheckpointEnd& end) {
  if (!file_.name().empty() && !whole_) {
    return DataLoss("file ", file_.name(), " of a checkpoint has only ", written_, " bytes of ", file_.bytes());
  }
  if (end.files() != files_ || (checkpoint_.id.empty() && end.crc32c() != crc_)) {
    checkpoint_.id.clear();
    return DataLoss("a fetched checkpoint does not match its checksum");
  }
  if (files_ == 0) {
    // If an empty checkpoint was installed, the receiver would lose its own data.
    checkpoint_.id.clear();
    return DataLoss("a fetched checkpoint has no files");
  }
  ended_ = true;
  return absl::OkStatus();
}

absl::StatusOr<Checkpoint> CheckpointSink::Finish() {
  if (!ended_) return Unavailable("the checkpoint ended early");
  TERRANE_RETURN_IF_ERROR(StoreProgress());
  return checkpoint_;
}

}  // namespace terrane::replication
