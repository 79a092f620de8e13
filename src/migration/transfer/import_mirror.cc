#include "migration/transfer/import_mirror.h"

#include "common/base/status.h"
#include "common/runtime/logging.h"
#include "migration/ownership/convert.h"

namespace terrane::shard {
namespace v1 = terrane::v1;

absl::Status MirrorReads(const ImportHost& host, ImportSource* source, ImportTail* tail, const OwnedChunk& chunk,
                         const MoveRef& move, v1::MirrorFigures* figures) {
  v1::MirrorRequest request;
  *request.mutable_move() = ToProto(move);
  request.set_copy_id(chunk.import->source_copy.value());
  *request.mutable_range() = ToProto(chunk.range);
  // A range that was copied again may be ahead of the oplog.
  request.set_min_position(std::max(tail->read_to(), chunk.import->highest_segment_position).value());
  TERRANE_ASSIGN_OR_RETURN(const v1::MirrorResponse theirs, source->Mirror(request));
  if (theirs.reads().empty()) return absl::OkStatus();
  TERRANE_RETURN_IF_ERROR(tail->To(Position(theirs.position())));
  TERRANE_ASSIGN_OR_RETURN(const auto view, host.store->View(chunk.copy));
  const auto compare = [&](const v1::MirroredRead& read, uint32_t answer, int64_t us) {
    figures->set_reads(figures->reads() + 1);
    figures->set_source_us(figures->source_us() + read.us());
    figures->set_target_us(figures->target_us() + us);
    if (answer == read.answer()) return;
    figures->set_differences(figures->differences() + 1);
    LogError("import", "a mirrored read has another answer than on the source",
             {{"migration", move.id}, {"position", theirs.position()}, {"kind", read.has_get() ? "by key" : "search"}});
  };
  ReplayAll(host.replay, view, chunk.copy, compare, {theirs.reads().begin(), theirs.reads().end()});
  return absl::OkStatus();
}

}  // namespace terrane::shard
