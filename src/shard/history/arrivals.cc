#include "shard/history/arrivals.h"

#include <algorithm>
#include <utility>

#include "common/base/hybrid_clock.h"
#include "migration/ownership/convert.h"
#include "net/rpc/status.h"

namespace terrane::shard {
namespace v1 = terrane::v1;
namespace {

// Returns whether the ranges had a part of `cut`.
bool CutOut(const KeyRange& cut, std::vector<KeyRange>* ranges) {
  if (std::ranges::none_of(*ranges, [&](const KeyRange& range) { return range.Overlaps(cut); })) return false;
  std::vector<KeyRange> rest;
  for (const KeyRange& range : *ranges) {
    rest.push_back(range.Intersect({"", cut.min}));
    if (cut.max) rest.push_back(range.Intersect({*cut.max, std::nullopt}));
  }
  std::erase_if(rest, [](const KeyRange& range) { return range.Empty(); });
  *ranges = std::move(rest);
  return true;
}

}  // namespace

uint64_t Arrivals::Arrival::AllAfter() const {
  return time - std::min(time, HybridSpan(kInheritedWhole));
}

bool Arrivals::Arrival::Serves(uint64_t snapshot) const {
  if (snapshot < AllAfter()) return inherited.contains(snapshot);
  return !inherited.empty() && *inherited.begin() <= snapshot;
}

void Arrivals::Add(CollectionId collection, const KeyRange& range, uint64_t time, std::optional<Source> source) {
  Arrival& arrival = arrivals_[collection].emplace_back();
  arrival.range = range;
  arrival.time = time;
  arrival.source = std::move(source);
  oldest_ = std::min(oldest_, time);
}

uint64_t Arrivals::ForgetBefore(uint64_t time) {
  if (oldest_ >= time) return 0;
  uint64_t last = 0;
  oldest_ = UINT64_MAX;
  for (auto& [collection, all] : arrivals_) {
    for (; !all.empty() && all.front().time < time; all.pop_front()) last = std::max(last, all.front().time);
    if (!all.empty()) oldest_ = std::min(oldest_, all.front().time);
  }
  std::erase_if(arrivals_, [](const auto& one) { return one.second.empty(); });
  return last;
}

bool Arrivals::AnyAfter(CollectionId collection, uint64_t time) const {
  const auto found = arrivals_.find(collection);
  return found != arrivals_.end() && found->second.back().time > time;
}

// Only the last arrival of each key counts, because its source has inherited from all owners before.
Arrivals::Answer Arrivals::Ask(const Question& question, uint64_t own_horizon) {
  if (!AnyAfter(question.collection, question.time)) return {.horizon = own_horizon};
  std::deque<Arrival>& all = arrivals_.at(question.collection);
  std::vector<KeyRange> rest = {question.range};
  Answer answer;
  for (auto arrival = all.rbegin(); arrival != all.rend() && arrival->time > question.time; ++arrival) {
    if (arrival->time >= question.before || !CutOut(arrival->range, &rest)) continue;
    if (own_horizon > arrival->time) {
      answer.horizon = std::max(answer.horizon, own_horizon);
      return answer;
    }
    AskOne(&*arrival, question, &answer);
  }
  if (!rest.empty()) answer.horizon = std::max(answer.horizon, own_horizon);
  return answer;
}

void Arrivals::AskOne(Arrival* arrival, const Question& question, Answer* answer) {
  answer->horizon = std::max(answer->horizon, arrival->horizon);
  if (arrival->Serves(question.time)) return;
  if (!arrival->source || arrival->has_failed) answer->horizon = std::max(answer->horizon, arrival->time);
  if (!arrival->source) return;
  // A later owner has added the last seconds already. If each owner did, the questions would go back over all moves.
  const uint64_t asked = question.before == UINT64_MAX ? std::min(question.time, arrival->AllAfter()) : question.time;
  if (std::ranges::count(arrival->wanted, asked) == 0) arrival->wanted.push_back(asked);
  answer->is_wanted = true;
  answer->must_wait = answer->must_wait || !arrival->has_failed;
}

std::vector<Arrivals::Want> Arrivals::Wanted(uint64_t page_bytes) const {
  std::vector<Want> wanted;
  for (const auto& [collection, all] : arrivals_) {
    for (const Arrival& arrival : all) {
      if (arrival.wanted.empty() || !arrival.source) continue;
      v1::ReadHistoryRequest& request = wanted.emplace_back(Want{arrival.source->shard, {}}).request;
      request.set_collection_id(collection.value());
      request.set_copy_id(arrival.source->copy.value());
      *request.mutable_range() = ToProto(arrival.range);
      request.set_fence(arrival.source->fence.value());
      request.set_most_bytes(page_bytes);
      request.set_time(arrival.wanted.front());
      request.set_all_after(arrival.AllAfter());
      request.set_arrival(arrival.time);
      request.set_resume(arrival.resume);
    }
  }
  return wanted;
}

void Arrivals::NoteAnswer(const Want& want, const absl::StatusOr<v1::ChunkHistory>& page) {
  const v1::ReadHistoryRequest& request = want.request;
  const auto all = arrivals_.find(CollectionId(request.collection_id()));
  if (all == arrivals_.end() || rpc::ReasonOf(page.status()) == v1::ErrorDetail::CHUNK_MOVING) return;
  const auto arrival = std::ranges::find(all->second, request.arrival(), &Arrival::time);
  // The same page may have been asked for twice.
  if (arrival == all->second.end() || arrival->wanted.empty() || arrival->wanted.front() != request.time() ||
      arrival->resume != request.resume())
    return;
  arrival->has_failed = !page.ok();
  if (!page.ok()) {
    arrival->wanted.clear();
    return arrival->resume.clear();
  }
  arrival->horizon = std::max(arrival->horizon, page->horizon());
  arrival->resume = page->resume();
  if (!arrival->resume.empty()) return;
  arrival->inherited.insert(request.time());
  std::erase_if(arrival->wanted, [&](uint64_t time) { return arrival->Serves(time); });
}

}  // namespace terrane::shard
