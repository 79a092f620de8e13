// Runs the plans of a query over one copy. It has no clock and no thread: the caller takes small steps, and decides when to
// stop. Any plan on any shard can continue after the place of a row.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "common/base/search_work.h"
#include "storage/planner/plan.h"
#include "storage/read_view.h"
#include "terrane/v1/common.pb.h"

namespace terrane::search {

struct PlaceView {
  std::string_view fields;  // the document's key in TotalOrder::fields
  std::string_view shard_key;
  std::string_view id;
};
// Returns < 0, 0 or > 0.
int Compare(const PlaceView& a, const PlaceView& b, bool descending_keys);

struct Place {
  std::string fields;
  std::string shard_key;
  std::string id;

  PlaceView view() const { return {fields, shard_key, id}; }
  void Assign(const PlaceView& place) {
    fields = place.fields;
    shard_key = place.shard_key;
    id = place.id;
  }
};

class Fetcher;

struct Row {
  PlaceView place;
  std::string_view document;  // empty: it was not needed so far
  Fetcher* fetcher = nullptr;
  int64_t count = 1;      // of the matches that the row stands for
  bool resumable = true;  // false: the caller must read to the end
};
// Valid as long as the row. Empty: a damaged index has an entry without a document.
absl::StatusOr<std::string_view> DocumentOf(const Row& row);

enum class Step {
  kRow,
  kPassed,  // nothing else matches up to the place of the row
  kBusy,    // there is no row
  kEnd,
  kStuck,  // there is too much to sort, or to read in any order. More matches may follow the last row
  kFailed,
};

// Do not call Next after one of the last three steps.
class Operator {
 public:
  Operator() = default;
  Operator(const Operator&) = delete;
  Operator& operator=(const Operator&) = delete;
  virtual ~Operator() = default;

  virtual Step Next() = 0;
  // Valid until the next step.
  const Row& row() const { return *shown_; }
  virtual void Explain(v1::PlanStage* stage) const = 0;
  // Names up to about `most` of the next rows whose documents will be fetched. Only a hint; it changes no result.
  using Foreseen = std::function<void(const PlaceView&)>;
  virtual void Foresee(size_t /*most*/, const Foreseen& /*add*/) {}

 protected:
  Row row_;
  const Row* shown_ = &row_;  // or a row of the input that is passed on unchanged
};

struct CopySize {
  int64_t documents = 0;
  int64_t bytes = 0;
};

struct Source {
  std::shared_ptr<const storage::ReadView> view;
  CopyId copy;
  std::vector<KeyRange> ranges;  // in order and disjoint; the copy may have more
  std::optional<Place> after;
  std::function<absl::StatusOr<CopySize>()> size;  // of the ranges, roughly. Only asked for a choice that needs it
};

// Tries the candidates side by side, and continues with the cheapest. Its rows are the matches.
class Search : public Operator {
 public:
  // `only`: runs this one of the candidates.
  static std::unique_ptr<Search> Open(std::shared_ptr<const Plans> plans, Source source,
                                      std::optional<size_t> only = std::nullopt);

  virtual absl::Status status() const = 0;
  // Ends the trials now.
  virtual void Hurry() = 0;
  // Null until the choice is made.
  virtual const Plan* chosen() const = 0;
  virtual void ExplainRejected(v1::ShardPlans* plans) const = 0;
  // What all trials have read so far, and how the chosen plan reads.
  virtual void AddWork(SearchWork* work) const = 0;
};

// Merges rows by their places, and gives each place once.
std::unique_ptr<Operator> MergeOf(std::vector<std::unique_ptr<Operator>> inputs, bool descending_keys);

}  // namespace terrane::search
