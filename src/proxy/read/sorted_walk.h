// Asks all shards for their matches in an order, page by page, and merges them. This header includes gRPC.
#pragma once

#include <atomic>
#include <memory>
#include <mutex>
#include <optional>
#include <vector>

#include "common/packed_strings.h"
#include "proxy/read/sorted_parts.h"
#include "proxy/statement.h"

namespace terrane::proxy {

struct SortedPage {
  PackedStrings documents;
  bool is_last = false;
  bool skips = false;     // documents are still to be skipped
  bool no_order = false;  // only for the first page: the caller must sort
  int64_t examined = 0;   // entries and documents that the shards have read since the last page
};

// No request is running between two calls of Next.
class SortedWalk : public std::enable_shared_from_this<SortedWalk> {
 public:
  using OnPage = std::function<void(absl::StatusOr<SortedPage>)>;

  // `request` lacks the routes. Its `limit` does not include its `skip`. `deadline` is that of the next request.
  SortedWalk(StatementContext context, std::function<MonotonicTime()> deadline, const std::vector<KeyRange>& ranges,
             v1::ShardSortedRequest request);

  // Calls `then` once, now or on any thread. The page may be empty.
  void Next(OnPage then);
  // A serialized ShardSortedRequest: route.collection_id, order, after and now_ms. Empty: no document was given yet.
  std::string Token() const;

 private:
  void Ask();
  void AskNext();
  void Send(SortedPart* part);
  void Take(CallEnd how, const absl::Status& status, v1::ShardSortedResponse* page, SortedPart* part);
  void Ended();
  bool Divide();
  SortedPage Merge();
  std::shared_ptr<const routing::ChunkMap> Map() const { return context_.environment->calls->table->Get(); }

  const StatementContext context_;
  const std::function<MonotonicTime()> deadline_;
  v1::ShardSortedRequest request_;  // gets the order once all shards have agreed
  int64_t skip_;                    // this one and the next: what is left
  int64_t limit_;
  std::vector<SortedPart> parts_;
  Budget::Share memory_{context_.environment->pipeline_memory};
  std::optional<v1::SortedPlace> last_;  // of the last document that was given
  OnPage then_;

  // Of the requests that are running. Each changes only its own part.
  std::vector<SortedPart*> asked_;
  std::atomic<size_t> next_{0};
  std::atomic<int> running_{0};
  std::atomic<bool> continues_;  // see CallScope::may_read_frozen
  std::mutex mutex_;             // for what follows
  absl::Status error_;
  bool no_order_ = false;
  int64_t examined_ = 0;
  std::optional<v1::SortedOrder> order_chosen_;
};

}  // namespace terrane::proxy
