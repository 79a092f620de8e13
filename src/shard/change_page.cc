#include "shard/change_page.h"

#include <algorithm>

#include "common/hybrid_clock.h"
#include "common/status.h"
#include "common/time_text.h"
#include "shard/change_notes.h"
#include "shard/oplog_times.h"

namespace terrane::shard {
namespace v1 = terrane::v1;

namespace {

// A page also ends when so many bytes of the oplog were read.
constexpr size_t kMostScannedForChanges = size_t{16} << 20;

absl::Status CheckOplogReaches(const storage::ReadView& view, uint64_t time) {
  const Position first = view.FirstOplogPosition();
  if (first.value() <= 1) return absl::OkStatus();
  TERRANE_ASSIGN_OR_RETURN(const auto cursor, view.Oplog(first));
  TERRANE_RETURN_IF_ERROR(cursor->status());
  if (!cursor->Valid()) return absl::OutOfRangeError("its oplog is empty");
  TERRANE_ASSIGN_OR_RETURN(const uint64_t oldest, TimeOfEntry(*cursor));
  if (oldest <= time) return absl::OkStatus();
  return MakeStatus(absl::StatusCode::kOutOfRange, "its oldest change is from ", UtcText(WallOfHybrid(oldest)),
                    " (see the settings keep-changes and keep-changes-bytes)");
}

class ChangePage {
 public:
  ChangePage(const v1::ShardChangesRequest* request, v1::ShardChangesResponse* page)
      : request_(*request), page_(*page) {}

  bool full() const { return page_.next_time() != 0; }

  absl::Status Add(v1::OplogEntry* entry) {
    if (entry->origin() != 0) return absl::OkStatus();
    number_ = 0;
    TERRANE_RETURN_IF_ERROR(AddPart(entry, entry->collection_id(), entry->mutable_changes()));
    for (v1::WriteEntry& part : *entry->mutable_parts())
      TERRANE_RETURN_IF_ERROR(AddPart(entry, part.collection_id(), part.mutable_changes()));
    return absl::OkStatus();
  }

 private:
  absl::Status AddPart(v1::OplogEntry* entry, uint32_t collection,
                       google::protobuf::RepeatedPtrField<v1::Change>* changes) {
    const bool wanted = std::binary_search(request_.collections().begin(), request_.collections().end(), collection);
    const uint32_t skipped = entry->hybrid_time() == request_.from() ? request_.skip() : 0;
    for (v1::Change& change : *changes) {
      const uint32_t number = number_++;
      if (!wanted || full() || number < skipped || (change.document().empty() && !change.deleted())) continue;
      if (number >= static_cast<uint32_t>(entry->notes_size())) {
        return MakeStatus(absl::StatusCode::kOutOfRange, "an older version of Terrane has stored its changes of ",
                          UtcText(WallOfHybrid(entry->hybrid_time())));
      }
      v1::ChangeNote* const note = entry->mutable_notes(static_cast<int>(number));
      if (note->kind() == v1::ChangeNote::NOTHING) continue;
      if (bytes_ > 0 && bytes_ >= request_.most_bytes()) {
        page_.set_next_time(entry->hybrid_time());
        page_.set_next_number(number);
        continue;
      }
      v1::ShardChange* const out = page_.add_changes();
      out->set_time(entry->hybrid_time());
      out->set_number(number);
      out->set_collection_id(collection);
      TakeChange(&change, note, request_.full_document(), out);
      bytes_ += static_cast<int64_t>(out->ByteSizeLong());
    }
    return absl::OkStatus();
  }

  const v1::ShardChangesRequest& request_;
  v1::ShardChangesResponse& page_;
  uint32_t number_ = 0;  // of the next change of the entry
  int64_t bytes_ = 0;
};

}  // namespace

absl::Status ReadChangePage(const storage::ReadView& view, const v1::ShardChangesRequest& request,
                            v1::ShardChangesResponse* page) {
  TERRANE_ASSIGN_OR_RETURN(const Position start, PositionOfTime(view, request.from()));
  TERRANE_ASSIGN_OR_RETURN(const auto cursor, view.Oplog(start));
  // After the search, because the oplog may be trimmed at any moment.
  TERRANE_RETURN_IF_ERROR(CheckOplogReaches(view, request.from()));
  ChangePage changes(&request, page);
  size_t scanned = 0;
  for (v1::OplogEntry entry; cursor->Valid() && !changes.full(); cursor->Next()) {
    TERRANE_ASSIGN_OR_RETURN(const uint64_t time, TimeOfEntry(*cursor));
    if (time > request.until()) break;
    if (scanned >= kMostScannedForChanges) {
      page->set_next_time(time);
      break;
    }
    const std::string_view bytes = cursor->entry();
    scanned += bytes.size();
    if (!entry.ParseFromArray(bytes.data(), static_cast<int>(bytes.size())))
      return DataLoss("oplog entry ", cursor->position().value(), " cannot be read");
    TERRANE_RETURN_IF_ERROR(changes.Add(&entry));
  }
  return cursor->status();
}

}  // namespace terrane::shard
