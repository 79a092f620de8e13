#include "shard/read/change_page.h"

#include <algorithm>
#include <map>
#include <set>

#include "absl/strings/str_format.h"
#include "common/base/hybrid_clock.h"
#include "common/base/status.h"
#include "common/base/time_text.h"
#include "shard/oplog_times.h"
#include "shard/read/first_changes.h"
#include "shard/state/change_notes.h"
#include "shard/state/entry_times.h"
#include "shard/state/late_resolves.h"

namespace terrane::shard {
namespace v1 = terrane::v1;

namespace {

// A page also ends when so many bytes of the oplog were read.
constexpr size_t kMostScannedForChanges = size_t{16} << 20;

// With `each_write`, the sources of one time are in this order: transactions that tell their writes, the deletes of those
// that do not, and the rest. The first kind has the same name on all its shards.
std::string SourceOfTransaction(uint64_t name) {
  return absl::StrFormat("A%016x", name);
}
std::string SourceOnShard(std::string_view shard, bool goes_first) {
  return StrCat(goes_first ? "B" : "C", shard);
}

class ChangePage {
 public:
  ChangePage(const v1::ShardChangesRequest* request, std::string_view shard, const LookUpDocument* look_up)
      : request_(*request), shard_(shard), look_up_(*look_up), first_(*request) {}

  bool ended() const { return ended_; }
  void MoveTo(v1::ShardChangesResponse* page) { first_.MoveTo(page); }

  // Takes the entries in the order of the times at which they count, and those of one time in the order of the oplog.
  absl::Status Add(const v1::OplogEntry& entry, size_t bytes) {
    const uint64_t time = TimesOf(entry).first;
    if (time > std::max(time_, request_.from()) && scanned_ >= kMostScannedForChanges) first_.EndBefore(time);
    scanned_ += bytes;
    time_ = time;
    ended_ = !first_.Reaches(time);
    if (ended_ || entry.origin() != 0) return absl::OkStatus();
    numbers_.erase(numbers_.begin(), numbers_.lower_bound(time));
    int index = 0;
    for (const v1::Change& change : entry.changes())
      TERRANE_RETURN_IF_ERROR(AddChange({entry, nullptr, change, index++}));
    for (const v1::WriteEntry& part : entry.parts()) {
      for (const v1::Change& change : part.changes())
        TERRANE_RETURN_IF_ERROR(AddChange({entry, &part, change, index++}));
    }
    return absl::OkStatus();
  }

 private:
  struct Logged {
    uint32_t collection() const { return part != nullptr ? part->collection_id() : entry.collection_id(); }
    CopyId copy() const { return CopyId(part != nullptr ? part->copy_id() : entry.copy_id()); }
    const v1::ChangeNote& note() const { return entry.notes(index); }

    const v1::OplogEntry& entry;
    const v1::WriteEntry* part;  // null for a plain write
    const v1::Change& change;
    int index;  // in the entry
  };

  absl::Status AddChange(const Logged& logged) {
    const v1::Change& change = logged.change;
    const uint64_t time = TimesOf(logged.entry).OfChange(static_cast<size_t>(logged.index), change);
    // Commits that other shards have decided can have the time of another change.
    FirstChanges::Place place(time, "", numbers_[time]++);
    if (!std::ranges::binary_search(request_.collections(), logged.collection()) ||
        (change.document().empty() && !change.deleted()))
      return absl::OkStatus();
    const bool has_note = logged.index < logged.entry.notes_size();
    if (request_.each_write() && has_note && logged.part != nullptr && logged.part->has_author())
      return AddSteps(logged, time);
    bool goes_first = (change.deleted() || change.batch() != 0) && logged.part != nullptr;
    if (request_.each_write()) {
      std::get<1>(place) = SourceOnShard(shard_, std::exchange(goes_first, false));
      if (change.batch() != 0) place = {time, SourceOfTransaction(change.batch()), change.place()};
    }
    if (!first_.Wants(place, goes_first) || (goes_first && change.batch() == 0 && first_.LeavesOutDelete(place)))
      return absl::OkStatus();
    if (!has_note) {
      return MakeStatus(absl::StatusCode::kOutOfRange, "an older version of Terrane has stored its changes of ",
                        UtcText(WallOfHybrid(logged.entry.hybrid_time())));
    }
    const NotedWrite write = WholeWriteOf(logged.note(), change.document(), request_.each_write());
    if (write.kind == v1::ChangeNote::NOTHING) return absl::OkStatus();
    return AddWrite(logged, write, std::move(place), goes_first);
  }

