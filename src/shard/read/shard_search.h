// One page of a search over ranges of this shard. Every read and write that does not name its document uses it.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "shard/core.h"
#include "shard/read/former_keys.h"
#include "shard/read/page_time.h"
#include "storage/planner/executor.h"
#include "terrane/v1/shard.pb.h"

namespace terrane::shard {

struct SearchedRange {
  CopyId copy;
  KeyRange keys;
  std::shared_ptr<const storage::ReadView> view;  // null: this shard cannot serve the range
};
// At least one, which has a view. In key order, unless the search sorts.
using SearchedRanges = std::vector<SearchedRange>;
// Those that are served, in order.
std::vector<KeyRange> KeysOfCopy(const SearchedRanges& ranges, CopyId copy);

using RangesProgress = google::protobuf::RepeatedPtrField<terrane::v1::RangeProgress>;
// The progress in the first range stands where older proxies read it.
template <typename Response>
void ReportFirstRange(Response* response) {
  response->set_done(response->ranges(0).done());
  response->mutable_resume()->swap(*response->mutable_ranges(0)->mutable_resume());
}

struct SearchRequest {
  search::Query query;
  SearchedRanges ranges;
  std::optional<search::Place> after;
  const terrane::v1::SearchOptions* options = &terrane::v1::SearchOptions::default_instance();
  std::string_view hint;                  // as in ShardScanRequest
  std::optional<uint64_t> index_changes;  // for IndexesIn
  bool by_copy = false;                   // the ranges need not come in key order
  bool in_pages = true;                   // false: it continues until the deadline of the call
  bool uses_former_keys = true;           // false: SearchOptions::began does not count
  bool has_changed = false;               // the answer to Route.unchanged_since
  int64_t added_later = 0;                // the views show so many documents fewer than the digests of their chunks
  // A page ends after reading this much, even if it has found little. So other requests get their turn.
  int64_t most_read_bytes = int64_t{64} << 20;

  // Sets `after` from a resume key, unless that is empty.
  absl::Status Resume(std::string_view resume);
  // Whether an empty filter matches just what the store has in the ranges.
  bool ReadsWholeRanges(const CallState& call) const {
    const std::string& name = options->hint_name();
    const bool has_bounds = !options->min().empty() || !options->max().empty() || options->has_keys();
    return !after && call.statement == nullptr && options->hint_key().empty() && (name.empty() || name == "_id_") &&
           !has_bounds;
  }
};

// Use it on one thread. Core and call must outlive it.
class ShardSearch {
 public:
  static absl::StatusOr<std::unique_ptr<ShardSearch>> Open(const Core& core, const CallState& call,
                                                           SearchRequest request);

  // Moves to the next match. False: the page has ended. That also happens after a second or `most_read_bytes`.
  absl::StatusOr<bool> Next();
  // The match is the last one that the caller wants in this page. Call Next again all the same.
  void EndPage() { is_full_ = true; }
  const search::Row& match() const { return *match_; }
  // The shard key that the match has now. Its place has the one that it had at SearchOptions::began.
  std::string_view stored_key() const;
  // As search::DocumentOf.
  absl::StatusOr<std::string_view> Document();
  // Without a sort: in which of the ranges the match lies.
  size_t range() const { return visits_[visit_]; }

  // Whether the page cannot end with this match, because it has come in any order (search::Query::in_any_order).
  bool is_unordered() const;

  // After the page:
  // Whether it had too much to read in any order. The caller must forget its matches, and begin again.
  bool has_given_up() const { return has_given_up_; }
  bool done() const { return done_; }
  // Unless it is done: nothing else matches up to here. nullopt: a sort has got nowhere, or the page ends between ranges.
  const std::optional<search::Place>& reached() const { return reached_; }
  // Without a sort: sets `done`, `resume` and `ranges`. Keeps the numbers of documents in ranges that exist.
  template <typename Response>
  void ReportProgress(Response* response) const {
    ReportRanges(response->mutable_ranges());
    ReportFirstRange(response);
  }
  void ReportRanges(RangesProgress* ranges) const;
  void Explain(terrane::v1::ShardPlans* plans) const;
  // Adds to what `work` has.
  void ReportWork(terrane::v1::SearchWork* work) const;

  // Of the first copy; the order is that of all.
  const search::Plans& plans() const { return *plans_; }
  const search::Plan* chosen() const { return copies_.front().search->chosen(); }
  // Whether all copies can give the order without a sort.
  bool has_order() const { return has_order_; }
  // As Plans::HasOrderOfIndex, for all copies.
  bool has_order_of_index() const { return has_order_of_index_; }

 private:
  struct Copy {
    const SearchedRange* first = nullptr;
    std::vector<KeyRange> keys;  // until it is opened
    std::shared_ptr<const search::Plans> plans;
    search::Search* search = nullptr;         // null: not opened yet, or closed
    std::unique_ptr<search::Operator> owned;  // null: merged_ has it
    const FormerKeys* former_keys = nullptr;  // is `owned`, if there is one
    std::optional<search::Step> held;         // its last step, which belongs to a later range
  };

  ShardSearch(const Core& core, const CallState& call, SearchRequest request);
  void ListCopies();
  absl::Status NoteKeyChanges(const document::ShardKeyPattern& pattern);
  absl::Status PlanCopies();
  void OpenCopies();
  void OpenCopy(Copy* copy);
  absl::Status Hold(Copy* copy);
  absl::StatusOr<search::Step> Take(search::Operator& from);
  bool IsOver() const;
  absl::StatusOr<bool> NextSorted();
  absl::StatusOr<bool> NextByKey();

  const Core& core_;
  const CallState& call_;
  SearchRequest request_;
  std::shared_ptr<const search::Plans> plans_;
  std::optional<FormerKeys::Search> changed_keys_;  // set: shard keys may have changed since the search began
  std::vector<Copy> copies_;
  std::vector<size_t> copy_of_;  // for each range
  std::vector<size_t> visits_;   // the ranges, in the order in which they are read
  size_t visit_ = 0;
  std::unique_ptr<search::Operator> merged_;  // for a sort
  const search::Row* match_ = nullptr;        // or the row that was passed last
  std::optional<search::Place> reached_;
  size_t reached_range_ = 0;
  PageTime time_;
  SearchWork work_;  // of the closed copies, and the matches of all
  int64_t read_bytes_ = 0;
  bool is_resumable_ = true;  // false: the rest of this copy must be read
  bool has_entered_range_ = false;
  int64_t rows_ = 0;
  bool has_hurried_ = false;
  bool has_order_ = true;
  bool has_order_of_index_ = true;
  bool has_given_up_ = false;
  bool is_full_ = false;
  bool done_ = false;
};

}  // namespace terrane::shard
