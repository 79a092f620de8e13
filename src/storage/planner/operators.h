// Internal: the operators of a plan. They read nothing before their first step.
#pragma once

#include <span>

#include "common/base/packed_strings.h"
#include "storage/planner/executor.h"

namespace terrane::search {

// What it costs to read an index entry, the next document, and a document by its key, and to jump in an index.
inline constexpr int64_t kEntryCost = 1;
inline constexpr int64_t kScanCost = 2;
inline constexpr int64_t kFetchCost = 4;
inline constexpr int64_t kJumpCost = 4;

// Reads the documents of a copy by their keys. When it must wait for a slow disk, it reads the next ones at the same time:
// more and more of them, because a long run is likely to continue.
class Fetcher {
 public:
  explicit Fetcher(const Source* source) : source_(*source) {}
  // Valid until the next call. Empty: there is none.
  absl::StatusOr<std::string_view> Fetch(const PlaceView& place);
  int64_t fetched() const { return fetched_; }
  // `foresee` is like Operator::Foresee. `limit`: how many matches the query wants; 0: all.
  void ReadAheadWith(std::function<void(size_t, const Operator::Foreseen&)> foresee, int64_t limit) {
    foresee_ = std::move(foresee);
    limit_ = limit;
  }

  // For rows in key order that `foresee` names at no cost: it reads them in batches, until it meets a slow disk.
  void UseBatches() { uses_batches_ = true; }

 private:
  absl::Status ReadAhead(const PlaceView& place);
  // Empty: the document must be read alone.
  std::string_view FromBatch(const PlaceView& place);

  const Source& source_;
  std::function<void(size_t, const Operator::Foreseen&)> foresee_;
  int64_t limit_ = 0;
  int64_t ahead_ = 0;  // how many more documents it reads at the next wait
  bool uses_batches_ = false;
  PackedStrings batch_keys_;  // shard key and id of each
  std::unique_ptr<storage::DocumentBatch> batch_;
  size_t next_in_batch_ = 0;
  std::string document_;
  int64_t fetched_ = 0;
};

// What the operators of one plan share.
struct Context {
  Context(const Plans* all, const Source* of) : plans(*all), source(*of), fetcher(of) {}

  Step Fail(absl::Status error) {
    status = std::move(error);
    return Step::kFailed;
  }
  Step EndWith(const absl::Status& end) { return end.ok() ? Step::kEnd : Fail(end); }
  // False also after an error, which `status` then has.
  bool Matches(std::string_view document);
  bool sorted() const { return !plans.order.fields.parts().empty(); }
  // Where a search in key order continues. Null: at the beginning.
  const Place* after_key() const { return source.after && !sorted() ? &*source.after : nullptr; }

  const Plans& plans;
  const Source& source;
  Fetcher fetcher;
  absl::Status status;
  std::string served_value;  // for kFirstOfValues: rows whose fields begin with it are not needed any more
  // For the costs.
  int64_t entries = 0;
  int64_t jumps = 0;     // from entries that lie outside of the bounds
  int64_t scanned = 0;   // documents
  int64_t gathered = 0;  // keys whose rows are still to come, and lack their documents
  int64_t covered = 0;   // entries that stand for their documents
  int64_t repeated = 0;  // times that further passes of a gather will read such entries
  bool has_gathered = false;
};

// A part of a scan that has an order.
struct Stream {
  const Scan& scan;
  std::string_view prefix;
  size_t fixed_parts = 0;
  size_t sorted_parts = 0;  // that the fields of its rows have
  bool backward = false;
  // It begins after this place if it has the order, and else with the first row whose fields are the same.
  const Place* after = nullptr;
  bool has_order = false;
  size_t first_field = 0;  // of the order, with which the fields of its rows and of `after` begin
};

class EntryReader : public Operator {
 public:
  // The values of the row's entry.
  virtual std::string_view values() const = 0;
  // The next step passes over all entries whose values begin with so many of these bytes.
  virtual void SkipEqual(size_t bytes) = 0;
};

std::unique_ptr<EntryReader> ReadEntries(Context* context, const Stream& stream);
// The same for a stream with sorted parts. Its rows have the whole values, and their order, where entries are shortened.
std::unique_ptr<Operator> ReadEntriesInOrder(Context* context, const Stream& stream);
// Of an index, or of the documents. Their values are their shard keys.
std::unique_ptr<EntryReader> ReadRange(Context* context, const Stream& stream);
// The same, but it looks up the documents that the filter names.
std::unique_ptr<Operator> Read(Context* context, const Stream& stream);

// These three take a step kBusy when they have set Context::has_gathered.
std::unique_ptr<Operator> Gather(Context* context, const Plan& plan);
std::unique_ptr<Operator> GatherDistinct(Context* context, const Plan& plan);
std::unique_ptr<Operator> CountEntries(Context* context, const Plan& plan);

// For a plan of kind kUnordered.
std::unique_ptr<Operator> ReadUnordered(Context* context, const Plan& plan);

// For a plan of kind kRanked. The fields of their rows are the first part of the order.
std::unique_ptr<Operator> ReadByScore(Context* context, const Plan& plan);
std::unique_ptr<Operator> ReadByDistance(Context* context, const Plan& plan);
// Such rows must come after this place. If the plan sorts, that is before all ties.
std::optional<Place> RankedStart(const Context& context, const Plan& plan);

// Leaves the rows that match, and that stand at the place of their document.
std::unique_ptr<Operator> KeepMatches(Context* context, const Plan& plan, std::unique_ptr<Operator> input);
// Sorts each run of rows with equal fields.
std::unique_ptr<Operator> SortRuns(Context* context, std::unique_ptr<Operator> input);

// The beginning of `key`, which has the encodings of these parts, up to part number `count`.
std::string_view FirstParts(std::string_view key, std::span<const document::SortOrder::Part> parts, size_t count);
// The same for the values of an entry.
std::string_view FirstStoredParts(std::string_view values, std::span<const document::SortOrder::Part> parts,
                                  size_t count);
// Where the first of these parts begins that is too long for an entry, and its number. `key` may have it whole or shortened.
struct LongPart {
  size_t offset = 0;
  size_t number = 0;
};
std::optional<LongPart> FirstLongPart(std::string_view key, std::span<const document::SortOrder::Part> parts);
document::SortOrder FirstParts(const document::SortOrder& order, size_t count);
// Both lists are in order and disjoint. `few` should be the shorter one.
std::vector<KeyRange> CommonKeys(const std::vector<KeyRange>& few, const std::vector<KeyRange>& many);
// The first range that does not end before the key; null: there is none.
const KeyRange* RangeAtOrAfter(const std::vector<KeyRange>& ranges, std::string_view shard_key);
void ExplainScan(const Stream& stream, v1::PlanStage* stage);

}  // namespace terrane::search
