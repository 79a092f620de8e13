#include "proxy/route/range_slots.h"

#include <algorithm>
#include <map>

#include "cluster/routing/range_proto.h"
#include "cluster/routing/resume_key.h"
#include "common/base/status.h"

namespace terrane::proxy {
namespace {

constexpr size_t kMostSlotsAhead = 4096;
constexpr size_t kMostRangesOfRequest = 1024;
constexpr int64_t kRangePageBytes = int64_t{1} << 20;
constexpr int64_t kRangeBytesAhead = int64_t{16} << 20;  // of all shards together
// To skip more, the shards take turns, and send none of these documents.
constexpr int64_t kMostSkippedHere = 1000;

struct ShardTurn {
  std::optional<size_t> batch;
  bool is_closed = false;  // it gets no further range now
  int64_t bytes = 0;
};

void AddOtherRange(CollectionId collection, const routing::ChunkRoute& route, const KeyRange& range,
                   RangeBatch* batch) {
  v1::Route& other = *batch->others.Add();
  other.set_collection_id(collection.value());
  other.set_copy_id(route.copy.value());
  other.set_token(route.token.value());
  routing::ToProto(range, other.mutable_range());
}

}  // namespace

RangeSlots::RangeSlots(std::deque<WalkPiece> pieces, Limits limits) : left_(limits) {
  for (WalkPiece& piece : pieces) slots_.push_back({std::move(piece)});
  if (left_.limit > INT64_MAX - left_.skip) left_.limit = 0;  // no collection has so many documents
  if (left_.skip == 0 && !slots_.empty()) after_last_ = slots_.front().piece;
}

void RangeSlots::FitToChunk(Slot slot, const KeyRange& chunk) {
  WalkPiece& piece = slot->piece;
  if (chunk.max && !chunk.Contains(piece.range)) {
    slots_.insert(std::next(slot),
                  RangeSlot{{{*chunk.max, std::exchange(piece.range.max, chunk.max)}, "", piece.filter}});
    return;
  }
  auto end = std::next(slot);
  size_t together = 1;
  for (; slot->is_new && piece.filter != nullptr && end != slots_.end(); ++end, ++together) {
    if (!end->is_new || end->piece.filter != piece.filter || !chunk.Contains(end->piece.range)) break;
  }
  if (together < kLeastTogether) return;
  piece.range.max = std::prev(end)->piece.range.max;
  slots_.erase(std::next(slot), end);
}

std::vector<RangeBatch> RangeSlots::Ask(const routing::ChunkMap& map, CollectionId collection) {
  std::vector<RangeBatch> batches;
  std::map<ShardName, ShardTurn> turns;
  const bool takes_turns = left_.skip > kMostSkippedHere;
  int64_t documents = 0, bytes = 0;
  size_t seen = 0;
  for (auto slot = slots_.begin(); slot != slots_.end() && seen < kMostSlotsAhead; ++slot, ++seen) {
    if (takes_turns && seen > (batches.empty() ? 0 : batches[0].slots.size())) break;
    if (slot->is_taken) {
      ShardTurn& turn = turns[slot->shard];
      turn.bytes += slot->bytes;
      turn.is_closed = turn.is_closed || slot->answer == nullptr || turn.bytes >= left_.bytes_ahead;
      documents += slot->end - slot->next;
      bytes += slot->bytes;
      if (bytes >= kRangeBytesAhead || (left_.limit > 0 && documents >= left_.skip + left_.limit)) break;
      continue;
    }
    const routing::ChunkRoute* const route = map.Find(collection, slot->piece.range.min);
    if (route == nullptr) {
      slot->is_taken = seen == 0;
      if (slot->is_taken) batches.push_back({.slots = {slot}});
      break;
    }
    FitToChunk(slot, route->range);
    slot->is_new = false;
    if (turns.size() >= (takes_turns ? 1 : left_.shards) && !turns.contains(route->shard)) continue;
    ShardTurn& turn = turns[route->shard];
    RangeBatch* batch = turn.batch ? &batches[*turn.batch] : nullptr;
    const bool joins = batch == nullptr || (slot->piece.resume.empty() && batch->slots.size() < kMostRangesOfRequest &&
                                            slot->piece.filter == batch->slots[0]->piece.filter);
    turn.is_closed = turn.is_closed || !joins || (slot->only_first && seen > 0);
    if (turn.is_closed) continue;
    if (batch == nullptr) {
      turn.batch = batches.size();
      batch = &batches.emplace_back(RangeBatch{.shard = route->shard});
    } else {
      AddOtherRange(collection, *route, slot->piece.range, batch);
    }
    batch->slots.push_back(slot);
    slot->is_taken = true;
    slot->shard = route->shard;
  }
  for (RangeBatch& batch : batches) SetLimits(std::max<size_t>(turns.size(), 1), &batch);
  return batches;
}

void RangeSlots::SetLimits(size_t shards, RangeBatch* batch) const {
  batch->is_first = IsFirst(*batch);
  const bool has_gaps = std::next(batch->slots.front(), std::ssize(batch->slots) - 1) != batch->slots.back();
  if (batch->is_first && !has_gaps) batch->skip = left_.skip;
  if (left_.limit > 0) batch->limit = left_.skip - batch->skip + left_.limit;
  batch->most_bytes = std::min(4 * kRangePageBytes, kRangeBytesAhead / static_cast<int64_t>(shards));
  if (batch->most_bytes < kRangePageBytes) batch->page_bytes = batch->most_bytes;
}

void RangeSlots::Reopen(const RangeBatch& batch) {
  for (const auto slot : batch.slots) slot->is_taken = false;
}

absl::Status RangeSlots::Answered(const RangeBatch& batch, RangeAnswer whole) {
  Reopen(batch);
  if (whole.is_damaged) return Internal("the shard's page is not a list of documents");
  const auto answer = std::make_shared<RangeAnswer>(std::move(whole));
  const auto documents = static_cast<int>(answer->documents.size());
  if (answer->ranges.empty()) {
    // An older shard names no places, so there could be no resume token if the limit is reached within its page.
    batch.slots[0]->only_first = !batch.is_first && batch.limit > 0 && !answer->documents.empty();
    if (batch.slots[0]->only_first) return absl::OkStatus();
    answer->ranges.Add()->set_documents(documents);
  }
  answer->ranges[0].set_done(answer->done);
  answer->ranges[0].set_resume(std::move(answer->resume));
  left_.skip -= std::min(left_.skip, answer->skipped);
  int next = 0;
  for (int i = 0; i < answer->ranges.size() && i < std::ssize(batch.slots); ++i) {
    const v1::RangeProgress& progress = answer->ranges[i];
    if (i > 0 && !progress.done() && progress.resume().empty()) continue;
    if (progress.documents() < 0 || progress.documents() > documents - next) break;
    auto ready = batch.slots[i];
    if (!progress.done()) {
      ready = slots_.insert(ready, *ready);
      if (!ResumeAfter(progress.resume(), &batch.slots[i]->piece))
        return Internal("the shard's resume key is outside the requested range");
    }
    ready->is_taken = true;
    ready->answer = answer;
    ready->next = next;
    next = ready->end = next + progress.documents();
    ready->bytes = std::ssize(answer->documents.Slice(ready->next, ready->end));
  }
  return next == documents ? absl::OkStatus() : Internal("the shard's documents do not fit its ranges");
}

// Takes what the limit and the size of a page allow. An older shard names no places, so its page is not cut by size.
void RangeSlots::TakeDocuments(const Room& room, RangeSlot* slot, WalkPage* page) {
  PackedStrings& all = slot->answer->documents;
  const auto skipped = static_cast<int>(std::min<int64_t>(left_.skip, slot->end - slot->next));
  left_.skip -= skipped;
  const int first = slot->next + skipped;
  const int most =
      left_.limit > 0 ? first + static_cast<int>(std::min<int64_t>(left_.limit, slot->end - first)) : slot->end;
  const auto has_room = [&](int end) {
    if (end > slot->answer->place_ends.size()) return true;
    const size_t used = page->documents.bytes() + all.Slice(first, end).size();
    page->is_full = !room.Has(page->documents.size() + static_cast<size_t>(end - first), used, all[end].size());
    return !page->is_full && used < size_t{kRangePageBytes};
  };
  for (slot->next = first; slot->next < most && has_room(slot->next);) ++slot->next;
  if (left_.limit > 0) {
    left_.limit -= slot->next - first;
    page->is_last = left_.limit == 0;
  }
  if (page->documents.empty() && first == 0 && slot->next == std::ssize(all)) {
    page->documents = std::exchange(all, {});
  } else {
    page->documents.Add(all, first, slot->next);
  }
}

int64_t RangeSlots::BytesAhead() const {
  int64_t bytes = 0;
  for (const RangeSlot& slot : slots_) {
    if (slot.next < slot.end) bytes += std::ssize(slot.answer->documents.Slice(slot.next, slot.end));
  }
  return bytes;
}

std::optional<WalkPage> RangeSlots::Take(const Room& room) {
  if (!slots_.empty() && slots_.front().answer == nullptr) return std::nullopt;
  WalkPage page;
  for (; !slots_.empty() && slots_.front().answer != nullptr; slots_.pop_front()) {
    RangeSlot& slot = slots_.front();
    if (slot.next == slot.end) continue;
    if (page.is_last || page.documents.bytes() >= size_t{kRangePageBytes}) break;
    const int first = slot.next;
    TakeDocuments(room, &slot, &page);
    if (slot.next > first) {
      const RangeAnswer& answer = *slot.answer;
      const bool has_place = slot.next <= answer.place_ends.size();
      const std::string_view places =
          std::string_view(answer.places).substr(0, has_place ? answer.place_ends[slot.next - 1] : 0);
      const size_t begin = has_place && slot.next > 1 ? answer.place_ends[slot.next - 2] : 0;
      after_last_.reset();
      if (has_place && ResumeAfter(places.substr(std::min(places.size(), begin)), &slot.piece))
        after_last_ = slot.piece;
    }
    if (slot.next < slot.end) break;
  }
  // A search that continues must not pass over what is inserted behind the last document.
  if (after_last_ && (page.is_last || page.is_full || (!page.documents.empty() && !slots_.empty()))) {
    page.rest = after_last_;
  } else if (!slots_.empty()) {
    page.rest = slots_.front().piece;
  }
  page.is_last = page.is_last || slots_.empty();
  page.skips = left_.skip > 0;
  return page;
}

}  // namespace terrane::proxy
