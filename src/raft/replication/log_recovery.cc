#include "raft/replication/log_recovery.h"

#include <algorithm>
#include <charconv>

#include "common/base/status.h"

namespace terrane::replication {
namespace {

namespace fs = std::filesystem;
constexpr std::string_view kPrefix = "segment-";
constexpr std::string_view kSuffix = ".log";
// A start keeps the entries of at most so many segments in memory.
constexpr uint64_t kSegmentsInMemory = 8;

std::optional<uint64_t> ParseSegmentFileName(std::string_view name) {
  if (!name.starts_with(kPrefix) || !name.ends_with(kSuffix)) return std::nullopt;
  name = name.substr(kPrefix.size(), name.size() - kPrefix.size() - kSuffix.size());
  uint64_t id = 0;
  auto [end, error] = std::from_chars(name.data(), name.data() + name.size(), id);
  if (error != std::errc() || end != name.data() + name.size()) return std::nullopt;
  return id;
}

// Reads segments `from`..`to`, all of which exist.
class Reader {
 public:
  Reader(FileSystem* file_system, const fs::path& directory, uint64_t incarnation, uint64_t from, uint64_t to)
      : file_system_(file_system), directory_(directory), incarnation_(incarnation), from_(from), to_(to) {}

  absl::Status Read(const std::map<uint64_t, LogSegment>& index, Position applied) {
    uint64_t id = from_;
    for (; id < to_ && index.contains(id); ++id) {
      const LogSegment& segment = index.at(id);
      if (segment.outline.last().position > applied && to_ - id < kSegmentsInMemory) break;
      TERRANE_RETURN_IF_ERROR(Skip(segment));
    }
    first_read_ = id;
    for (; id <= to_ && !log_.unbegun; ++id) {
      TERRANE_RETURN_IF_ERROR(ReadSegment(id));
      if (to_ - id >= kSegmentsInMemory) log_.entries.clear();
    }
    if (log_.segments.empty()) {
      const std::string before =
          from_ > 1 ? StrCat(", and ", (directory_ / SegmentFileName(from_ - 1)).string(), " is missing") : "";
      return DataLoss("log damaged: ", (directory_ / SegmentFileName(from_)).string(), " at offset 0: it is empty",
                      before);
    }
    if (sealed_) {
      return DataLoss("log damaged: ", (directory_ / SegmentFileName(to_ + 1)).string(),
                      " is missing, but the log continues in it");
    }
    return absl::OkStatus();
  }

  uint64_t first_segment() const { return first_segment_; }
  RecoveredLog& log() { return log_; }

 private:
  absl::Status Damage(uint64_t id, uint64_t offset, std::string_view problem) const {
    return DataLoss("log damaged: ", (directory_ / SegmentFileName(id)).string(), " at offset ", offset, ": ", problem);
  }

  // Takes a full segment from the index. Only the first one's header is read, for the members.
  absl::Status Skip(const LogSegment& segment) {
    if (segment.id == from_) {
      TERRANE_ASSIGN_OR_RETURN(auto file, file_system_->Open(directory_ / SegmentFileName(from_), OpenMode::kRead));
      TERRANE_ASSIGN_OR_RETURN(const std::string bytes, file->Read(0, kMaxSegmentHeaderBytes));
      TERRANE_ASSIGN_OR_RETURN(const SegmentHeader header, Header(from_, bytes, segment.bytes, true));
      Begin(header);
    }
    if (segment.begins_after != log_.last() || segment.outline.after().position < log_.base.position ||
        !log_.outline.Continue(segment.outline)) {
      return DataLoss("log damaged: ", (directory_ / kLogIndexName).string(), " does not fit segment ", segment.id);
    }
    log_.segments.push_back(segment);
    if (segment.outline.after() != segment.begins_after) MarkUndercut(&log_.segments, segment.outline.after());
    sealed_ = true;
    return absl::OkStatus();
  }

  absl::StatusOr<SegmentHeader> Header(uint64_t id, std::string_view bytes, uint64_t size, bool whole) const {
    absl::StatusOr<SegmentHeader> header = DecodeSegmentHeader(bytes, whole);
    if (!header.ok()) {
      if (absl::IsFailedPrecondition(header.status())) {
        return Annotate(header.status(), (directory_ / SegmentFileName(id)).string());
      }
      return Damage(id, 0, MessageOf(header.status()));
    }
    TERRANE_RETURN_IF_ERROR(CheckHeader(id, *header, size));
    return header;
  }

