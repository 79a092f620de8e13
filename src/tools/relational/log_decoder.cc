#include "tools/relational/log_decoder.h"

#include <zlib.h>
#include <zstd.h>

#include <algorithm>
#include <array>
#include <memory>

#include "absl/strings/numbers.h"
#include "absl/strings/str_split.h"
#include "common/base/status.h"

namespace terrane::relational {
namespace {

// The numbers of the protocol.
enum EventType : uint8_t {
  kStartV3 = 1,
  kQuery = 2,
  kRotate = 4,
  kFormatDescription = 15,
  kExecuteLoadQuery = 18,
  kTableMap = 19,
  kWriteRowsV1 = 23,
  kUpdateRowsV1 = 24,
  kDeleteRowsV1 = 25,
  kIncident = 26,
  kWriteRows = 30,
  kUpdateRows = 31,
  kDeleteRows = 32,
  kGtid = 33,
  kAnonymousGtid = 34,
  kXaPrepare = 38,
  kPartialUpdateRows = 39,
  kPayload = 40,
  kTaggedGtid = 42,
  kMariaGtid = 162,
  kCompressedQuery = 165,
  kFirstCompressedRows = 166,
  kLastCompressedRows = 171,
  kPartialRowData = 172,
};

// Stop, variables, pieces of a loaded file, commit, heartbeats, comments, and bookkeeping of replication.
constexpr uint8_t kEventsWithoutChanges[] = {3,  5,  9,  11, 13, 14,  16,  17,  27, 28,
                                             29, 35, 36, 37, 41, 160, 161, 163, 164};
constexpr size_t kEventHeader = 19, kEventChecksum = 4;
constexpr uint64_t kIgnorableFlag = 0x80;
constexpr uint64_t kLargestEvent = uint64_t{1} << 30;  // the greatest max_allowed_packet

bool EndsWithChecksum(std::string_view event) {
  if (event.size() < kEventHeader + kEventChecksum) return false;
  const size_t size = event.size() - kEventChecksum;
  return crc32_z(0, reinterpret_cast<const Bytef*>(event.data()), size) == LogBytes(event.substr(size)).Little(4);
}

// MariaDB's log_bin_compress.
absl::StatusOr<std::string> Inflated(LogBytes in) {
  const uint64_t head = in.Little(1);
  uLongf size = in.Big(head & 7);
  if ((head & 0xf0) != 0x80 || size > kLargestEvent) return DataLoss("a compressed event is damaged");
  std::string bytes(size, '\0');
  if (uncompress(reinterpret_cast<Bytef*>(bytes.data()), &size, reinterpret_cast<const Bytef*>(in.rest().data()),
                 in.rest().size()) != Z_OK)
    return DataLoss("a compressed event is damaged");
  return bytes;
}

int64_t NumberOfFile(std::string_view file) {
  int64_t number = 0;
  return absl::SimpleAtoi(ToAbsl(file.substr(file.rfind('.') + 1)), &number) ? number : -1;
}

absl::Status UnknownEvent(uint8_t type) {
  if (type == kIncident) return DataLoss("the log has an INCIDENT_EVENT: the server could not log some changes");
  const char* const name = type == kStartV3           ? " (START_EVENT_V3, from before MySQL 5.0)"
                           : type >= 20 && type <= 22 ? " (PRE_GA_ROWS_EVENT, from before MySQL 5.1.18)"
                           : type == kPartialRowData  ? " (PARTIAL_ROW_DATA_EVENT)"
                                                      : "";
  return DataLoss("the log has an event of type ", type + 0, name, ", which Terrane cannot read");
}

absl::Status ReadImages(const LogTable& table, uint8_t type, std::string_view first, std::string_view second,
                        LogBytes in, LogListener& listener) {
  const bool is_update = type == kUpdateRowsV1 || type == kUpdateRows;
  const bool is_insert = type == kWriteRowsV1 || type == kWriteRows;
  LogImage image, after;
  do {
    const size_t left = in.rest().size();
    TERRANE_RETURN_IF_ERROR(ReadLogImage(table, first, &in, &image));
    if (is_update) TERRANE_RETURN_IF_ERROR(ReadLogImage(table, second, &in, &after));
    if (left > 0 && in.rest().size() == left) return DataLoss("a row has no columns");
    listener.OnRow(table, is_insert ? nullptr : &image, is_insert ? &image : is_update ? &after : nullptr);
  } while (!in.rest().empty());
  return absl::OkStatus();
}

}  // namespace

absl::Status LogDecoder::Read(std::string_view event, LogListener& listener) {
  if (event.size() < kEventHeader || LogBytes(event.substr(9)).Little(4) != event.size())
    return DataLoss("an event of the log has a wrong size");
  const auto type = static_cast<uint8_t>(event[4]);
  if (type == kFormatDescription) return ReadFormat(event);
  if (type == kRotate) return ReadRotation(event);
  if (fixed_sizes_.empty())
    return type == kStartV3 ? UnknownEvent(type) : DataLoss("the log does not describe its format");
  if (has_checksums_) {
    if (!EndsWithChecksum(event)) return DataLoss("an event of the log has a wrong checksum");
    event.remove_suffix(kEventChecksum);
  }
  if (type == kGtid || type == kAnonymousGtid || type == kTaggedGtid || type == kMariaGtid) {
    LogBytes header(event.substr(9));
    const auto size = static_cast<int64_t>(header.Little(4));
    file_has_events_ = true;
    tables_.clear();
    listener.OnTransaction({file_, static_cast<int64_t>(header.Little(4)) - size});
    return absl::OkStatus();
  }
  return ReadBody(event, listener, /*is_inner=*/false);
}

absl::Status LogDecoder::ReadBody(std::string_view event, LogListener& listener, bool is_inner) {
  const auto type = static_cast<uint8_t>(event[4]);
  LogBytes body(event.substr(kEventHeader));
  if (type == kQuery || type == kExecuteLoadQuery || type == kCompressedQuery)
    return ReadStatement(type, body, listener);
  if (type == kTableMap) return ReadTableMap(body, listener);
  if (type == kPayload && !is_inner) return ReadPayload(body, listener);
  if ((type >= kWriteRowsV1 && type <= kDeleteRowsV1) || (type >= kWriteRows && type <= kDeleteRows) ||
      (type >= kFirstCompressedRows && type <= kLastCompressedRows) || type == kPartialUpdateRows)
    return ReadRows(type, body, listener);
  if (type == kXaPrepare) {
    if (body.Little(1) != 0) listener.OnOnePhaseCommit();
    return absl::OkStatus();
  }
  const bool is_harmless = std::count(std::begin(kEventsWithoutChanges), std::end(kEventsWithoutChanges), type) > 0;
  return is_harmless || (LogBytes(event.substr(17)).Little(2) & kIgnorableFlag) != 0 ? absl::OkStatus()
                                                                                     : UnknownEvent(type);
}

absl::Status LogDecoder::ReadFormat(std::string_view event) {
  LogBytes in(event.substr(kEventHeader));
  in.Take(2);
  const std::string_view version = in.Take(50);
  in.Take(4);
  if (in.Little(1) != kEventHeader || in.rest().size() <= 1 + kEventChecksum)
    return DataLoss("the log's format is damaged");
  if (version.find("a_drop") != std::string_view::npos)
    return DataLoss("the log is of a preview of MySQL 5.2, which has other numbers for its events");
  std::array<int, 3> numbers{};
  size_t part = 0;
  for (const absl::string_view text : absl::StrSplit(ToAbsl(version), absl::ByAnyChar(absl::string_view(".-\0", 3)))) {
    if (part == numbers.size() || !absl::SimpleAtoi(text, &numbers[part++])) break;
  }
  const bool is_maria = version.find("MariaDB") != std::string_view::npos;
  const bool knows_checksums = numbers >= (is_maria ? std::array{5, 3, 0} : std::array{5, 6, 1});
  fixed_sizes_ = in.Take(in.rest().size() - (knows_checksums ? 1 + kEventChecksum : 0));
  has_checksums_ = knows_checksums && in.Little(1) == 1;
  return absl::OkStatus();
}

// The server also makes up such an event before each file, when the reader cannot know yet whether it has a checksum.
absl::Status LogDecoder::ReadRotation(std::string_view event) {
  if (EndsWithChecksum(event)) event.remove_suffix(kEventChecksum);
  LogBytes in(event.substr(kEventHeader));
  in.Take(8);
  const std::string_view next = in.rest();
  const bool continues =
      file_.empty() || (next == file_ ? !file_has_events_ : NumberOfFile(next) == NumberOfFile(file_) + 1);
  if (!continues) return DataLoss("the log jumps from the file ", file_, " to ", next);
  file_ = next;
  file_has_events_ = false;
  return absl::OkStatus();
}

size_t LogDecoder::FixedSize(uint8_t type) const {
  return type <= fixed_sizes_.size() ? static_cast<uint8_t>(fixed_sizes_[type - 1]) : 0;
}

absl::Status LogDecoder::ReadStatement(uint8_t type, LogBytes in, LogListener& listener) const {
  LogBytes fixed(in.Take(FixedSize(type)));
  fixed.Take(8);
  const uint64_t database_size = fixed.Little(1);
  fixed.Take(2);
  in.Take(fixed.Little(2));
  const std::string_view database = in.Take(database_size);
  in.Take(1);
  if (in.failed() || fixed.failed()) return DataLoss("a statement in the log is damaged");
  std::string inflated;
  if (type == kCompressedQuery) {
    TERRANE_ASSIGN_OR_RETURN(inflated, Inflated(in));
  }
  listener.OnStatement(database, type == kCompressedQuery ? std::string_view(inflated) : in.rest());
  return absl::OkStatus();
}

absl::Status LogDecoder::ReadTableMap(LogBytes in, const LogListener& listener) {
  KnownTable& known = tables_[in.Little(FixedSize(kTableMap) == 6 ? 4 : 6)] = {};
  in.Take(2);
  for (std::string* const name : {&known.table.name.database, &known.table.name.table}) {
    *name = in.Take(in.Little(1));
    in.Take(1);
  }
  if (in.failed()) return DataLoss("a table map is damaged");
  if (listener.Wants(known.table.name)) known.status = ReadLogColumns(&in, &known.table);
  return absl::OkStatus();
}

absl::Status LogDecoder::ReadRows(uint8_t type, LogBytes in, LogListener& listener) const {
  const auto known = tables_.find(in.Little(FixedSize(type) == 6 ? 4 : 6));
  in.Take(2);
  const bool is_compressed = type >= kFirstCompressedRows;
  if (is_compressed)
    type = (type - kFirstCompressedRows) % 3 + (type < kFirstCompressedRows + 3 ? kWriteRowsV1 : kWriteRows);
  if (type >= kWriteRows) in.Take(in.Little(2) - 2);
  const uint64_t columns = in.Packed();
  const std::string_view first = in.Take((columns + 7) / 8);
  const std::string_view second = type == kUpdateRowsV1 || type == kUpdateRows ? in.Take(first.size()) : first;
  // An event without a table and without rows only ends a statement.
  if (known == tables_.end())
    return in.rest().empty() ? absl::OkStatus() : DataLoss("rows in the log have no table map");
  const LogTable& table = known->second.table;
  if (!listener.Wants(table.name)) return absl::OkStatus();
  const absl::Status status = [&]() -> absl::Status {
    TERRANE_RETURN_IF_ERROR(known->second.status);
    if (type == kPartialUpdateRows)
      return DataLoss("PARTIAL_UPDATE_ROWS_EVENT (binlog_row_value_options=PARTIAL_JSON)");
    if (in.failed() || columns != table.columns.size()) return DataLoss("the rows do not fit their table map");
    if (!is_compressed) return ReadImages(table, type, first, second, in, listener);
    TERRANE_ASSIGN_OR_RETURN(const std::string rows, Inflated(in));
    return ReadImages(table, type, first, second, LogBytes(rows), listener);
  }();
  if (!status.ok()) listener.OnUnreadableRows(table.name, MessageOf(status));
  return absl::OkStatus();
}

// MySQL's binlog_transaction_compression: all events of a transaction. They are unpacked one by one.
absl::Status LogDecoder::ReadPayload(LogBytes in, LogListener& listener) {
  constexpr uint64_t kCompressionField = 2, kZstd = 0;
  bool is_packed = true;
  for (uint64_t field = in.Packed(); field != 0; field = in.Packed()) {
    LogBytes value(in.Take(in.Packed()));
    if (field == kCompressionField) is_packed = value.Packed() == kZstd;
  }
  const std::unique_ptr<ZSTD_DStream, decltype(&ZSTD_freeDStream)> stream(ZSTD_createDStream(), ZSTD_freeDStream);
  ZSTD_inBuffer packed{in.rest().data(), in.rest().size(), 0};
  std::string event;
  // Extends the event to this size, or as far as the bytes reach.
  const auto fill = [&](size_t size) {
    if (!is_packed) return void(event += in.Take(size - event.size()));
    size_t filled = event.size();
    event.resize(size);
    for (bool moves = true; moves && filled < size;) {
      ZSTD_outBuffer out{event.data(), size, filled};
      const size_t before = packed.pos;
      moves = ZSTD_isError(ZSTD_decompressStream(stream.get(), &out, &packed)) == 0 &&
              (out.pos > filled || packed.pos > before);
      filled = out.pos;
    }
    event.resize(filled);
  };
  for (fill(kEventHeader); !event.empty(); event.clear(), fill(kEventHeader)) {
    const uint64_t size = event.size() == kEventHeader ? LogBytes(std::string_view(event).substr(9)).Little(4) : 0;
    if (size >= kEventHeader && size <= kLargestEvent) fill(size);
    if (event.size() != size) return DataLoss("a compressed transaction is damaged");
    TERRANE_RETURN_IF_ERROR(ReadBody(event, listener, /*is_inner=*/true));
  }
  const bool is_complete = is_packed ? packed.pos == packed.size : in.rest().empty();
  return is_complete ? absl::OkStatus() : DataLoss("a compressed transaction is damaged");
}

}  // namespace terrane::relational
