#include "raft/replication/log_file.h"

#include <algorithm>
#include <utility>

#include "common/base/status.h"
#include "raft/replication/segment_allocator.h"

namespace terrane::replication {
namespace {

namespace fs = std::filesystem;

// The index is written anew when records of removed segments may take most of it.
constexpr uint64_t kIndexSlackBytes = 64 << 10;
constexpr uint64_t kIndexBytesPerSegment = 256;

uint64_t WholeSectors(uint64_t bytes) {
  return (bytes + kSectorBytes - 1) / kSectorBytes * kSectorBytes;
}

}  // namespace

LogFile::LogFile(FileSystem* file_system, fs::path directory, Options options)
    : file_system_(file_system),
      directory_(std::move(directory)),
      options_(options),
      allocator_(std::make_unique<SegmentAllocator>(file_system, directory_)) {}

LogFile::~LogFile() = default;

absl::StatusOr<std::unique_ptr<LogFile>> LogFile::Create(FileSystem* file_system, fs::path directory, Options options,
                                                         LogHardState hard_state,
                                                         const std::vector<LogEntryView>& entries) {
  TERRANE_RETURN_IF_ERROR(file_system->RemoveAll(directory));
  TERRANE_RETURN_IF_ERROR(MakeDirectories(file_system, directory));
  std::unique_ptr<LogFile> log(new LogFile(file_system, std::move(directory), options));
  SegmentHeader header;
  header.first_segment = 1;
  header.next_number = 1;
  TERRANE_ASSIGN_OR_RETURN(LogSegment first, log->Begin(1, 0, header));
  log->Use(std::move(first));
  LogBatch batch;
  batch.hard_state = hard_state;
  batch.entries = entries;
  TERRANE_RETURN_IF_ERROR(log->Append(std::move(batch)));
  return log;
}

absl::StatusOr<std::unique_ptr<LogFile>> LogFile::Open(FileSystem* file_system, fs::path directory, Options options,
                                                       RecoveredLog* recovered) {
  TERRANE_ASSIGN_OR_RETURN(*recovered, RecoverLog(file_system, directory, options.incarnation, options.applied));
  std::unique_ptr<LogFile> log(new LogFile(file_system, directory, options));
  for (const std::string& name : recovered->leftovers) {
    TERRANE_RETURN_IF_ERROR(file_system->Remove(directory / name));
  }
  log->segments_ = recovered->segments;
  log->next_number_ = recovered->next_number;
  log->chain_ = recovered->chain;
  log->offset_ = log->written_ = recovered->offset;
  for (const LogSegment& segment : log->segments_) log->bytes_ += segment.bytes;
  log->hard_state_ = recovered->hard_state;
  log->last_ = recovered->last();
  if (recovered->unbegun) {
    TERRANE_RETURN_IF_ERROR(file_system->Remove(directory / SegmentFileName(*recovered->unbegun)));
  }
  if (recovered->unbegun || !recovered->leftovers.empty()) {
    TERRANE_RETURN_IF_ERROR(file_system->SyncDirectory(directory));
  }
  TERRANE_ASSIGN_OR_RETURN(log->file_,
                           file_system->Open(directory / SegmentFileName(log->segments_.back().id), OpenMode::kWrite));
  if (recovered->torn_bytes > 0) {
    TERRANE_RETURN_IF_ERROR(log->file_->Write(log->offset_, std::string(recovered->torn_bytes, '\0')));
    TERRANE_RETURN_IF_ERROR(log->file_->Sync());
  }
  log->configuration_ = recovered->base_configuration;
  log->index_bytes_ = recovered->index_bytes.value_or(0);
  if (!recovered->index_bytes) TERRANE_RETURN_IF_ERROR(log->WriteIndex());
  return log;
}

absl::Status LogFile::Guard(absl::Status status) {
  if (!status.ok() && broken_.ok()) broken_ = status;
  return status;
}

absl::Status LogFile::Append(LogBatch batch) {
  if (!broken_.ok()) return broken_;
  return Guard(AppendBatch(std::move(batch)));
}

absl::Status LogFile::AppendBatch(LogBatch batch) {
  const uint64_t bytes = EncodedBatchBytes(batch);
  if (offset_ + bytes + kSectorBytes > segments_.back().bytes) {
    TERRANE_RETURN_IF_ERROR(Roll(bytes, segments_.front().id, last_));
  }
  TERRANE_RETURN_IF_ERROR(WriteBatch(EncodeBatch(batch, next_number_, chain_)));
  if (batch.hard_state) hard_state_ = *batch.hard_state;
  {
    std::lock_guard lock(mutex_);
    LogOutline& outline = segments_.back().outline;
    if (batch.truncate_to) {
      outline.Truncate(*batch.truncate_to);
      MarkUndercut(&segments_, *batch.truncate_to);
    }
    for (const LogEntryView& entry : batch.entries) outline.Add(entry);
    last_ = outline.last();
    written_ = offset_;
  }
  if (offset_ > segments_.back().bytes / 2) {
    allocator_->Prepare(segments_.back().id + 1, WholeSectors(options_.segment_bytes));
  }
  return absl::OkStatus();
}

absl::Status LogFile::WriteBatch(const EncodedBatch& encoded) {
  TERRANE_RETURN_IF_ERROR(file_->Write(offset_, encoded.bytes));
  TERRANE_RETURN_IF_ERROR(file_->Sync());
  offset_ += encoded.bytes.size();
  bytes_written_ += encoded.bytes.size();
  chain_ = encoded.chain;
  ++next_number_;
  return absl::OkStatus();
}

absl::Status LogFile::Roll(uint64_t bytes, uint64_t first_segment, LogPoint last) {
  // The header of the new segment is synced before the old segment names the new one. So if a named segment is missing
  // or empty, that is damage and not the result of a power cut.
  const uint64_t next = segments_.back().id + 1;
  LogBatch seal;
  seal.sealed_by = next;
  EncodedBatch encoded = EncodeBatch(seal, next_number_, chain_);

  std::unique_ptr<File> old = std::move(file_);
  const uint64_t old_offset = offset_;
  SegmentHeader header;
  header.first_segment = first_segment;
  header.next_number = next_number_ + 1;
  header.chain = encoded.chain;
  header.hard_state = hard_state_;
  header.last = last;
  header.configuration = configuration_;
  TERRANE_ASSIGN_OR_RETURN(LogSegment begun, Begin(next, bytes, std::move(header)));
  TERRANE_RETURN_IF_ERROR(old->Write(old_offset, encoded.bytes));
  TERRANE_RETURN_IF_ERROR(old->Sync());
  chain_ = encoded.chain;
  ++next_number_;
  Use(std::move(begun));  // only now is the old segment full for readers
  return first_segment == next ? absl::OkStatus() : AddToIndex(segments_[segments_.size() - 2]);
}

// Not synced: a start reads the segments that the index lacks.
absl::Status LogFile::AddToIndex(const LogSegment& segment) {
  const fs::path path = directory_ / kLogIndexName;
  if (index_bytes_ > kIndexSlackBytes + kIndexBytesPerSegment * segments_.size() ||
      (index_bytes_ > 0 && !file_system_->Exists(path))) {
    return WriteIndex();
  }
  TERRANE_ASSIGN_OR_RETURN(auto file,
                           file_system_->Open(path, index_bytes_ == 0 ? OpenMode::kCreate : OpenMode::kWrite));
  const std::string record = EncodeIndexRecord(segment);
  return file->Write(std::exchange(index_bytes_, index_bytes_ + record.size()), record);
}

absl::Status LogFile::WriteIndex() {
  std::string index;
  for (size_t i = 0; i + 1 < segments_.size(); ++i) index += EncodeIndexRecord(segments_[i]);
  index_bytes_ = index.size();
  return WriteFileAtomically(file_system_, directory_ / kLogIndexName, index);
}

absl::StatusOr<LogSegment> LogFile::Begin(uint64_t id, uint64_t bytes, SegmentHeader header) {
  if (header.configuration.size() > kMaxConfigurationBytes) {
    return Internal("a configuration of ", header.configuration.size(), " bytes does not fit into a segment header");
  }
  // A new replica waits until its first segment is filled with zeros. The later ones are made in the background.
  constexpr uint64_t kFirstSegmentBytes = 512 << 10;
  const uint64_t usual = id == 1 ? std::min(options_.segment_bytes, kFirstSegmentBytes) : options_.segment_bytes;
  const uint64_t needed =
      std::max(WholeSectors(usual), WholeSectors(bytes) + EncodeSegmentHeader(header).size() + kSectorBytes);
  TERRANE_ASSIGN_OR_RETURN(header.segment_bytes, allocator_->Take(id, needed));
  header.segment = id;
  header.incarnation = options_.incarnation;
  TERRANE_ASSIGN_OR_RETURN(file_, file_system_->Open(directory_ / SegmentFileName(id), OpenMode::kWrite));
  const std::string encoded = EncodeSegmentHeader(header);
  TERRANE_RETURN_IF_ERROR(file_->Write(0, std::string_view(encoded).substr(0, kSectorBytes)));
  TERRANE_RETURN_IF_ERROR(file_->Sync());
  if (encoded.size() > kSectorBytes) {
    TERRANE_RETURN_IF_ERROR(file_->Write(kSectorBytes, std::string_view(encoded).substr(kSectorBytes)));
    TERRANE_RETURN_IF_ERROR(file_->Sync());
  }
  bytes_written_ += header.segment_bytes + encoded.size();
  offset_ = encoded.size();
  return LogSegment{id, header.last, header.segment_bytes, LogOutline(header.last)};
}

void LogFile::Use(LogSegment segment) {
  bytes_ += segment.bytes;
  bytes_begun_ += segment.bytes;
  std::lock_guard lock(mutex_);
  segments_.push_back(std::move(segment));
  written_ = offset_;
}

std::optional<LogPlace> LogFile::Find(Position position) const {
  std::lock_guard lock(mutex_);
  // The newest segment with that position has the valid entry.
  Position last = segments_.back().outline.last().position;
  for (auto segment = segments_.rbegin(); segment != segments_.rend() && position <= last; ++segment) {
    const Position after = segment->outline.after().position;
    if (after < position) return LogPlace{segment->id, segment == segments_.rbegin() ? written_ : 0, last};
    // After a Reset, older segments do not belong to this log.
    if (std::next(segment) != segments_.rend() && std::next(segment)->outline.last() != segment->begins_after) break;
    last = std::min(last, after);
  }
  return std::nullopt;
}

std::optional<LogPlace> LogFile::SegmentAfter(uint64_t id) const {
  std::lock_guard lock(mutex_);
  if (id >= segments_.back().id) return std::nullopt;
  const LogSegment& segment = segments_[id < segments_.front().id ? 0 : id + 1 - segments_.front().id];
  return LogPlace{segment.id, &segment == &segments_.back() ? written_ : 0, segment.outline.last().position};
}

absl::StatusOr<std::vector<LogEntry>> LogFile::Read(const LogPlace& place, Position from, Position to) const {
  auto all = ReadSegmentEntries(file_system_, directory_, place.segment, place.written);
  if (!all.ok()) {
    std::lock_guard lock(mutex_);
    if (place.segment < segments_.front().id) return NotFound(SegmentFileName(place.segment), " was removed");
    return absl::IsNotFound(all.status()) ? DataLoss("log damaged: ", MessageOf(all.status())) : all.status();
  }
  std::vector<LogEntry> entries;
  for (LogEntry& entry : *all) {
    if (from <= entry.position && entry.position <= std::min(to, place.last)) entries.push_back(std::move(entry));
  }
  return entries;
}

size_t LogFile::RemovableSegments(const CutWish& wish) const {
  size_t removable = 0;
  uint64_t left = bytes_;
  for (size_t i = 1; i < segments_.size() && (i <= wish.most_segments || removable == 0); ++i) {
    const LogSegment& last_removed = segments_[i - 1];
    const Position base = segments_[i].begins_after.position;
    const bool too_large = left > wish.needed_bytes;
    left -= last_removed.bytes;
    if (segments_[i].undercut) continue;
    if (base > wish.durable) break;
    const bool has_damaged = segments_[removable].id <= wish.damaged_segment;
    if (!has_damaged && (left < wish.keep_bytes || (base > wish.needed && !too_large))) break;
    removable = i;
  }
  return removable;
}

absl::StatusOr<LogPoint> LogFile::Cut(const CutWish& wish) {
  if (!broken_.ok()) return broken_;
  if (wish.damaged_segment == segments_.back().id) TERRANE_RETURN_IF_ERROR(Guard(Roll(0, segments_.front().id, last_)));
  const size_t keep = RemovableSegments(wish);
  if (keep == 0) return base();
  const uint64_t first = segments_[keep].id;
  LogBatch batch;
  batch.first_segment = first;
  TERRANE_RETURN_IF_ERROR(Append(std::move(batch)));
  TERRANE_RETURN_IF_ERROR(Guard(RemoveBefore(first)));
  return base();
}

absl::Status LogFile::RemoveBefore(uint64_t first_segment) {
  const uint64_t oldest = segments_.front().id;
  {
    std::lock_guard lock(mutex_);
    for (; segments_.front().id < first_segment; segments_.pop_front()) bytes_ -= segments_.front().bytes;
  }
  // Remove the newest of them first. If the power fails in between, a gap separates the older ones from the log, and
  // recovery begins after the gap. In the other order, recovery would begin with the oldest segment that is left, and
  // the log may not be readable from there (LogSegment::undercut).
  for (uint64_t id = first_segment; id > oldest;) {
    TERRANE_RETURN_IF_ERROR(file_system_->Remove(directory_ / SegmentFileName(--id)));
  }
  return file_system_->SyncDirectory(directory_);
}

absl::Status LogFile::Reset(LogPoint base, std::string configuration) {
  if (!broken_.ok()) return broken_;
  configuration_ = std::move(configuration);
  const uint64_t first = segments_.back().id + 1;
  TERRANE_RETURN_IF_ERROR(Guard(Roll(0, first, base)));
  last_ = base;
  return Guard(RemoveBefore(first));
}

}  // namespace terrane::replication
