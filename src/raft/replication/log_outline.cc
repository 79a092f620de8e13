#include "raft/replication/log_outline.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "common/base/crc32c.h"

namespace terrane::replication {
namespace {

void AppendWord(uint64_t value, std::string* out) {
  out->append(reinterpret_cast<const char*>(&value), sizeof(value));
}

// Takes fields from the front of some bytes. Past their end it returns zeros, and ok() becomes false.
class WordReader {
 public:
  explicit WordReader(std::string_view bytes) : bytes_(bytes) {}

  std::string_view Bytes(uint64_t size) {
    ok_ = ok_ && size <= bytes_.size();
    if (!ok_) return {};
    const std::string_view taken = bytes_.substr(0, size);
    bytes_.remove_prefix(size);
    return taken;
  }
  uint64_t Word() {
    uint64_t value = 0;
    if (const std::string_view bytes = Bytes(sizeof(value)); ok_) std::memcpy(&value, bytes.data(), sizeof(value));
    return value;
  }
  LogPoint Point() { return {Position(Word()), Term(Word())}; }
  bool ok() const { return ok_; }
  size_t left() const { return bytes_.size(); }

 private:
  std::string_view bytes_;
  bool ok_ = true;
};

}  // namespace

void LogOutline::Add(const LogEntryView& entry) {
  if (!marks_.empty() && marks_.back().kind != kMembersKind && marks_.back().term == entry.term) marks_.pop_back();
  const bool members = entry.kind == kMembersKind;
  marks_.push_back({entry.position, entry.term, members ? kMembersKind : uint8_t{0},
                    members ? std::string(entry.data) : std::string()});
}

bool LogOutline::Truncate(LogPoint point) {
  if (point.position <= after_.position) {
    if (point.position == after_.position && point != after_) return false;
    *this = LogOutline(point);
    return true;
  }
  auto mark = std::ranges::partition_point(marks_, [&](const LogEntry& m) { return m.position < point.position; });
  if (mark == marks_.end() || mark->term != point.term) return false;
  const bool exact = mark->position == point.position;
  marks_.erase(exact ? mark + 1 : mark, marks_.end());
  if (!exact) Add({point.position, point.term});
  return true;
}

bool LogOutline::Continue(const LogOutline& later) {
  if (!Truncate(later.after_)) return false;
  for (const LogEntry& mark : later.marks_) Add({mark.position, mark.term, mark.kind, mark.data});
  return true;
}

std::string EncodeIndexRecord(const LogSegment& segment) {
  std::string body;
  const auto point = [&](Position position, Term term) {
    AppendWord(position.value(), &body);
    AppendWord(term.value(), &body);
  };
  AppendWord(segment.id, &body);
  AppendWord(segment.bytes, &body);
  point(segment.begins_after.position, segment.begins_after.term);
  point(segment.outline.after().position, segment.outline.after().term);
  for (const LogEntry& mark : segment.outline.marks()) {
    point(mark.position, mark.term);
    AppendWord(mark.kind, &body);
    AppendWord(mark.data.size(), &body);
    body += mark.data;
  }
  std::string record;
  AppendWord(body.size(), &record);
  AppendWord(Crc32c(body), &record);
  return record + body;
}

std::map<uint64_t, LogSegment> DecodeIndex(std::string_view bytes, size_t* sound_bytes) {
  std::map<uint64_t, LogSegment> segments;
  WordReader records(bytes);
  while (true) {
    *sound_bytes = bytes.size() - records.left();
    const uint64_t size = records.Word();
    const uint64_t crc = records.Word();
    const std::string_view body = records.Bytes(size);
    if (!records.ok() || body.empty() || Crc32c(body) != crc) return segments;
    WordReader fields(body);
    LogSegment segment;
    segment.id = fields.Word();
    segment.bytes = fields.Word();
    segment.begins_after = fields.Point();
    segment.outline = LogOutline(fields.Point());
    while (fields.ok() && fields.left() > 0) {
      const LogPoint point = fields.Point();
      const auto kind = static_cast<uint8_t>(fields.Word());
      segment.outline.Add({point.position, point.term, kind, fields.Bytes(fields.Word())});
    }
    if (!fields.ok()) return segments;
    const uint64_t id = segment.id;
    segments[id] = std::move(segment);
  }
}

}  // namespace terrane::replication
