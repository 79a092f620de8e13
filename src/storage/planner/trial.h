// Internal: a candidate plan while its cost is measured.
//
// If the caller reads only some matches, the trial runs the plan until it has them, and keeps them. If the plan must read all
// anyway, the trial only counts its index entries.
#pragma once

#include <limits>

#include "storage/planner/operators.h"

namespace terrane::search {

// A cost that would not matter beside a page does matter beside a single match.
inline int64_t ScaledToLimit(int64_t cost, const Query& query) {
  constexpr int64_t kUsualMatches = 10;
  return query.limit > 0 && query.limit < kUsualMatches ? cost * query.limit / kUsualMatches : cost;
}

class Trial {
 public:
  static constexpr int64_t kHopeless = std::numeric_limits<int64_t>::max();

  Trial(const Plans* plans, const Plan* plan, const Source* source);

  // Takes one step. REQUIRES: !has_ended().
  void Advance();
  bool has_ended() const { return has_ended_; }
  // What the plan costs at least, or probably if it has no bounds. `size` is null while it is not known.
  int64_t Cost(const CopySize* size) const;
  // Whether a page of this plan can end at any time.
  bool can_pause() const { return plan_.kind == Plan::Kind::kStream && !plan_.sorts; }
  // Whether it has the order, but has passed over far more entries than it has found matches.
  bool is_wasteful() const {
    constexpr int64_t kHarmlessEntries = 1000, kEntriesForAMatch = 20;
    return can_pause() && context_.entries > kHarmlessEntries + kEntriesForAMatch * std::ssize(kept_);
  }
  const std::optional<Place>& reached() const { return reached_; }

  // For the winner: first the matches of the trial, then the others.
  Step Next(const Row** row);

  const Plan& plan() const { return plan_; }
  const absl::Status& status() const { return probed_.status.ok() ? context_.status : probed_.status; }
  void Explain(v1::PlanStage* stage) { Root().Explain(stage); }
  void ExplainTrial(v1::PlanStage* stage);
  void AddReads(SearchWork* work) const {
    work->keys += context_.entries + probed_.entries;
    work->documents += context_.scanned + probed_.scanned + context_.fetcher.fetched();
  }

 private:
  struct Kept {
    Place place;
    std::string document;
  };

  // Most candidates never take a step, so their operators are made late.
  Operator& Root();
  bool reads_all_documents() const;
  bool sorts_all() const { return plan_.sorts && plan_.sorted_parts == 0; }
  void Keep(const Row& row);
  void Foresee(size_t most, const Operator::Foreseen& add);

  const Plan& plan_;
  int64_t wanted_ = 0;  // matches; 0: all
  Context context_;
  Context probed_;
  std::unique_ptr<Operator> root_;
  std::unique_ptr<Operator> probe_;
  std::vector<Kept> kept_;
  size_t given_ = 0;
  Row given_row_;
  int64_t kept_bytes_ = 0;
  int64_t unfetched_ = 0;  // rows whose documents are still to be read
  std::optional<Place> reached_;
  std::optional<Step> last_step_;  // set: root_ has ended
  bool has_ended_ = false;
};

}  // namespace terrane::search
