#include "raft/replication/checkpoint_stream.h"

#include <algorithm>
#include <utility>

#include "common/base/crc32c.h"
#include "common/base/status.h"

namespace terrane::replication {
namespace {

constexpr size_t kChunkBytes = 256 << 10;

absl::Status Gone() {
  return absl::CancelledError("the reader of the checkpoint went away");
}

// A crash costs what one stream has brought, and the sender keeps that much longer than necessary.
uint64_t BytesOfAStream(uint64_t total) {
  return std::clamp<uint64_t>(total / 32, 4 << 20, 256 << 20);
}

// Returns the checksum of the whole file. It is computed once for each checkpoint, and the file is checked then.
absl::StatusOr<uint64_t> SumOf(File* file, const std::string& name, uint64_t size, const Checkpoint& checkpoint) {
  FileSums* const sums = &checkpoint.use->sums;
  if (std::optional<uint64_t> known = sums->Find(name)) return *known;
  if (checkpoint.check_file) TERRANE_RETURN_IF_ERROR(checkpoint.check_file(checkpoint.directory / name));
  FileSum sum;
  for (uint64_t at = 0; at < size;) {
    TERRANE_ASSIGN_OR_RETURN(std::string bytes, file->Read(at, std::min<uint64_t>(kChunkBytes, size - at)));
    if (bytes.empty()) return DataLoss("file ", name, " of a checkpoint became shorter while it was read");
    at += bytes.size();
    sum.Add(bytes);
  }
  sums->Note(name, sum.value());
  return sum.value();
}

absl::Status SendFiles(FileSystem* file_system, const Checkpoint& checkpoint, const CheckpointPlace& from,
                       const std::function<absl::Status(uint64_t)>& pace,
                       const std::function<bool(v1::CheckpointChunk)>& write) {
  const auto& files = checkpoint.files;
  uint64_t total = 0;
  for (const auto& [name, size] : files) total += size;
  size_t first = 0;
  uint64_t offset = 0;
  if (!from.id.empty() && from.id == checkpoint.id && !from.file.empty()) {
    first =
        static_cast<size_t>(std::ranges::find(files, from.file, [](auto& file) { return file.first; }) - files.begin());
    if (first == files.size() || from.offset > files[first].second) {
      return InvalidArgument("checkpoint ", from.id, " has no byte ", from.offset, " of a file ", from.file);
    }
    offset = from.offset;
    if (offset == files[first].second) {
      ++first;
      offset = 0;
    }
  }
  if (first < checkpoint.use->freed) return NotFound("checkpoint ", checkpoint.id, " has lost its delivered files");
  for (size_t i = checkpoint.use->freed; from.stored && i < first; ++i) {
    checkpoint.use->freed = i + 1;
    TERRANE_RETURN_IF_ERROR(file_system->Remove(checkpoint.directory / files[i].first));
  }
  v1::CheckpointChunk header;
  header.mutable_checkpoint()->set_position(checkpoint.point.position.value());
  header.mutable_checkpoint()->set_term(checkpoint.point.term.value());
  header.mutable_checkpoint()->set_configuration(checkpoint.configuration);
  header.mutable_checkpoint()->set_id(checkpoint.id);
  header.mutable_checkpoint()->set_bytes(total);
  if (!write(std::move(header))) return Gone();
  uint32_t crc = 0;
  uint64_t sent = 0;
  for (size_t i = first; i < files.size(); ++i) {
    if (from.stored && sent >= BytesOfAStream(total)) return absl::OkStatus();
    const auto& [name, size] = files[i];
    sent += size;
    TERRANE_ASSIGN_OR_RETURN(auto file, file_system->Open(checkpoint.directory / name, OpenMode::kRead));
    v1::CheckpointChunk begin;
    begin.mutable_file()->set_name(name);
    begin.mutable_file()->set_bytes(size);
    TERRANE_ASSIGN_OR_RETURN(const uint64_t sum, SumOf(file.get(), name, size, checkpoint));
    begin.mutable_file()->set_checksum(sum);
    if (!write(std::move(begin))) return Gone();
    for (uint64_t at = std::exchange(offset, 0); at < size;) {
      const uint64_t wanted = std::min<uint64_t>(kChunkBytes, size - at);
      if (pace) TERRANE_RETURN_IF_ERROR(pace(wanted));
      TERRANE_ASSIGN_OR_RETURN(std::string bytes, file->Read(at, wanted));
      if (bytes.empty()) return DataLoss("file ", name, " of a checkpoint became shorter while it was read");
      at += bytes.size();
      crc = Crc32c(bytes, crc);
      v1::CheckpointChunk data;
      data.set_data(std::move(bytes));
      if (!write(std::move(data))) return Gone();
    }
  }
  v1::CheckpointChunk end;
  end.mutable_end()->set_files(files.size());
  end.mutable_end()->set_crc32c(crc);  // of this stream, for older receivers, which do not check single files
  checkpoint.use->ended = true;
  return write(std::move(end)) ? absl::OkStatus() : Gone();
}

}  // namespace

absl::Status ListFiles(FileSystem* file_system, Checkpoint* checkpoint) {
  TERRANE_ASSIGN_OR_RETURN(std::vector<std::string> names, file_system->List(checkpoint->directory));
  checkpoint->files.clear();
  for (std::string& name : names) {
    TERRANE_ASSIGN_OR_RETURN(auto file, file_system->Open(checkpoint->directory / name, OpenMode::kRead));
    TERRANE_ASSIGN_OR_RETURN(const uint64_t size, file->Size());
    checkpoint->files.emplace_back(std::move(name), size);
  }
  return absl::OkStatus();
}

absl::Status SendCheckpoint(FileSystem* file_system, const Checkpoint& checkpoint, const CheckpointPlace& from,
                            const std::function<absl::Status(uint64_t)>& pace,
                            const std::function<bool(v1::CheckpointChunk)>& write) {
  absl::Status status = SendFiles(file_system, checkpoint, from, pace, write);
  if (absl::IsDataLoss(status)) {
    CheckpointUse& use = *checkpoint.use;
    std::call_once(use.damage_once, [&] { use.damage = status; });
    use.damaged = true;
  }
  return status;
}

}  // namespace terrane::replication