  void Begin(const SegmentHeader& header) {
    log_.base = header.last;
    log_.base_configuration = header.configuration;
    log_.outline = LogOutline(header.last);
    log_.entries.clear();
  }

  absl::Status ReadSegment(uint64_t id) {
    TERRANE_ASSIGN_OR_RETURN(std::string bytes, ReadFile(file_system_, directory_ / SegmentFileName(id)));
    const bool first = id == from_;
    if (bytes.size() < kSectorBytes || bytes.size() % kSectorBytes != 0) {
      return Damage(id, bytes.size(), "the file was cut short");
    }
    std::string_view body = std::string_view(bytes).substr(kSectorBytes);
    std::string_view header_sector = std::string_view(bytes).substr(0, kSectorBytes);
    if (AllZero(header_sector)) {
      if (!first && sealed_) return Damage(id, 0, "the header is missing, but the previous segment continues here");
      if (!AllZero(body)) return Damage(id, 0, "the header is missing, but there is data after it");
      if (id != to_) return Damage(id, 0, "it is empty, yet there is a later segment");
      if (!first) log_.unbegun = id;
      return absl::OkStatus();
    }
    TERRANE_ASSIGN_OR_RETURN(const SegmentHeader header, Header(id, bytes, bytes.size(), first || sealed_));
    body = std::string_view(bytes).substr(std::min(bytes.size(), SegmentHeaderBytes(bytes)));
    if (!first && !sealed_) {
      // The power failed after the header of this segment was written, but before the previous segment named it. So it
      // is not in use yet.
      if (!AllZero(body) || id != to_) return Damage(id, 0, "the previous segment does not continue here");
      log_.unbegun = id;
      return absl::OkStatus();
    }
    TERRANE_RETURN_IF_ERROR(Enter(id, header));
    return ReadBatches(id, bytes);
  }

  absl::Status CheckHeader(uint64_t id, const SegmentHeader& header, uint64_t size) const {
    if (header.segment != id) return Damage(id, 0, StrCat("this is segment ", header.segment));
    if (header.segment_bytes != size) {
      return Damage(id, size, StrCat("the file has ", size, " bytes instead of ", header.segment_bytes));
    }
    if (header.incarnation != incarnation_) {
      return FailedPrecondition((directory_ / SegmentFileName(id)).string(),
                                " belongs to another directory (incarnation ", header.incarnation, ", here ",
                                incarnation_, "): the wrong disk, or a file copied by hand");
    }
    return absl::OkStatus();
  }

  // Begins to read segment `id`. Takes the state from its header if this is the first segment. Otherwise checks that
  // the header agrees with the earlier segments.
  absl::Status Enter(uint64_t id, const SegmentHeader& header) {
    const bool restart = header.first_segment == id && id != from_;  // the log was replaced by a checkpoint
    if (id == from_ || (restart && header.last != log_.last())) Begin(header);
    if (id == first_read_) {
      log_.hard_state = header.hard_state;
      log_.next_number = header.next_number;
      log_.chain = header.chain;
    }
    if (header.next_number != log_.next_number || header.chain != log_.chain || header.last != log_.last() ||
        header.hard_state != log_.hard_state) {
      return Damage(id, 0, "its header does not continue the segment before");
    }
    first_segment_ = std::max(first_segment_, header.first_segment);
    log_.segments.push_back({id, header.last, header.segment_bytes, LogOutline(header.last)});
    sealed_ = false;
    return absl::OkStatus();
  }

