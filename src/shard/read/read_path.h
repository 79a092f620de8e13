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
#include "shard/read/read_moment.h"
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

  struct Begun {
    Begun(CallState call, const terrane::v1::Route* route, ReadMoment moment, Page page, DoneCallback done)
        : call(std::move(call)),
          route(route),
          moment(std::move(moment)),
          page(std::move(page)),
          done(std::move(done)) {}

    const CallState call;
    const terrane::v1::Route* const route;
    ReadMoment moment;
    const Page page;
    const DoneCallback done;
    SearchRequest wanted;
    std::vector<CopyId> copies = {CopyId(route->copy_id())};
    std::vector<std::pair<size_t, RequestRoute>> owned;  // of the other ranges
    std::shared_ptr<const Ownership> ownership;          // by which they are
  };

  // With kOneRead, the view has no snapshot. The caller must check the ownership after its read.
  enum class Use : uint8_t { kSnapshot, kOneRead };

  absl::Status MayRead(const terrane::v1::ReadOptions& read) const;
  void LookInTransaction(const CallState& call, const terrane::v1::Route* route, const KeyRange& range,
                         std::span<const CopyId> copies, OnView then);
  absl::StatusOr<View> ViewOf(const CallState& call, const terrane::v1::Route& route, const KeyRange& range,
                              storage::CopyReferences held, Use use) const;
  // Passes on a view of the copy in which this shard owns `range` and the read is as fresh as requested. The view also has
  // `copies`, which must live until then. `then` is called here or on a worker.
  void Look(const CallState& call, const terrane::v1::Route* route, KeyRange range,
            const terrane::v1::ReadOptions& read, std::span<const CopyId> copies, OnView then,
            Use use = Use::kSnapshot);

  // Calls `page` with the ranges of the request, their views, where to resume, and the options.
  template <typename Request, typename Response>
  void BeginSearch(const CallState& call, const Request* request, Response* response, DoneCallback done, Page page) {
    const auto begun = std::make_shared<Begun>(call, &request->route(), ReadMoment(core_, *request, response),
                                               std::move(page), std::move(done));
    const terrane::v1::KeyRange* part = nullptr;
    std::string_view resume;
    if constexpr (requires { request->resume(); }) {
      if (request->has_range()) part = &request->range();
      resume = request->resume();
    }
    if constexpr (requires { request->search(); }) begun->wanted.options = &request->search();
    absl::StatusOr<KeyRange> range = RequestedRange(request->route(), part, resume);
    if (absl::Status bad = range.ok() ? begun->wanted.Resume(resume) : range.status(); !bad.ok())
      return begun->done(bad);
    begun->wanted.ranges.push_back({CopyId(request->route().copy_id()), *std::move(range)});
    if constexpr (requires { request->others(); }) AddOthers(request->others(), begun.get());
    Begin(begun);
  }
  void AddOthers(const Routes& others, Begun* begun) const;
  // The steps of a read that has begun. It may repeat the last two.
  void Begin(const std::shared_ptr<Begun>& begun);
  void AwaitEarlyWrites(const std::shared_ptr<Begun>& begun);
  void TakeView(const std::shared_ptr<Begun>& begun);
  // False: the read waits, and `again` continues it.
  absl::StatusOr<bool> ReadView(const View& stored, const DoneCallback& again, Begun* begun);

  absl::Status ReadOne(const View& view, const terrane::v1::ShardGetRequest& request,
                       terrane::v1::ShardGetResponse* response);

  const Core* const core_;
};

}  // namespace terrane::shard
