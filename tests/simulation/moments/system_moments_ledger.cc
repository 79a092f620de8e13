#include "simulation/moments/system_moments_ledger.h"

#include <algorithm>
#include <bit>

#include "simulation/system_documents.h"

namespace terrane::simulation {
namespace {

// A second on the fastest clock.
constexpr Time kLongestMoment = 950ms;

template <typename Moment>
void Join(const Moment& other, Moment* moment) {
  for (size_t i = 0; i < moment->size(); ++i) (*moment)[i] = std::max((*moment)[i], other[i]);
}

std::string TextOfBatch(size_t number, const MomentsLedger::Batch& batch) {
  std::string text = StrCat("batch ", number, " (", batch.kind, " of ", batch.query.ToString(), ", from ",
                            batch.asked / 1ms, " to ", batch.answered / 1ms, " ms");
  if (batch.previous) text += StrCat(", after batch ", *batch.previous);
  text += batch.count ? StrCat(": ", *batch.count) : ":";
  for (const DocumentVersion& version : batch.shown)
    text += StrCat(" ", IdOfMomentDocument(version.document), version.write);
  return text + ")";
}

}  // namespace

MomentsLedger::MomentsLedger(World* world, Time clock_offset) : world_(*world), clock_offset_(clock_offset) {
  for (size_t document = 0; document < kMomentDocuments; ++document)
    versions_[document].push_back({.document = document});
}

int64_t MomentsLedger::BeginWrite(const std::vector<std::string>& witnesses) {
  Write& write = writes_.emplace_back();
  write.began = world_.now();
  for (const std::string& witness : witnesses) write.seen[witness] = witnessed_[witness].writes.size();
  const int64_t number = std::ssize(writes_) - 1;
  if (world_.tracing()) world_.Trace(StrCat("moments: ", witnesses.front(), " begins write ", number));
  return number;
}

int64_t MomentsLedger::ReserveDeletion(int64_t write, size_t document) {
  const DocumentVersion& last = versions_[document].back();
  return last.exists && deletions_.try_emplace({document, last.write}, write).second ? last.write : 0;
}

void MomentsLedger::Acknowledged(int64_t write, const std::vector<std::string>& witnesses) {
  if (world_.tracing()) world_.Trace(StrCat("moments: ", witnesses.back(), " acknowledges write ", write));
  const auto add = [&](Acknowledgements& acknowledgements) {
    acknowledgements.writes.push_back(write);
    acknowledgements.times.push_back(world_.now());
  };
  add(all_);
  for (const std::string& witness : witnesses) add(witnessed_[witness]);
}

size_t MomentsLedger::Answered(Batch batch) {
  batch.answered = world_.now();
  if (world_.tracing()) world_.Trace("moments: " + TextOfBatch(batches_.size(), batch));
  int64_t last = batch.after;
  uint32_t met = 0;
  for (const DocumentVersion& version : batch.shown) {
    const int64_t place = batch.query.PlaceOf(version);
    const bool is_in_order = batch.query.order == MomentQuery::Order::kNone || std::exchange(last, place) < place;
    if (!batch.query.Matches(version) || !is_in_order || (met >> version.document & 1) != 0)
      world_.Fail(TextOfBatch(batches_.size(), batch) + " has a document twice, out of order, or that does not match");
    met |= 1U << version.document;
  }
  batches_.push_back(std::move(batch));
  return batches_.size() - 1;
}

void MomentsLedger::Applied(const std::string& shard, const v1::ShardEntry& entry) {
  if (entry.has_prepare()) {
    const v1::PrepareEntry& prepare = entry.prepare();
    prepared_[{shard, prepare.attempt().SerializeAsString()}][prepare.piece()] = prepare.parts();
  } else if (entry.has_resolve()) {
    // The other pieces follow before any other write of their documents.
    const uint64_t time = entry.resolve().commit_time();
    for (const auto& [piece, parts] :
         std::exchange(prepared_[{shard, entry.resolve().attempt().SerializeAsString()}], {})) {
      for (int i = 0; time != 0 && i < parts.size(); ++i) Land(parts[i], time);
    }
  } else {
    if (entry.has_write()) Land(entry.write(), entry.hybrid_time());
    for (const v1::WriteEntry& part : entry.transaction().parts()) Land(part, entry.hybrid_time());
  }
}

void MomentsLedger::Land(const v1::WriteEntry& part, uint64_t time) {
  for (const v1::Change& change : part.changes()) {
    if (change.document().empty() && !change.deleted()) continue;
    DocumentVersion version{.document = static_cast<size_t>(NameOf(change.shard_key()).front() - 'a')};
    std::vector<DocumentVersion>& versions = versions_[version.document];
    if (change.deleted()) {
      version.write = deletions_[{version.document, versions.back().write}];
    } else {
      version = DocumentVersion::Parse(change.document());
    }
    const std::string id = IdOfMomentDocument(version.document);
    if (version.write == 0) return world_.Fail(StrCat("nobody has asked to delete ", id, versions.back().write));
    if (std::exchange(WriteAt(version.write).own[version.document], versions.size()) != 0)
      return world_.Fail(StrCat("write ", version.write, " changes ", id, " twice"));
    versions.push_back(version);
    if (!world_.tracing()) continue;
    world_.Trace(StrCat("moments: ", id, version.write, " lands at the time ", (time >> 16) % 1'000'000, ".",
                        time & 0xffff, version.exists ? StrCat(", rank ", version.rank) : ", deleted",
                        version.is_marked ? ", marked" : ""));
  }
}

const MomentsLedger::Moment& MomentsLedger::Acknowledgements::Before(Time time) const {
  return of_first[static_cast<size_t>(std::ranges::lower_bound(times, time) - times.begin())];
}

void MomentsLedger::SumUp(Acknowledgements* acknowledgements) const {
  Moment sum{};
  acknowledgements->of_first = {sum};
  for (const int64_t write : acknowledgements->writes) {
    Join(WriteAt(write).own, &sum);
    acknowledgements->of_first.push_back(sum);
  }
}

MomentsLedger::Moment MomentsLedger::NeedsOf(const Write& write, Rule rule) const {
  Moment needs{};
  if (rule >= kWholeCommits) needs = write.own;
  if (rule >= kSeenByWriter) {
    for (const auto& [witness, count] : write.seen) Join(witnessed_.at(witness).of_first[count], &needs);
  }
  if (rule >= kLongBefore) Join(all_.Before(write.began - clock_offset_), &needs);
  return needs;
}

template <typename Fits>
MomentsLedger::Fit MomentsLedger::Advance(Moment moment, const Batch& batch, Rule rule, Fits fits) const {
  for (Moment before{SIZE_MAX}; std::exchange(before, moment) != moment;) {
    for (size_t document = 0; document < kMomentDocuments; ++document) {
      const std::vector<DocumentVersion>& versions = versions_[document];
      for (size_t index = moment[document];; ++index) {
        if (index == versions.size() || WriteAt(versions[index].write).began > batch.answered)
          return {moment, document};
        if (!fits(versions[index])) continue;
        moment[document] = index;
        break;
      }
      Join(needs_[rule][document][moment[document]], &moment);
    }
  }
  return {moment, std::nullopt};
}

MomentsLedger::Fit MomentsLedger::FitCount(const Moment& least, const Batch& batch, Rule rule) const {
  Fit fit{least, 0};
  for (uint32_t counted = 0; counted < 1U << kMomentDocuments && fit.misfit; ++counted) {
    if (std::popcount(counted) != *batch.count) continue;
    fit = Advance(least, batch, rule, [&](const DocumentVersion& version) {
      return batch.query.Matches(version) == ((counted >> version.document & 1) != 0);
    });
  }
  return fit;
}

bool MomentsLedger::WasShownBefore(const Batch& batch, size_t document) const {
  for (std::optional<size_t> earlier = batch.previous; earlier; earlier = batches_[*earlier].previous) {
    if (std::ranges::count(batches_[*earlier].shown, document, &DocumentVersion::document) > 0) return true;
  }
  return false;
}

MomentsLedger::Fit MomentsLedger::FitDocuments(const Moment& least, const Batch& batch, Rule rule) const {
  return Advance(least, batch, rule, [&](const DocumentVersion& version) {
    const auto shown = std::ranges::find(batch.shown, version.document, &DocumentVersion::document);
    if (shown != batch.shown.end()) return version.exists && version.write == shown->write;
    const int64_t place = batch.query.PlaceOf(version);
    // A search need not show a document again whose rank has changed.
    return !batch.query.Matches(version) || place <= batch.after || place > batch.up_to ||
           WasShownBefore(batch, version.document);
  });
}

void MomentsLedger::Judge(size_t number) {
  constexpr const char* kBroken[kRules] = {
      "misses a write that was acknowledged before it was asked for", "has a part of a commit",
      "has a write without one that its client or proxy had seen acknowledged",
      "has a write without one that was acknowledged more than the clocks' offset before it",
      "is of an earlier moment than the batch before it"};
  const Batch& batch = batches_[number];
  const auto fit_by = [&](Rule rule) {
    Moment least = all_.Before(batch.asked);
    if (rule >= kAfterPrevious && batch.previous) Join(moments_[*batch.previous], &least);
    return batch.count ? FitCount(least, batch, rule) : FitDocuments(least, batch, rule);
  };
  const bool is_short = batch.answered - batch.asked < kLongestMoment;
  world_.Probe(is_short ? "batch shows one moment" : "batch took over a second");
  Fit fit = fit_by(is_short ? kAfterPrevious : kAcknowledged);
  moments_.push_back(fit.moment);
  if (!fit.misfit) return;
  size_t rule = kAcknowledged;
  while (!(fit = fit_by(static_cast<Rule>(rule))).misfit) ++rule;
  const DocumentVersion& needed = versions_[*fit.misfit][fit.moment[*fit.misfit]];
  const std::string lack = StrCat(": it needs ", IdOfMomentDocument(needed.document), needed.write, " or later");
  world_.Fail(StrCat(TextOfBatch(number, batch), " ", kBroken[rule], batch.count ? "" : lack));
}

void MomentsLedger::CheckAtEnd() {
  SumUp(&all_);
  for (auto& [witness, acknowledgements] : witnessed_) SumUp(&acknowledgements);
  for (size_t rule = 0; rule < kRules; ++rule) {
    for (size_t document = 0; document < kMomentDocuments; ++document) {
      Moment sum{};  // a version includes those before it
      for (const DocumentVersion& version : versions_[document]) {
        Join(NeedsOf(WriteAt(version.write), static_cast<Rule>(rule)), &sum);
        needs_[rule][document].push_back(sum);
      }
    }
  }
  for (size_t number = 0; number < batches_.size() && !world_.failed(); ++number) Judge(number);
  world_.Probe("moments checked at the end");
}

}  // namespace terrane::simulation
