// Reads: a single document, or a page of a search.
//
// A read takes these steps, in this order: take a reference on the copy and check the ownership; check the lease; take
// a snapshot; answer. The reference comes first, so that the copy cannot be dropped while the read is paused (trap
// T34). The lease is checked after the ownership, so that a deposed leader does not return old values after a switch
// (trap T03).
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "document/filter.h"
#include "shard/core.h"
#include "shard/read/shard_search.h"
#include "shard/request_gate.h"
#include "storage/read_view.h"
#include "terrane/v1/shard.pb.h"

namespace terrane::shard {

// Thread-safe. Call it on a worker, because reads block on the disk, or with CallState::may_block false (core.h). Request and response must live until `done` is
// called, which may happen during the call.
class ReadPath {
 public:
  explicit ReadPath(const Core* core) : core_(core) {}

  void Get(const CallState& call, const terrane::v1::ShardGetRequest* request, terrane::v1::ShardGetResponse* response,
           DoneCallback done);
  void Scan(const CallState& call, const terrane::v1::ShardScanRequest* request,
            terrane::v1::ShardScanResponse* response, DoneCallback done);
  void Sorted(const CallState& call, const terrane::v1::ShardSortedRequest* request,
              terrane::v1::ShardSortedResponse* response, DoneCallback done);
  void Count(const CallState& call, const terrane::v1::ShardCountRequest* request,
             terrane::v1::ShardCountResponse* response, DoneCallback done);
  void Explain(const CallState& call, const terrane::v1::ShardExplainRequest* request,
               terrane::v1::ShardExplainResponse* response, DoneCallback done);
  void FindFirst(const CallState& call, const terrane::v1::ShardFindFirstRequest* request,
                 terrane::v1::ShardFindFirstResponse* response, DoneCallback done);
  void Aggregate(const CallState& call, const terrane::v1::ShardAggregateRequest* request,
                 terrane::v1::ShardAggregateResponse* response, DoneCallback done);

  // A ReplayRead (transfer/read_samples.h).
  std::optional<uint32_t> Replay(const std::shared_ptr<const storage::ReadView>& view, CopyId copy,
                                 const terrane::v1::MirroredRead& read);

 private:
  using View = std::shared_ptr<const storage::ReadView>;

  using Routes = google::protobuf::RepeatedPtrField<terrane::v1::Route>;
  using Page = std::function<absl::Status(SearchRequest)>;
  using OnView = std::function<void(absl::StatusOr<View>)>;

  // With kOneRead, the view has no snapshot. The caller must check the ownership after its read.
  enum class Use : uint8_t { kSnapshot, kOneRead };

  absl::Status MayRead(const terrane::v1::ReadOptions& read) const;
  // Passes on a view of the copy in which this shard owns `range` and the read is as fresh as requested. The view also has
  // `copies`, which must live until then, for the ranges of `others`. `then` is called here or on a worker.
  void Begin(const CallState& call, const terrane::v1::Route* route, KeyRange range, const Routes* others,
             const terrane::v1::ReadOptions& read, std::span<const CopyId> copies, OnView then);
  void LookAfterEarlyWrites(const CallState& call, const terrane::v1::Route* route, KeyRange range,
                            const terrane::v1::ReadOptions& read, std::span<const CopyId> copies, OnView then);
  void LookInTransaction(const CallState& call, const terrane::v1::Route* route, const KeyRange& range,
                         std::span<const CopyId> copies, OnView then);
  absl::StatusOr<View> ViewOf(const CallState& call, const terrane::v1::Route& route, const KeyRange& range,
                              storage::CopyReferences held, Use use) const;
  void Look(const CallState& call, const terrane::v1::Route* route, KeyRange range,
            const terrane::v1::ReadOptions& read, std::span<const CopyId> copies, OnView then,
            Use use = Use::kSnapshot);

  // Calls `page` with the ranges of the request, their views, where to resume, and the options.
  template <typename Request>
  void BeginSearch(const CallState& call, const Request* request, const terrane::v1::ReadOptions& read,
                   DoneCallback done, Page page) {
    SearchRequest wanted;
    const terrane::v1::KeyRange* part = nullptr;
    std::string_view resume;
    const Routes* others = nullptr;
    if constexpr (requires { request->resume(); }) {
      if (request->has_range()) part = &request->range();
      resume = request->resume();
    }
    if constexpr (requires { request->others(); }) others = &request->others();
    if constexpr (requires { request->search(); }) wanted.options = &request->search();
    absl::StatusOr<KeyRange> range = RequestedRange(request->route(), part, resume);
    if (absl::Status bad = range.ok() ? wanted.Resume(resume) : range.status(); !bad.ok()) return done(bad);
    wanted.ranges.push_back({CopyId(request->route().copy_id()), *std::move(range)});
    BeginRanges(call, &request->route(), others, read, std::move(wanted), std::move(done), std::move(page));
  }
  void BeginRanges(const CallState& call, const terrane::v1::Route* route, const Routes* others,
                   const terrane::v1::ReadOptions& read, SearchRequest wanted, DoneCallback done, Page page);

  absl::Status ReadOne(const View& view, const terrane::v1::ShardGetRequest& request,
                       terrane::v1::ShardGetResponse* response);

  const Core* const core_;
};

}  // namespace terrane::shard