  absl::Status ReadBatches(uint64_t id, std::string_view bytes) {
    uint64_t offset = std::min(bytes.size(), SegmentHeaderBytes(bytes));
    while (true) {
      DecodedBatch batch = DecodeBatch(bytes.substr(offset), log_.next_number, log_.chain);
      if (batch.state == BatchState::kDamaged) return Damage(id, offset + batch.problem_offset, batch.problem);
      if (batch.state != BatchState::kComplete) {
        // There is no further complete batch in this segment. An incomplete one was never synced, so nothing in it was
        // acknowledged. Only the last batch of the log can be incomplete.
        log_.offset = offset;
        log_.torn_bytes = batch.state == BatchState::kTorn ? bytes.size() - offset : 0;
        if (sealed_ && log_.torn_bytes > 0) return Damage(id, offset, "something follows the end of the segment");
        return absl::OkStatus();
      }
      if (sealed_) return Damage(id, offset, "a batch follows the end of the segment");
      absl::StatusOr<BatchRecords> records = DecodeRecords(batch.payload);
      if (!records.ok()) return Damage(id, offset, MessageOf(records.status()));
      TERRANE_RETURN_IF_ERROR(Take(id, offset, *std::move(records)));
      log_.chain = batch.chain;
      ++log_.next_number;
      offset += batch.sectors * kSectorBytes;
    }
  }

  absl::Status Take(uint64_t id, uint64_t offset, BatchRecords records) {
    if (records.hard_state) log_.hard_state = *records.hard_state;
    if (records.truncate_to) TERRANE_RETURN_IF_ERROR(Truncate(id, offset, *records.truncate_to));
    for (LogEntry& entry : records.entries) {
      if (entry.position.value() != log_.last().position.value() + 1 || entry.term < log_.last().term) {
        return Damage(id, offset,
                      StrCat("entry ", entry.position.value(), " of term ", entry.term.value(), " follows entry ",
                             log_.last().position.value(), " of term ", log_.last().term.value()));
      }
      log_.outline.Add({entry.position, entry.term, entry.kind, entry.data});
      log_.segments.back().outline.Add({entry.position, entry.term, entry.kind, entry.data});
      log_.entries.push_back(std::move(entry));
    }
    if (records.first_segment) first_segment_ = std::max(first_segment_, *records.first_segment);
    if (records.sealed_by) {
      if (*records.sealed_by != id + 1) return Damage(id, offset, "the segment names a wrong successor");
      sealed_ = true;
    }
    return absl::OkStatus();
  }

  absl::Status Truncate(uint64_t id, uint64_t offset, LogPoint point) {
    if (point.position > log_.last().position) return Damage(id, offset, "a record removes entries that do not exist");
    while (!log_.entries.empty() && log_.entries.back().position > point.position) log_.entries.pop_back();
    MarkUndercut(&log_.segments, point);
    if (point.position < log_.base.position || !log_.outline.Truncate(point)) {
      return Damage(id, offset, "a record removes entries after one of another term");
    }
    log_.segments.back().outline.Truncate(point);
    return absl::OkStatus();
  }

