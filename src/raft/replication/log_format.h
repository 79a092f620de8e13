// The format of the files in log/ (docs/internals/data-layout.md): sectors, batches, records and segment headers. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "common/base/ids.h"

namespace terrane::replication {

// An entry's place in the log.
struct LogPoint {
  Position position;
  Term term;  // of the entry there; 0 at position 0
  friend bool operator==(const LogPoint&, const LogPoint&) = default;
};

// What a Raft replica must never forget.
struct LogHardState {
  Term term;
  ReplicaId vote;  // 0: no vote in this term
  friend bool operator==(const LogHardState&, const LogHardState&) = default;
};

// The kind of an entry that lists the members. Other kinds belong to the caller.
inline constexpr uint8_t kMembersKind = 2;

// An entry.
struct LogEntry {
  Position position;
  Term term;
  uint8_t kind = 0;
  std::string data;
  friend bool operator==(const LogEntry&, const LogEntry&) = default;
};
struct LogEntryView {
  Position position;
  Term term;
  uint8_t kind = 0;
  std::string_view data;
};

// What is stored with one write and one sync. The parts take effect in the order of the fields.
struct LogBatch {
  std::optional<LogHardState> hard_state;
  std::optional<LogPoint> truncate_to;    // removes all entries after this point
  std::vector<LogEntryView> entries;      // follow the last entry without a gap
  std::optional<uint64_t> first_segment;  // segments before this one are no longer needed
  std::optional<uint64_t> sealed_by;      // this segment ends here, and the log continues in that one
};

inline constexpr size_t kSectorBytes = 512;
// Format 2 is only for segments whose list of members does not fit into their first sector.
inline constexpr uint32_t kLogFormatVersion = 2;

// A batch as it is in the file.
struct EncodedBatch {
  std::string bytes;   // whole sectors
  uint32_t chain = 0;  // needed for the next batch
};
// `number` is one more than that of the last batch. `chain` comes from the last batch.
EncodedBatch EncodeBatch(const LogBatch& batch, uint64_t number, uint32_t chain);
// Size of the batch that EncodeBatch would return.
size_t EncodedBatchBytes(const LogBatch& batch);

// What DecodeBatch found at the start of `bytes`.
enum class BatchState {
  kComplete,  // `sectors`, `chain`, `payload` are set
  kNone,      // nothing of it was written
  // A power cut interrupted the write: a sector of the batch is missing, and nothing follows. It was never synced and
  // can be removed.
  kTorn,
  kDamaged,  // anything else; `problem` and `problem_offset` describe it
};
struct DecodedBatch {
  BatchState state = BatchState::kNone;
  size_t sectors = 0;
  uint32_t chain = 0;
  std::string payload;
  std::string problem;
  size_t problem_offset = 0;  // from the start of `bytes`
};
// `bytes` must reach to the end of the segment: what follows an incomplete batch decides whether it is kTorn.
DecodedBatch DecodeBatch(std::string_view bytes, uint64_t number, uint32_t chain);

// The records of a payload. Like LogBatch, but the entries own their data.
struct BatchRecords {
  std::optional<LogHardState> hard_state;
  std::optional<LogPoint> truncate_to;
  std::vector<LogEntry> entries;
  std::optional<uint64_t> first_segment;
  std::optional<uint64_t> sealed_by;
};
// kDataLoss: EncodeBatch cannot have written this payload. Its checksum was right, so this is a bug or an attack.
absl::StatusOr<BatchRecords> DecodeRecords(std::string_view payload);

// Limits for the list of members: in format 1, which older programs need, and in format 2.
inline constexpr size_t kShortConfigurationBytes = 400;
inline constexpr size_t kMaxConfigurationBytes = 16 << 10;

// The beginning of a segment. It describes the log up to there, so that any segment can become the oldest one.
struct SegmentHeader {
  uint64_t segment = 0;
  uint64_t incarnation = 0;    // of the directory; a segment of another replica is refused
  uint64_t first_segment = 0;  // the first segment of the log
  uint64_t next_number = 0;    // of the first batch in this segment
  uint32_t chain = 0;          // from the last batch of the segment before
  LogHardState hard_state;
  LogPoint last;               // the last entry before this segment
  std::string configuration;   // members as of `last`; not read here; at most kMaxConfigurationBytes
  uint64_t segment_bytes = 0;  // size of the file
  friend bool operator==(const SegmentHeader&, const SegmentHeader&) = default;
};
// Whole sectors. Sync the first one before writing the others, because only it says how many there are.
std::string EncodeSegmentHeader(const SegmentHeader& header);
// Size of the header that begins with this sector, which need not be valid.
size_t SegmentHeaderBytes(std::string_view sector);
inline constexpr size_t kMaxSegmentHeaderBytes = kSectorBytes + kMaxConfigurationBytes;
// `bytes` begins with the header. With `whole` false, only its first sector is read, and a long list of members is left out.
// kDataLoss: damaged. kFailedPrecondition: it has a newer format.
absl::StatusOr<SegmentHeader> DecodeSegmentHeader(std::string_view bytes, bool whole = true);

bool AllZero(std::string_view bytes);

}  // namespace terrane::replication
