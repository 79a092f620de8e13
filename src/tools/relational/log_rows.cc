#include "tools/relational/log_rows.h"

#include <algorithm>

#include "absl/strings/str_format.h"
#include "absl/time/time.h"
#include "common/base/status.h"
#include "tools/relational/values.h"

namespace terrane::relational {
namespace {

// The numbers of the protocol.
enum LogType : uint8_t {
  kLogTiny = 1,
  kLogShort = 2,
  kLogLong = 3,
  kLogFloat = 4,
  kLogDouble = 5,
  kLogNull = 6,
  kLogOldTimestamp = 7,
  kLogLongLong = 8,
  kLogInt24 = 9,
  kLogDate = 10,
  kLogOldTime = 11,
  kLogOldDateTime = 12,
  kLogYear = 13,
  kLogNewDate = 14,
  kLogVarchar = 15,
  kLogBit = 16,
  kLogTimestamp = 17,
  kLogDateTime = 18,
  kLogTime = 19,
  kLogCompressedBlob = 140,
  kLogCompressedVarchar = 141,
  kLogVector = 242,
  kLogJson = 245,
  kLogDecimal = 246,
  kLogEnum = 247,
  kLogSet = 248,
  kLogBlob = 252,
  kLogVarString = 253,
  kLogString = 254,
  kLogGeometry = 255,
};

constexpr uint64_t kMostLogColumns = 4096 + 64;  // a table may have hidden ones

// A DECIMAL keeps nine digits in four bytes.
size_t BytesOfDigits(size_t digits) {
  return digits / 9 * 4 + (digits % 9 + 1) / 2;
}

// CHAR, BINARY, ENUM and SET share a type. Two bits of the real type also hold the top of the length.
void ReadStringColumn(LogBytes* meta, LogColumn* column) {
  const uint64_t type = meta->Little(1), low = meta->Little(1);
  column->type = type | 0x30;
  if (column->type == kLogEnum || column->type == kLogSet) {
    column->size = std::min<uint64_t>(low, 8);
  } else {
    column->length_size = (type & 0x30) == 0x30 ? 1 : 2;
  }
}

bool ReadLogColumn(LogBytes* meta, LogColumn* column) {
  switch (column->type) {
    case kLogNull:
      return true;
    case kLogTiny:
    case kLogYear:
      column->size = 1;
      return true;
    case kLogShort:
      column->size = 2;
      return true;
    case kLogInt24:
    case kLogDate:
    case kLogNewDate:
    case kLogOldTime:
      column->size = 3;
      return true;
    case kLogLong:
    case kLogOldTimestamp:
      column->size = 4;
      return true;
    case kLogLongLong:
    case kLogOldDateTime:
      column->size = 8;
      return true;
    case kLogFloat:
    case kLogDouble:
      column->size = meta->Little(1);
      return true;
    case kLogTimestamp:
    case kLogDateTime:
    case kLogTime:
      column->scale = meta->Little(1);
      column->size = (column->type == kLogTime ? 3 : column->type == kLogTimestamp ? 4 : 5) + (column->scale + 1) / 2;
      return column->scale <= 6;
    case kLogBit:
      column->size = meta->Little(1) > 0 ? 1 : 0;
      column->size += meta->Little(1);
      return column->size <= 8;
    case kLogDecimal:
      column->digits = meta->Little(1);
      column->scale = meta->Little(1);
      if (column->scale > column->digits) return false;
      column->size = BytesOfDigits(column->digits - column->scale) + BytesOfDigits(column->scale);
      return column->size > 0;
    case kLogVarchar:
    case kLogVarString:
    case kLogCompressedVarchar:
      column->length_size = meta->Little(2) > 255 ? 2 : 1;
      return true;
    case kLogBlob:
    case kLogCompressedBlob:
    case kLogGeometry:
    case kLogJson:
    case kLogVector:
      column->length_size = meta->Little(1);
      return column->length_size >= 1 && column->length_size <= 4;
    case kLogString:
    case kLogEnum:
    case kLogSet:
      ReadStringColumn(meta, column);
      return true;
    default:
      return false;
  }
}

bool BitIsSet(std::string_view bits, size_t position) {
  return position / 8 < bits.size() && (bits[position / 8] >> (position % 8) & 1) != 0;
}

std::string DecimalOfLog(const LogColumn& column, std::string_view stored) {
  std::string bytes(stored);
  const bool negative = (bytes[0] & 0x80) == 0;
  bytes[0] = static_cast<char>(bytes[0] ^ 0x80);
  for (char& byte : bytes) byte = static_cast<char>(negative ? ~byte : byte);
  LogBytes in(bytes);
  std::string text;
  const auto add = [&](int digits) {
    if (digits > 0) absl::StrAppendFormat(&text, "%0*d", digits, in.Big(BytesOfDigits(digits)));
  };
  const int whole = column.digits - column.scale;
  add(whole % 9);
  for (int i = 0; i < whole / 9; ++i) add(9);
  text.erase(0, text.find_first_not_of('0'));
  if (text.empty()) text = "0";
  if (column.scale > 0) text += '.';
  for (int i = 0; i < column.scale / 9; ++i) add(9);
  add(column.scale % 9);
  return negative ? "-" + text : text;
}

// The log keeps two digits in each byte.
std::string FractionOfLog(uint64_t stored, int scale) {
  return scale == 0 ? "" : absl::StrFormat(".%0*d", (scale + 1) / 2 * 2, stored).substr(0, scale + 1);
}

std::string TimestampOfLog(uint64_t seconds) {
  if (seconds == 0) return "0000-00-00 00:00:00";
  return absl::FormatTime("%Y-%m-%d %H:%M:%S", absl::FromUnixSeconds(static_cast<int64_t>(seconds)),
                          absl::UTCTimeZone());
}

std::string TimeOfLog(const LogColumn& column, LogBytes in) {
  const int fraction_bits = (column.scale + 1) / 2 * 8;
  const auto stored = static_cast<int64_t>(in.Big(column.size) - (uint64_t{0x800000} << fraction_bits));
  const uint64_t length = stored < 0 ? -static_cast<uint64_t>(stored) : stored, time = length >> fraction_bits;
  return absl::StrFormat("%s%02d:%02d:%02d%s", stored < 0 ? "-" : "", time >> 12, time >> 6 & 63, time & 63,
                         FractionOfLog(length - (time << fraction_bits), column.scale));
}

std::string DateTimeOfLog(const LogColumn& column, LogBytes in) {
  const uint64_t time = in.Big(5) - 0x8000000000, months = time >> 22;
  return absl::StrFormat("%04d-%02d-%02d %02d:%02d:%02d%s", months / 13, months % 13, time >> 17 & 31, time >> 12 & 31,
                         time >> 6 & 63, time & 63, FractionOfLog(in.Big(column.size - 5), column.scale));
}

std::optional<std::string> TemporalOfLog(Kind kind, const LogColumn& logged, LogBytes in) {
  if (kind == Kind::kDate && (logged.type == kLogDate || logged.type == kLogNewDate)) {
    const uint64_t day = in.Little(3);
    return absl::StrFormat("%04d-%02d-%02d", day >> 9, day >> 5 & 15, day & 31);
  }
  if (kind == Kind::kDateTime && logged.type == kLogDateTime) return DateTimeOfLog(logged, in);
  if (kind == Kind::kTime && logged.type == kLogTime) return TimeOfLog(logged, in);
  if (kind != Kind::kTimestamp || logged.type != kLogTimestamp) return std::nullopt;
  const std::string seconds = TimestampOfLog(in.Big(4));
  return seconds + FractionOfLog(in.Big(logged.size - 4), logged.scale);
}

std::optional<std::string> IntegerOfLog(const Column& column, const LogColumn& logged, LogBytes in) {
  if (logged.type != kLogTiny && logged.type != kLogShort && logged.type != kLogInt24 && logged.type != kLogLong &&
      logged.type != kLogLongLong)
    return std::nullopt;
  const uint64_t number = in.Little(logged.size);
  const uint32_t unused = 64 - 8 * logged.size;
  return column.is_unsigned ? StrCat(number) : StrCat(static_cast<int64_t>(number << unused) >> unused);
}

std::optional<std::string> StringOfLog(const Column& column, const LogColumn& logged, std::string_view bytes) {
  if (logged.type != kLogString && logged.type != kLogVarchar && logged.type != kLogVarString &&
      logged.type != kLogBlob)
    return std::nullopt;
  std::string cell(bytes);
  if (column.kind == Kind::kText) return cell;
  // The log cuts trailing zero bytes.
  const size_t size = column.kind == Kind::kUuid ? 16 : column.is_padded ? column.size : cell.size();
  cell.resize(size);
  return column.kind == Kind::kUuid ? TextOfUuid(cell) : cell;
}

}  // namespace

absl::Status ReadLogColumns(LogBytes* event, LogTable* table) {
  const std::string_view types = event->Take(event->Packed());
  LogBytes meta(event->Take(event->Packed()));
  if (event->failed() || types.size() > kMostLogColumns) return DataLoss("a table map is damaged");
  for (const char type : types) {
    table->columns.push_back({static_cast<uint8_t>(type)});
    if (!ReadLogColumn(&meta, &table->columns.back()))
      return DataLoss("a table map has the unknown column type ", static_cast<uint8_t>(type) + 0);
  }
  return meta.failed() ? DataLoss("a table map is damaged") : absl::OkStatus();
}

absl::Status ReadLogImage(const LogTable& table, std::string_view present, LogBytes* event, LogImage* image) {
  image->assign(table.columns.size(), {});
  size_t count = 0;
  for (size_t i = 0; i < image->size(); ++i) {
    (*image)[i].present = BitIsSet(present, i);
    count += (*image)[i].present ? 1 : 0;
  }
  const std::string_view nulls = event->Take((count + 7) / 8);
  for (size_t i = 0, number = 0; i < image->size(); ++i) {
    LogCell& cell = (*image)[i];
    if (!cell.present) continue;
    cell.null = BitIsSet(nulls, number++);
    const LogColumn& column = table.columns[i];
    if (!cell.null) cell.bytes = event->Take(column.length_size > 0 ? event->Little(column.length_size) : column.size);
  }
  return event->failed() ? DataLoss("a row ends too early") : absl::OkStatus();
}

std::optional<std::string> CellOfLog(const Column& column, const LogColumn& logged, std::string_view bytes) {
  LogBytes in(bytes);
  switch (column.kind) {
    case Kind::kInteger:
      return IntegerOfLog(column, logged, in);
    case Kind::kYear: {
      if (logged.type != kLogYear) return std::nullopt;
      const uint64_t year = in.Little(1);
      return year == 0 ? "0000" : StrCat(1900 + year);
    }
    case Kind::kBit:
      return logged.type == kLogBit ? std::optional(StrCat(in.Big(logged.size))) : std::nullopt;
    case Kind::kDecimal:
      return logged.type == kLogDecimal ? std::optional(DecimalOfLog(logged, bytes)) : std::nullopt;
    case Kind::kEnum: {
      const uint64_t number = in.Little(std::min<size_t>(bytes.size(), 8));
      if (logged.type != kLogEnum || number > column.labels.size()) return std::nullopt;
      return number == 0 ? "" : column.labels[number - 1];
    }
    case Kind::kText:
    case Kind::kBinary:
    case Kind::kUuid:
      return StringOfLog(column, logged, bytes);
    default:
      return TemporalOfLog(column.kind, logged, in);
  }
}

}  // namespace terrane::relational
