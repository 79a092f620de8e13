// Counts a command for serverStatus, top and $collStats.
#pragma once

#include "proxy/mongo/command.h"

namespace terrane::mongo {

struct Right;
struct Writes;
class WriteTally;

// When the command is admitted.
void CountBegin(Command& command, const Right& right);
// Just before its call ends, also if it was not admitted.
void CountEnd(Command& command, const absl::Status& status);

// Lives while the statements for command.collection run. Counts them, and then the documents that they have changed.
class CountedWrites {
 public:
  CountedWrites(const Command& command, const Writes& writes, const WriteTally& tally);
  ~CountedWrites();
  CountedWrites(const CountedWrites&) = delete;
  CountedWrites& operator=(const CountedWrites&) = delete;

 private:
  const Command& command_;
  const WriteTally& tally_;
  Kind kind_ = Kind::kInsert;           // of the last statement
  std::optional<MonotonicTime> began_;  // set: they are a part of a bulkWrite
};

// That of command.collection. 0: this proxy knows no such collection.
uint32_t IdForUsage(const Command& command);

}  // namespace terrane::mongo
