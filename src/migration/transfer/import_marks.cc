#include "migration/transfer/import_marks.h"

#include <algorithm>
#include <utility>

#include "common/base/status.h"
#include "migration/ownership/convert.h"
#include "migration/ownership/session_marks.h"

namespace terrane::shard {
namespace v1 = terrane::v1;
namespace {

absl::StatusOr<v1::ExpireRetries> MissingMarks(const storage::ReadView& view, const v1::MarksPage& page) {
  v1::ExpireRetries missing;
  for (const v1::SessionMark& theirs : page.marks()) {
    TERRANE_ASSIGN_OR_RETURN(const v1::SessionMark ours, MarkOf(view, theirs.session()));
    if (!Covers(ours, theirs)) *missing.add_marks() = theirs;
  }
  return missing;
}

}  // namespace

absl::Status ImportMarks(const ImportHost& host, ImportSource* source, const OwnedChunk& chunk, const MoveRef& move) {
  v1::ReadMarksRequest request;
  *request.mutable_move() = ToProto(move);
  request.set_copy_id(chunk.import->source_copy.value());
  *request.mutable_range() = ToProto(chunk.range);
  request.set_min_position(std::max(chunk.import->highest_segment_position, chunk.import->cursor).value());
  do {
    const absl::StatusOr<v1::MarksPage> page = source->ReadMarks(request);
    if (absl::IsUnimplemented(page.status())) return absl::OkStatus();  // an older version makes no marks
    TERRANE_RETURN_IF_ERROR(page.status());
    request.set_from(page->next());
    v1::ShardEntry entry;
    TERRANE_ASSIGN_OR_RETURN(*entry.mutable_expire_retries(), MissingMarks(*host.store->View(), *page));
    if (entry.expire_retries().marks().empty()) continue;
    TERRANE_RETURN_IF_ERROR(ProposeImportEntry(host, std::move(entry), move).status());
    TERRANE_ASSIGN_OR_RETURN(const v1::ExpireRetries lost, MissingMarks(*host.store->View(), *page));
    // An expired one may have been removed at once.
    if (!lost.marks().empty()) return Aborted(lost.marks_size(), " marks of sessions are missing on the target");
  } while (!request.from().empty());
  return absl::OkStatus();
}

}  // namespace terrane::shard
