#include "migration/move_queue.h"

#include "migration/stages.h"

namespace terrane::migration {

void MoveQueue::Note(const v1::Migration& record, bool proposing) {
  Remove(record);
  const Stage stage = StageOf(record);
  // A way back copies nothing. After the commit or an abort, the target needs nothing more from the source, and the
  // remaining steps may have to wait for a dead shard.
  if (record.reverses() != 0 || !BeforeCommit(stage)) return;
  const Line line(record.source(), record.target());
  if (stage != Stage::kPlanned || proposing) {
    if (record.fold() != 0 && stage != Stage::kCopying) return;
    if (record.batch() != 0 && stage == Stage::kCatchingUp) return;  // it may wait there for the others of its batch
    under_way_[record.id()] = {
        .line = line, .copies = stage == Stage::kCopying && !record.paused(), .folds = record.fold() != 0};
  } else if (!record.paused() && record.fold() == 0) {
    lines_[line].insert(record.id());
  }
}

void MoveQueue::Remove(const v1::Migration& record) {
  under_way_.erase(record.id());
  const auto line = lines_.find({record.source(), record.target()});
  if (line == lines_.end()) return;
  line->second.erase(record.id());
  if (line->second.empty()) lines_.erase(line);
}

std::string MoveQueue::WhyWaits(const Limits& limits, const v1::Migration& record) const {
  // The balancer begins a fold only on a quiet shard, and no other move waits for it.
  if (record.fold() != 0) return "";
  MoveCounts running;
  for (const auto& [id, move] : under_way_) {
    if (id != record.id() && !move.folds) running.Add(move.line.first, move.line.second);
  }
  MoveCounts earlier;
  for (const auto& [line, ids] : lines_) {
    if (*ids.begin() < record.id()) earlier.Add(line.first, line.second);
  }
  return WhyNotAdmitted(limits, record, running, earlier);
}

MoveCounts MoveQueue::Copying() const {
  MoveCounts copying;
  for (const auto& [id, move] : under_way_) {
    if (move.copies) copying.Add(move.line.first, move.line.second);
  }
  return copying;
}

std::set<uint64_t> MoveQueue::FirstOfEachLine() const {
  std::set<uint64_t> first;
  for (const auto& [line, ids] : lines_) first.insert(*ids.begin());
  return first;
}

uint64_t MoveQueue::NextInLine(const v1::Migration& record) const {
  const auto line = lines_.find({record.source(), record.target()});
  if (line == lines_.end()) return 0;
  const auto next = line->second.upper_bound(record.id());
  return next == line->second.end() ? 0 : *next;
}

}  // namespace terrane::migration
