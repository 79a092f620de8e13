// Reads: a single document, a page of a scan, or a count.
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

  // Passes on a view of the copy in which this shard owns `range` and the read is as fresh as requested. `then` is
  // called here or on a worker.
  absl::Status MayRead(const terrane::v1::ReadOptions& read) const;
  void Begin(const CallState& call, const terrane::v1::Route* route, KeyRange range,
             const terrane::v1::ReadOptions& read, std::function<void(absl::StatusOr<View>)> then);
  void LookInTransaction(const CallState& call, const terrane::v1::Route* route, const KeyRange& range,
                         std::function<void(absl::StatusOr<View>)> then);
  absl::StatusOr<View> ViewOf(const CallState& call, const terrane::v1::Route& route, const KeyRange& range,
                              storage::CopyReferences held) const;
  void Look(const CallState& call, const terrane::v1::Route* route, KeyRange range,
            const terrane::v1::ReadOptions& read, std::function<void(absl::StatusOr<View>)> then);

  absl::Status ReadOne(const View& view, const terrane::v1::ShardGetRequest& request,
                       terrane::v1::ShardGetResponse* response);
  // Adds a chunk to a page of a scan, and then those that follow it while there is room.
  struct ScanPage;
  void ScanChunk(const CallState& call, const terrane::v1::Route* route, KeyRange range, std::shared_ptr<ScanPage> page,
                 DoneCallback done);
  // False: the page is full.
  absl::StatusOr<bool> AddToPage(const CallState& call, const View& view, const terrane::v1::Route& route,
                                 const KeyRange& range, ScanPage* page);
  absl::Status CountPage(const CallState& call, const View& view, const KeyRange& range,
                         const terrane::v1::ShardCountRequest& request, terrane::v1::ShardCountResponse* response);
  // sorted_page.cc
  absl::Status SortedPage(const CallState& call, const View& view, const terrane::v1::ShardSortedRequest& request,
                          terrane::v1::ShardSortedResponse* response);
  // explain.cc
  absl::Status ExplainPage(const CallState& call, const View& view, const KeyRange& range,
                           const terrane::v1::ShardExplainRequest& request,
                           terrane::v1::ShardExplainResponse* response);
  absl::StatusOr<std::string> ExplainOrder(const storage::ReadView& view, const KeyRange& range,
                                           const document::Filter& filter,
                                           const terrane::v1::ShardExplainRequest& request) const;
  // find_first.cc
  absl::Status FindFirstInPage(const CallState& call, const View& view, const KeyRange& range,
                               const terrane::v1::ShardFindFirstRequest& request,
                               terrane::v1::ShardFindFirstResponse* response);
  // aggregate.cc
  absl::Status AggregatePage(const CallState& call, const View& view, const KeyRange& range,
                             const terrane::v1::ShardAggregateRequest& request,
                             terrane::v1::ShardAggregateResponse* response);

  const Core* const core_;
};

}  // namespace terrane::shard
