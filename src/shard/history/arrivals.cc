#include "shard/history/arrivals.h"

#include <algorithm>
#include <utility>

#include "common/base/hybrid_clock.h"
#include "migration/ownership/convert.h"
#include "net/rpc/status.h"

namespace terrane::shard {
namespace v1 = terrane::v1;
namespace {

// As the all_after of a saved arrival: its rounds must begin again.
constexpr uint64_t kUnfinished = UINT64_MAX;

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

Arrivals::Want WantOf(CollectionId collection, const KeyRange& range, const Arrivals::Source& source, uint64_t arrival,
                      uint64_t page_bytes) {
  Arrivals::Want want{source.shard, {}};
  want.request.set_collection_id(collection.value());
  want.request.set_copy_id(source.copy.value());
  *want.request.mutable_range() = ToProto(range);
  want.request.set_fence(source.fence.value());
  want.request.set_most_bytes(page_bytes);
  want.request.set_arrival(arrival);
  return want;
}

bool IsImportOf(const Arrivals::Import& import, CollectionId collection, const KeyRange& range, CopyId source) {
  return import.collection == collection && import.source.copy == source && import.range == range;
}

}  // namespace

uint64_t Arrivals::Arrival::AllAfter() const {
  return time - std::min(time, HybridSpan(kInheritedWhole));
}

bool Arrivals::Arrival::Serves(uint64_t snapshot) const {
  if (snapshot < AllAfter()) return inherited.contains(snapshot);
  return !inherited.empty() && *inherited.begin() <= snapshot;
}

void Arrivals::SetImports(std::vector<Import> imports) {
  std::vector<Coming> before = std::exchange(coming_, {});
  for (Import& import : imports) {
    const auto known = std::ranges::find_if(before, [&](const Coming& one) {
      return IsImportOf(one.import, import.collection, import.range, import.source.copy);
    });
    coming_.push_back({std::move(import), known != before.end() ? known->rounds : CopyRounds()});
  }
}

std::vector<Arrivals::Import> Arrivals::Imports() const {
  std::vector<Import> imports;
  imports.reserve(coming_.size());
  for (const Coming& coming : coming_) imports.push_back(coming.import);
  return imports;
}

const CopyRounds* Arrivals::RoundsOfImport(CollectionId collection, const KeyRange& range) const {
  const auto found = std::ranges::find_if(
      coming_, [&](const Coming& one) { return one.import.collection == collection && one.import.range == range; });
  return found != coming_.end() ? &found->rounds : nullptr;
}

Arrivals::Arrival* Arrivals::Find(CollectionId collection, uint64_t time) {
  const auto all = arrivals_.find(collection);
  if (all == arrivals_.end()) return nullptr;
  const auto found = std::ranges::lower_bound(all->second, time, {}, &Arrival::time);
  return found != all->second.end() && found->time == time ? &*found : nullptr;
}

void Arrivals::Add(CollectionId collection, const KeyRange& range, uint64_t time, std::optional<Source> source) {
  std::optional<CopyRounds> rounds;
  if (source && source->answers_ahead) {
    const auto known = std::ranges::find_if(
        coming_, [&](const Coming& one) { return IsImportOf(one.import, collection, range, source->copy); });
    rounds = known != coming_.end() ? known->rounds : CopyRounds();
    rounds->NoteArrival();
    if (known != coming_.end()) coming_.erase(known);
  }
  if (const Arrival* const known = Find(collection, time); known != nullptr && known->range == range) return;
  std::deque<Arrival>& all = arrivals_[collection];
  Arrival& arrival = *all.emplace(std::ranges::upper_bound(all, time, {}, &Arrival::time));
  arrival.range = range;
  arrival.time = time;
  arrival.source = std::move(source);
  arrival.rounds = std::move(rounds);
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
  std::optional<CopyRounds>& rounds = arrival->rounds;
  const uint64_t all_after = std::min(arrival->time, rounds ? rounds->AllAfter().value_or(UINT64_MAX) : UINT64_MAX);
  if (all_after <= question.time) return;
  if (rounds &&
      (question.needs_each ? rounds->AreRunning() : rounds->AreClose() && rounds->lacks_until() <= question.time)) {
    rounds->Hurry();
    answer->is_wanted = answer->must_wait = true;
    return;
  }
  if (question.needs_each) {
    answer->horizon = std::max(answer->horizon, all_after);
    return;
  }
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
      if (!arrival.source) continue;
      if (!arrival.wanted.empty()) {
        Want& want = wanted.emplace_back(WantOf(collection, arrival.range, *arrival.source, arrival.time, page_bytes));
        want.request.set_time(arrival.wanted.front());
        want.request.set_all_after(arrival.AllAfter());
        want.request.set_resume(arrival.resume);
      }
      if (arrival.rounds && arrival.rounds->IsDue()) {
        Want& want = wanted.emplace_back(WantOf(collection, arrival.range, *arrival.source, arrival.time, page_bytes));
        arrival.rounds->Describe(&want.request);
        want.is_urgent = arrival.rounds->AreClose();
      }
    }
  }
  for (const auto& [import, rounds] : coming_) {
    if (!rounds.IsDue()) continue;
    Want& want = wanted.emplace_back(WantOf(import.collection, import.range, import.source, 0, page_bytes));
    rounds.Describe(&want.request);
    want.is_urgent = false;
  }
  return wanted;
}

