// The one route of reads: finds, counts and the first stages of pipelines (docs/internals/queries.md). This header includes gRPC.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "proxy/global/entries.h"
#include "proxy/global/recent_holders.h"
#include "proxy/route/router.h"
#include "proxy/route/walk.h"
#include "proxy/statement.h"

namespace terrane::proxy {

// All texts are BSON, and may be empty.
struct Query {
  enum class Gives : uint8_t { kDocuments, kCount, kResultsOfPipeline };
  Gives gives = Gives::kDocuments;
  FilterPlan keys;
  // Unlike `keys.filter`, it also tests shard key and _id, because a range may have other documents than the one that they name.
  std::string filter;
  std::string projection;  // the shards apply it, because they know what the filter has matched
  std::string pipeline;    // in place of these two
  std::string sort;
  std::string preferred;                 // without a sort: the order of an index, if the shards have it
  std::optional<v1::SortedOrder> order;  // set: it decides ties too
  bool is_sorted = false;                // false: in key order
  bool needs_order_of_ids = false;       // that takes the place of the key order, if the shards can give it
  bool is_of_pipeline = false;
  bool follows_keys = true;  // a document whose shard key changes keeps its place
  std::string hint;          // the name of an index
  v1::ReadOptions read;
  v1::SearchOptions options;
};

// Where a search continues. A resume token stays valid when chunks move or are split.
struct Place {
  std::string token;  // empty: at the beginning
  int64_t skip = 0;
  int64_t limit = 0;  // what is left of it; 0: there is none
};

// Null: the read has a snapshot, or leaders do not answer it.
std::shared_ptr<Moment> MomentFor(const StatementContext& context, const v1::ReadOptions& read);
// A client's time may be ahead of this proxy's, but must not pull the shards far along.
Task<> AwaitTime(const StatementContext& context, uint64_t time);

// One caller at a time. It must live until its tasks have ended.
class Search {
 public:
  // `deadline` is that of the next request. `moment` may be null. `note` sees the work of each answer; it can be null.
  Search(StatementContext context, Query query, Place place, std::function<MonotonicTime()> deadline,
         std::shared_ptr<Moment> moment, std::function<void(const v1::SearchWork&)> note = nullptr)
      : context_(std::move(context)),
        query_(std::move(query)),
        place_(std::move(place)),
        deadline_(std::move(deadline)),
        moment_(std::move(moment)),
        note_(std::move(note)) {}
  ~Search() { EndWalk(); }
  Search(const Search&) = delete;

  // The page may be empty. After an error, the search is at its last place.
  Task<absl::StatusOr<WalkPage>> Next(Room room = {});
  // Whether no match after `place` has changed between the last page and the present moment.
  Task<absl::StatusOr<bool>> Confirm(Place place);
  // For a search that has read nothing: whether the moment has every acknowledged change of a match.
  Task<absl::StatusOr<bool>> ConfirmMoment() {
    read_at_ = moment_->state();
    return Confirm({});
  }
  // Forgets what was read after `place`.
  void Rewind(Place place);
  // Forgets what was read ahead, unless it comes from a sort that has read all matches. From now on, the shards plan for one
  // batch, so they prefer an index that gives the order.
  void ReadAnew();
  // After WalkPage::no_order.
  void UseKeyOrder() { query_.is_sorted = false; }

  const StatementContext& context() const { return context_; }
  const Query& query() const { return query_; }
  const Place& place() const { return place_; }
  Moment* moment() const { return moment_.get(); }
  int64_t bytes_ahead() const { return walk_ != nullptr ? walk_->BytesAhead() : 0; }
  // Whether what it has read ahead was of no use once.
  bool is_busy() const { return is_busy_; }
  // After the last page of kCount.
  int64_t count() const { return count_; }

 private:
  Task<> KeepUpWithMoment();
  std::optional<NamedValue> ValueOfSearch() const;
  // nullopt: the search does not use recent holders.
  std::optional<RecentHolders::Name> NameOfHolder(const NamedValue& value) const;
  Task<absl::StatusOr<Lookup>> LookUpValue(const NamedValue& value);
  // Whether a read of one document can stand for the search, if its place is known.
  bool MayGet() const;
  Task<absl::StatusOr<WalkPage>> Get(const std::string& shard_key, const std::string& id, const std::string& filter,
                                     std::shared_ptr<Moment> moment);
  absl::Status BeginWalk(const Lookup& lookup, const Room& room);
  template <typename Request>
  Request RequestFor(int64_t limit) const;
  Walk::Settings SettingsFor(const Place& place) const;
  void Pass(WalkPage* page);
  void EndWalk();

  const StatementContext context_;
  Query query_;
  Place place_;
  const std::function<MonotonicTime()> deadline_;
  const std::shared_ptr<Moment> moment_;
  const std::function<void(const v1::SearchWork&)> note_;
  std::shared_ptr<Walk> walk_;  // null: the next page begins one
  int64_t left_of_walk_ = 0;    // not 0: it ends after so many documents, although the search does not
  Moment::State read_at_;       // no answer in the walk is earlier
  int64_t count_ = 0;
  bool has_advanced_ = false;  // the walk has changed the place
  bool is_sorted_whole_ = false;
  bool sorts_at_once_ = false;
  bool is_busy_ = false;
};

}  // namespace terrane::proxy