  absl::Status AddSteps(const Logged& logged, uint64_t time) {
    const auto& steps = logged.note().steps();
    FirstChanges::Place place(time, SourceOfTransaction(logged.part->author().name()), 0);
    if (steps.empty()) return absl::OkStatus();
    // Each page of a large transaction comes here for all its documents.
    std::get<2>(place) = steps[0].place();
    if (!first_.IsBeforePage(place) && !first_.Wants(place, false)) return absl::OkStatus();
    absl::Status status;
    const auto add = [&](const NotedWrite& write, uint32_t at) {
      std::get<2>(place) = at;
      if (first_.Wants(place, false)) status = AddWrite(logged, write, place, false);
      return status.ok() && !first_.IsBeforePage(place);
    };
    TERRANE_RETURN_IF_ERROR(VisitSteps(logged.note(), logged.change.document(), request_.joins_key_changes(), add));
    return status;
  }

  absl::Status AddWrite(const Logged& logged, const NotedWrite& write, FirstChanges::Place place, bool goes_first) {
    v1::ShardChange out;
    out.set_time(std::get<0>(place));
    out.set_source(std::move(std::get<1>(place)));
    out.set_number(std::get<2>(place));
    out.set_goes_first(goes_first);
    out.set_batch(logged.change.batch());
    out.set_place(logged.change.place());
    out.set_collection_id(logged.collection());
    DescribeWrite(write, logged.note(), request_, &out);
    if (request_.each_write() && logged.part != nullptr) {
      out.set_lsid(logged.part->author().lsid());
      out.set_transaction_number(logged.part->author().number());
    }
    if (request_.look_up() && out.kind() == v1::ShardChange::UPDATE) {
      TERRANE_ASSIGN_OR_RETURN(std::optional<std::string> present, look_up_(logged.copy(), logged.change));
      out.set_has_moved(!present);
      out.set_document(std::move(present).value_or(""));
    }
    first_.Add(std::move(out));
    return absl::OkStatus();
  }

  const v1::ShardChangesRequest& request_;
  const std::string_view shard_;
  const LookUpDocument& look_up_;
  FirstChanges first_;
  uint64_t time_ = 0;                     // of the last entry
  std::map<uint64_t, uint32_t> numbers_;  // of the next change at each time from there on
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
      TERRANE_RETURN_IF_ERROR(page_.Add(entry, bytes->size()));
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
                            std::string_view shard, const LookUpDocument& look_up, v1::ShardChangesResponse* page) {
  TERRANE_ASSIGN_OR_RETURN(const auto cursor, OplogFromTime(view, request.from()));
  ChangePage changes(&request, shard, &look_up);
  WaitingEntries waiting(&view, &changes);
  const auto is_asked = [&request](EntryTimes times) {
    return times.last() >= request.from() && times.first <= request.until();
  };
  TERRANE_ASSIGN_OR_RETURN(const v1::LateResolves late, ParseLateResolves(view.GetState(kLateResolvesRecord)));
  std::set<uint64_t> late_positions;
  for (const v1::LateResolves::Late& one : late.entries()) {
    late_positions.insert(one.position());
    if (is_asked({one.commit_time(), one.longest_delay()})) waiting.Add(one.commit_time(), one.position());
  }
  for (v1::OplogEntry entry; cursor->Valid() && !changes.ended(); cursor->Next()) {
    TERRANE_RETURN_IF_ERROR(ParseOplogEntry(cursor->entry(), cursor->position(), &entry));
    const uint64_t time = TimesOf(entry).first;
    // The rest of the oplog counts at later times than this.
    const uint64_t passed = entry.prepared_since() != 0 ? entry.prepared_since() : entry.hybrid_time();
    if (is_asked(TimesOf(entry)) && !late_positions.contains(cursor->position().value())) {
      if (time <= passed && !waiting.HasUpTo(time)) {
        TERRANE_RETURN_IF_ERROR(changes.Add(entry, cursor->entry().size()));
      } else {
        waiting.Add(time, cursor->position().value());
      }
    }
    TERRANE_RETURN_IF_ERROR(waiting.PassOnUpTo(passed));
    if (passed >= request.until()) break;
  }
  TERRANE_RETURN_IF_ERROR(cursor->status());
  TERRANE_RETURN_IF_ERROR(waiting.PassOnUpTo(request.until()));
  changes.MoveTo(page);
  return absl::OkStatus();
}

}  // namespace terrane::shard
