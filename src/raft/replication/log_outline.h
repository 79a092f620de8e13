// What a start must know about a part of the log without reading it: terms and members. The file log/index keeps that for
// each full segment (docs/internals/data-layout.md). Pure.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "raft/replication/log_format.h"

namespace terrane::replication {

// The entries after a point, reduced to marks: each list of members, and the last entry of each term, without its data.
class LogOutline {
 public:
  explicit LogOutline(LogPoint after = {}) : after_(after) {}

  LogPoint after() const { return after_; }
  LogPoint last() const { return marks_.empty() ? after_ : LogPoint{marks_.back().position, marks_.back().term}; }
  const std::vector<LogEntry>& marks() const { return marks_; }

  // The entries after last(), up to this one, have its term, and no earlier one of them lists members.
  void Add(const LogEntryView& entry);
  // Removes the entries after `point`. If that is before after(), the outline begins there from now on. Returns false,
  // and changes nothing, if the outline ends earlier or has another term there.
  bool Truncate(LogPoint point);
  // Replaces what follows later.after() by `later`. Returns false like Truncate.
  bool Continue(const LogOutline& later);

  friend bool operator==(const LogOutline&, const LogOutline&) = default;

 private:
  LogPoint after_;
  std::vector<LogEntry> marks_;
};

// A segment in use.
struct LogSegment {
  uint64_t id = 0;
  LogPoint begins_after;  // the last entry before it
  uint64_t bytes = 0;     // size of the file
  LogOutline outline;     // of the entries written into it; later segments may have replaced the last ones
  // Entries before this segment were removed after the segment was begun, so its header names an entry that no longer
  // exists. The log must not be cut so that it begins here.
  bool undercut = false;
};

inline constexpr std::string_view kLogIndexName = "index";

// The record of a full segment. The index consists of such records.
std::string EncodeIndexRecord(const LogSegment& segment);
// The segments by their ids, up to the first record that is incomplete or damaged. Sets `sound_bytes` to their size.
std::map<uint64_t, LogSegment> DecodeIndex(std::string_view bytes, size_t* sound_bytes);

}  // namespace terrane::replication
