// Makes a leader's answer show one moment, with whole commits (docs/internals/moments.md).
//
// A read takes a view of the present. It then tests the changes that lie between this view and its moment against its filter:
// proposed, prepared and applied ones. Mostly none matches, and the view is the answer.
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include "document/filter.h"
#include "shard/core.h"
#include "shard/read/shard_search.h"
#include "terrane/v1/shard.pb.h"

namespace terrane::shard {

// Use it on one thread at a time. Core, request and response must outlive it.
class ReadMoment {
 public:
  template <typename Request, typename Response>
  ReadMoment(const Core* core, const Request& request, Response* response) : core_(*core), route_(request.route()) {
    if constexpr (requires { request.read(); }) read_ = &request.read();
    if constexpr (requires { request.key(); }) id_ = request.key().id();
    if constexpr (requires { request.pipeline(); }) {
      pipeline_ = request.pipeline();
    } else {
      filter_ = request.filter();
      now_ms_ = request.now_ms();
    }
    if constexpr (requires { response->times(); }) {
      if (read_->mode() != terrane::v1::FOLLOWER && (id_.empty() || route_.moment() != 0))
        times_ = response->mutable_times();
    }
  }

  const terrane::v1::ReadOptions& read() const { return *read_; }

  // The steps, in this order. All entries up to this time must be proposed, or never come. 0: the read names no time.
  uint64_t TimeToPromise() const { return std::max(route_.moment(), read_->after_time()); }
  // The time is too far ahead of this shard's clock, so the read sees the present.
  void GiveUpTime() { has_time_ = false; }
  void BeforeView();
  enum class Verdict : uint8_t {
    kRead,       // the ranges show the moment
    kTooEarly,   // the moment lacks an acknowledged write; the response names a later one
    kChanged,    // since Route.unchanged_since
    kUnchanged,  // likewise
    kWaits,      // `again` will be called, perhaps during this call. Continue with BeforeView then
  };
  absl::StatusOr<Verdict> Examine(SearchRequest* wanted, const DoneCallback& again);

 private:
  struct Changed;

  const SearchedRange* RangeOf(std::string_view shard_key, std::string_view id);
  bool Matches(std::string_view document);
  absl::StatusOr<bool> ChangesMatch(const terrane::v1::WriteEntry& write, int* tests_left);
  // 0: none changes a match.
  absl::StatusOr<uint64_t> LastMatchingProposal();
  absl::StatusOr<PreparedList> MatchingCommits();
  absl::StatusOr<Verdict> ShowMoment(uint64_t since, SearchRequest* wanted);
  void LayOver(const std::vector<Changed>& changed, SearchRequest* wanted) const;
  Verdict Answer(Verdict verdict, uint64_t moment) const;
  Verdict Refuse(uint64_t later) const;

  const Core& core_;
  const terrane::v1::Route& route_;
  const terrane::v1::ReadOptions* read_ = &terrane::v1::ReadOptions::default_instance();
  std::string_view id_;        // empty: any
  std::string_view filter_;    // empty: any document
  std::string_view pipeline_;  // instead of the filter
  int64_t now_ms_ = 0;
  terrane::v1::ReadTimes* times_ = nullptr;  // null: nobody wants them
  bool has_time_ = true;

  uint64_t first_applied_ = 0;  // no write that was acknowledged before the request has a later time
  uint64_t must_show_ = 0;      // the answer must have the matching changes up to this time
  bool has_awaited_commit_ = false;
  // From before the view.
  uint64_t applied_ = 0;
  uint64_t large_commits_ = 0;
  EntriesInFlight::Entries proposed_;
  std::shared_ptr<const PreparedList> prepared_;

  const SearchedRanges* ranges_ = nullptr;
  std::vector<const SearchedRange*> served_;  // in key order; made when it is needed, like the next one
  std::optional<absl::StatusOr<document::Filter>> parsed_;
  bool lacks_commit_ = false;  // a commit that may count before `applied_` is still prepared
};

}  // namespace terrane::shard
