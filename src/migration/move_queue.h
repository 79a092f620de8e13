// The moves that are under way, and those that wait for their turn. No cost grows with the number of the latter. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "migration/limits.h"

namespace terrane::migration {

class MoveQueue {
 public:
  // Takes over the state of a move. `proposing`: a command for it was sent, which may take it out of `planned`.
  void Note(const v1::Migration& record, bool proposing);
  void Remove(const v1::Migration& record);

  // Like WhyNotAdmitted.
  std::string WhyWaits(const Limits& limits, const v1::Migration& record) const;
  MoveCounts Copying() const;

  // Waiting moves with the same source and target form a line. None of them has its turn before those ahead of it.
  std::set<uint64_t> FirstOfEachLine() const;
  // The move that follows this one in its line; 0: none.
  uint64_t NextInLine(const v1::Migration& record) const;

 private:
  using Line = std::pair<std::string, std::string>;
  struct UnderWay {
    Line line;
    bool copies = false;
    bool folds = false;
  };

  std::map<uint64_t, UnderWay> under_way_;
  std::map<Line, std::set<uint64_t>> lines_;  // none is empty
};

}  // namespace terrane::migration
