#include "shard/read/change_page.h"

#include <algorithm>
#include <set>

#include "common/hybrid_clock.h"
#include "common/status.h"
#include "common/time_text.h"
#include "shard/oplog_times.h"
#include "shard/state/change_notes.h"
#include "shard/state/late_resolves.h"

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

uint64_t TimeOfChanges(const v1::OplogEntry& entry) {
  return entry.commit_time() != 0 ? entry.commit_time() : entry.hybrid_time();
}

absl::Status ParseOplogEntry(std::string_view bytes, Position position, v1::OplogEntry* entry) {
  if (entry->ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) return absl::OkStatus();
  return DataLoss("oplog entry ", position.value(), " cannot be read");
}

class ChangePage {
 public:
  ChangePage(const v1::ShardChangesRequest* request, v1::ShardChangesResponse* page)
      : request_(*request), page_(*page) {}

  bool ended() const { return ended_; }

  // Takes the entries in the order of the times at which they count, and those of one time in the order of the oplog.
  absl::Status Add(v1::OplogEntry* entry, size_t bytes) {
    const uint64_t time = TimeOfChanges(*entry);
    if (!full() && time != time_ && scanned_ >= kMostScannedForChanges) page_.set_next_time(time);
    scanned_ += bytes;
    ended_ = full() && time != page_.next_time();
    if (ended_ || entry->origin() != 0) return absl::OkStatus();
    // Commits that other shards have decided can have the time of another entry.
    if (std::exchange(time_, time) != time) number_ = 0;
    first_number_ = number_;
    TERRANE_RETURN_IF_ERROR(AddPart(entry, entry->collection_id(), entry->mutable_changes()));
    for (v1::WriteEntry& part : *entry->mutable_parts())
      TERRANE_RETURN_IF_ERROR(AddPart(entry, part.collection_id(), part.mutable_changes()));
    return absl::OkStatus();
  }

 private:
  bool full() const { return page_.next_time() != 0; }

  absl::Status AddPart(v1::OplogEntry* entry, uint32_t collection,
                       google::protobuf::RepeatedPtrField<v1::Change>* changes) {
    const bool wanted = std::binary_search(request_.collections().begin(), request_.collections().end(), collection);
    const uint32_t skipped = time_ == request_.from() ? request_.skip() : 0;
    for (v1::Change& change : *changes) {
      const uint32_t number = number_++;
      const bool goes_first = (change.deleted() || change.batch() != 0) && !entry->parts().empty();
      if (!wanted || (full() && !goes_first) || number < skipped || (change.document().empty() && !change.deleted()))
        continue;
      if (number - first_number_ >= static_cast<uint32_t>(entry->notes_size())) {
        return MakeStatus(absl::StatusCode::kOutOfRange, "an older version of Terrane has stored its changes of ",
                          UtcText(WallOfHybrid(entry->hybrid_time())));
      }
      v1::ChangeNote* const note = entry->mutable_notes(static_cast<int>(number - first_number_));
      if (note->kind() == v1::ChangeNote::NOTHING) continue;
      if (!full() && bytes_ > 0 && bytes_ >= request_.most_bytes()) {
        page_.set_next_time(time_);
        page_.set_next_number(number);
        if (!goes_first) continue;
      }
      v1::ShardChange* const out = page_.add_changes();
      out->set_time(time_);
      out->set_number(number);
      out->set_goes_first(goes_first);
      out->set_batch(change.batch());
      out->set_place(change.place());
      out->set_collection_id(collection);
      TakeChange(&change, note, request_.full_document(), out);
      if (request_.pre_images()) out->set_before(std::move(*note->mutable_before()));
      bytes_ += static_cast<int64_t>(out->ByteSizeLong());
    }
    return absl::OkStatus();
  }

  const v1::ShardChangesRequest& request_;
  v1::ShardChangesResponse& page_;
  uint64_t time_ = 0;          // of the last entry
  uint32_t first_number_ = 0;  // of its first change, among the changes at that time
  uint32_t number_ = 0;        // of the next change
  int64_t bytes_ = 0;
  size_t scanned_ = 0;
  bool ended_ = false;
};

// The entries that must wait, because later ones may count at earlier times. It keeps only their places.
class WaitingEntries {
 public:
  WaitingEntries(const storage::ReadView* view, ChangePage* page) : view_(*view), page_(*page) {}

  void Add(uint64_t time, uint64_t position) { entries_.emplace(time, position); }
  bool HasUpTo(uint64_t time) const { return !entries_.empty() && entries_.begin()->first <= time; }

  absl::Status PassOnUpTo(uint64_t time) {
    for (v1::OplogEntry entry; HasUpTo(time) && !page_.ended(); entries_.erase(entries_.begin())) {
      const Position position(entries_.begin()->second);
      TERRANE_ASSIGN_OR_RETURN(const auto bytes, view_.GetOplog(position));
      if (!bytes) return absl::OutOfRangeError("its oplog was trimmed meanwhile");
      TERRANE_RETURN_IF_ERROR(ParseOplogEntry(*bytes, position, &entry));
      TERRANE_RETURN_IF_ERROR(page_.Add(&entry, bytes->size()));
    }
    return absl::OkStatus();
  }

 private:
  const storage::ReadView& view_;
  ChangePage& page_;
  std::set<std::pair<uint64_t, uint64_t>> entries_;  // times and positions
};

}  // namespace

absl::Status ReadChangePage(const storage::ReadView& view, const v1::ShardChangesRequest& request,
                            v1::ShardChangesResponse* page) {
  TERRANE_ASSIGN_OR_RETURN(const Position start, PositionOfTime(view, request.from()));
  TERRANE_ASSIGN_OR_RETURN(const auto cursor, view.Oplog(start));
  // After the search, because the oplog may be trimmed at any moment.
  TERRANE_RETURN_IF_ERROR(CheckOplogReaches(view, request.from()));
  ChangePage changes(&request, page);
  WaitingEntries waiting(&view, &changes);
  const auto is_asked = [&request](uint64_t time) { return time >= request.from() && time <= request.until(); };
  TERRANE_ASSIGN_OR_RETURN(const v1::LateResolves late, ParseLateResolves(view.GetState(kLateResolvesRecord)));
  std::set<uint64_t> late_positions;
  for (const v1::LateResolves::Late& one : late.entries()) {
    late_positions.insert(one.position());
    if (is_asked(one.commit_time())) waiting.Add(one.commit_time(), one.position());
  }
  for (v1::OplogEntry entry; cursor->Valid() && !changes.ended(); cursor->Next()) {
    TERRANE_RETURN_IF_ERROR(ParseOplogEntry(cursor->entry(), cursor->position(), &entry));
    const uint64_t time = TimeOfChanges(entry);
    // The rest of the oplog counts at later times than this.
    const uint64_t passed = entry.prepared_since() != 0 ? entry.prepared_since() : entry.hybrid_time();
    if (is_asked(time) && !late_positions.contains(cursor->position().value())) {
      if (time <= passed && !waiting.HasUpTo(time)) {
        TERRANE_RETURN_IF_ERROR(changes.Add(&entry, cursor->entry().size()));
      } else {
        waiting.Add(time, cursor->position().value());
      }
    }
    TERRANE_RETURN_IF_ERROR(waiting.PassOnUpTo(passed));
    if (passed >= request.until()) break;
  }
  TERRANE_RETURN_IF_ERROR(cursor->status());
  return waiting.PassOnUpTo(request.until());
}

}  // namespace terrane::shard