CopyRounds* Arrivals::RoundsOf(const v1::ReadHistoryRequest& request) {
  const CollectionId collection(request.collection_id());
  const KeyRange range = FromProto(request.range());
  const CopyId source(request.copy_id());
  const auto import = std::ranges::find_if(
      coming_, [&](const Coming& one) { return IsImportOf(one.import, collection, range, source); });
  if (request.arrival() == 0 && import != coming_.end()) return &import->rounds;
  // The chunk may have arrived since the request.
  const auto all = arrivals_.find(collection);
  if (all == arrivals_.end()) return nullptr;
  for (auto arrival = all->second.rbegin(); arrival != all->second.rend(); ++arrival) {
    if (request.arrival() != 0 && request.arrival() != arrival->time) continue;
    if (arrival->rounds && arrival->source && arrival->source->copy == source && arrival->range == range)
      return &*arrival->rounds;
  }
  return nullptr;
}

void Arrivals::NoteAnswer(const Want& want, const absl::StatusOr<v1::ChunkHistory>& page, uint64_t bytes) {
  const v1::ReadHistoryRequest& request = want.request;
  if (request.ahead()) {
    if (CopyRounds* const rounds = RoundsOf(request)) rounds->NoteAnswer(request, page, bytes);
    return;
  }
  if (rpc::ReasonOf(page.status()) == v1::ErrorDetail::CHUNK_MOVING) return;
  Arrival* const arrival = Find(CollectionId(request.collection_id()), request.arrival());
  // The same page may have been asked for twice.
  if (arrival == nullptr || arrival->wanted.empty() || arrival->wanted.front() != request.time() ||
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

void Arrivals::Tick(std::optional<uint64_t> first_needed) {
  for (Coming& coming : coming_) coming.rounds.Tick(first_needed.has_value());
  for (auto& [collection, all] : arrivals_) {
    for (Arrival& arrival : all) {
      if (arrival.rounds) arrival.rounds->Tick(first_needed && *first_needed < arrival.time);
    }
  }
}

void Arrivals::Save(v1::SavedHistory* saved) const {
  for (const auto& [collection, all] : arrivals_) {
    for (const Arrival& arrival : all) {
      v1::SavedHistory::Arrival& record = *saved->add_arrivals();
      record.set_collection_id(collection.value());
      *record.mutable_range() = ToProto(arrival.range);
      record.set_time(arrival.time);
      if (!arrival.source) continue;
      record.set_source(arrival.source->shard);
      record.set_source_copy(arrival.source->copy.value());
      record.set_fence(arrival.source->fence.value());
      if (arrival.rounds) record.set_all_after(arrival.rounds->AllAfter().value_or(kUnfinished));
    }
  }
}

void Arrivals::Load(const v1::SavedHistory& saved, uint64_t time) {
  for (const v1::SavedHistory::Arrival& record : saved.arrivals()) {
    if (record.time() > time) continue;
    const CollectionId collection(record.collection_id());
    const KeyRange range = FromProto(record.range());
    std::optional<Source> source;
    if (!record.source().empty())
      source = Source{record.source(), CopyId(record.source_copy()), Position(record.fence()), record.has_all_after()};
    Add(collection, range, record.time(), std::move(source));
    Arrival& arrival = *Find(collection, record.time());
    if (record.has_all_after() && record.all_after() != kUnfinished && arrival.range == range)
      arrival.rounds.emplace(record.all_after());
  }
}

}  // namespace terrane::shard