  FileSystem* const file_system_;
  const fs::path directory_;
  const uint64_t incarnation_;
  const uint64_t from_;
  const uint64_t to_;
  uint64_t first_read_ = 0;  // earlier segments come from the index
  bool sealed_ = false;      // the last segment read says that the log continues in the next one
  uint64_t first_segment_ = 0;
  RecoveredLog log_;
};

// Whether `index` has each segment but the last, and no later one.
bool HasFullSegments(const std::map<uint64_t, LogSegment>& index, const std::deque<LogSegment>& segments) {
  return static_cast<size_t>(std::distance(index.lower_bound(segments.front().id), index.end())) + 1 ==
             segments.size() &&
         index.lower_bound(segments.back().id) == index.end();
}

}  // namespace

std::string_view RecoveredLog::LastConfiguration() const {
  const auto& marks = outline.marks();
  const auto found = std::find_if(marks.rbegin(), marks.rend(), [](auto& mark) { return mark.kind == kMembersKind; });
  return found == marks.rend() ? base_configuration : found->data;
}

std::string SegmentFileName(uint64_t segment) {
  std::string digits = std::to_string(segment);
  return StrCat(kPrefix, std::string(digits.size() < 10 ? 10 - digits.size() : 0, '0'), digits, kSuffix);
}

void MarkUndercut(std::deque<LogSegment>* segments, LogPoint point) {
  for (LogSegment& segment : *segments) {
    if (segment.begins_after.position > point.position) segment.undercut = true;
  }
}

absl::StatusOr<RecoveredLog> RecoverLog(FileSystem* file_system, const fs::path& directory, uint64_t incarnation,
                                        Position applied) {
  TERRANE_ASSIGN_OR_RETURN(std::vector<std::string> names, file_system->List(directory));
  std::vector<uint64_t> ids;
  std::vector<std::string> leftovers;
  for (const std::string& name : names) {
    if (std::optional<uint64_t> id = ParseSegmentFileName(name)) ids.push_back(*id);
    if (name.ends_with(".new")) leftovers.push_back(name);
  }
  if (ids.empty()) return DataLoss("log damaged: ", directory.string(), " holds no segment");
  std::sort(ids.begin(), ids.end());
  const uint64_t last = ids.back();
  size_t i = ids.size() - 1;
  while (i > 0 && ids[i - 1] + 1 == ids[i]) --i;

  // The index only saves time. Segments that it lacks are read.
  const absl::StatusOr<std::string> index_file = ReadFile(file_system, directory / kLogIndexName);
  size_t index_bytes = 0;
  const std::map<uint64_t, LogSegment> index =
      DecodeIndex(index_file.ok() ? std::string_view(*index_file) : "", &index_bytes);

  // The last segments say where the log begins. Older segments may be left from a removal that was interrupted.
  uint64_t from = ids[i];
  Reader reader(file_system, directory, incarnation, from, last);
  if (absl::Status status = reader.Read(index, applied); !status.ok()) {
    // The cause may be that the previous segment is missing, so the message names it.
    if (!absl::IsDataLoss(status) || i == 0) return status;
    return DataLoss("log damaged: ", (directory / SegmentFileName(from - 1)).string(),
                    " is missing; after it: ", MessageOf(status));
  }
  const uint64_t first = reader.first_segment();
  if (from > first) {
    return DataLoss("log damaged: ", (directory / SegmentFileName(from - 1)).string(),
                    " is missing: the log begins with segment ", first);
  }
  RecoveredLog log = std::move(reader.log());
  if (from < first) {
    Reader again(file_system, directory, incarnation, first, last);
    TERRANE_RETURN_IF_ERROR(again.Read(index, applied));
    log = std::move(again.log());
  }
  for (uint64_t id : ids) {
    if (id < first) leftovers.push_back(SegmentFileName(id));
  }
  log.leftovers = std::move(leftovers);
  const bool sound = index_file.ok() ? index_bytes == index_file->size() : absl::IsNotFound(index_file.status());
  if (sound && HasFullSegments(index, log.segments)) log.index_bytes = index_bytes;
  return log;
}

absl::StatusOr<std::deque<LogEntry>> ReadSegmentEntries(FileSystem* file_system, const fs::path& directory, uint64_t id,
                                                        uint64_t written) {
  const fs::path path = directory / SegmentFileName(id);
  const auto damage = [&](uint64_t offset, std::string_view problem) {
    return DataLoss("log damaged: ", path.string(), " at offset ", offset, ": ", problem);
  };
  TERRANE_ASSIGN_OR_RETURN(auto file, file_system->Open(path, OpenMode::kRead));
  TERRANE_ASSIGN_OR_RETURN(const uint64_t size, file->Size());
  TERRANE_ASSIGN_OR_RETURN(const std::string bytes, file->Read(0, written == 0 ? size : written));
  const absl::StatusOr<SegmentHeader> header = DecodeSegmentHeader(bytes);
  if (!header.ok()) return damage(0, MessageOf(header.status()));
  if (header->segment != id || header->segment_bytes != size) return damage(0, "its header is of another file");
  std::deque<LogEntry> entries;
  uint64_t number = header->next_number;
  uint32_t chain = header->chain;
  for (uint64_t offset = std::min(bytes.size(), SegmentHeaderBytes(bytes)); offset != written;) {
    const DecodedBatch batch = DecodeBatch(std::string_view(bytes).substr(offset), number++, chain);
    if (batch.state != BatchState::kComplete) {
      return damage(offset + batch.problem_offset, batch.problem.empty() ? "a batch is missing" : batch.problem);
    }
    absl::StatusOr<BatchRecords> records = DecodeRecords(batch.payload);
    if (!records.ok()) return damage(offset, MessageOf(records.status()));
    while (records->truncate_to && !entries.empty() && entries.back().position > records->truncate_to->position) {
      entries.pop_back();
    }
    std::ranges::move(records->entries, std::back_inserter(entries));
    if (records->sealed_by) break;
    chain = batch.chain;
    offset += batch.sectors * kSectorBytes;
  }
  return entries;
}

}  // namespace terrane::replication
