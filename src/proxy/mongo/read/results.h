// The documents of a running find or aggregation that the client has not fetched yet. A find reads each batch when it
// is asked for. A pipeline pauses while two pages wait here, or a whole batch for a client that takes 16 MiB.
#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "common/base/mutex.h"
#include "common/base/packed_strings.h"
#include "common/runtime/budget.h"
#include "common/runtime/call_counter.h"
#include "proxy/mongo/bson.h"
#include "proxy/read/find_stream.h"

namespace terrane::mongo {

// The documents of one answer.
struct Batch {
  int64_t most_documents = INT64_MAX;
  size_t most_bytes = size_t{16} << 20;  // the first document may have more
  bool may_be_short = true;              // the client fetches the rest later
  bool is_streamed = false;              // the next batch follows without a request
  bool reads_anew = false;               // as in proxy::Demand
  std::vector<std::string_view> documents;
  std::vector<std::shared_ptr<const PackedStrings>> pages;  // in which they lie
  size_t bytes = 0;

  void Clear() {
    documents.clear();
    pages.clear();
    bytes = 0;
  }
};

// Thread-safe.
class Results final : public proxy::FindStream {
 public:
  using Wanted = std::function<void(std::optional<proxy::Demand>)>;

  // `running` counts this object until its statement has finished. Both must live until then, and until Abandon.
  Results(Budget* memory, CallCounter* running);

  // The statement refers to its request, so the request lives here.
  v1::FindRequest find;
  v1::AggregateRequest aggregate;

  enum class Filled {
    kFull,     // more documents may follow
    kWaiting,  // the next page has not arrived
    kEnded,    // the batch has the last document
  };
  // Adds documents to the batch. An error is that of the statement, or the reason given to Abandon.
  absl::StatusOr<Filled> Fill(Batch* batch);
  // Calls `done` when Fill no longer returns kWaiting. One caller at a time.
  void WhenMore(frames::Done done);
  // Ends the statement and frees the documents.
  void Abandon(absl::Status why);
  // Call it before the statement begins.
  void AskFirstFor(const Batch& batch);

  const frames::Call& call() const override { return call_; }
  void WriteThen(proxy::FoundPage page, std::function<void(bool)> then) override;
  void WriteAndFinish(proxy::FoundPage page, absl::Status status) override;
  void Finish(absl::Status status) override { WriteAndFinish({}, std::move(status)); }
  std::optional<proxy::Demand> FirstDemand() override;
  void EndBatch() override;
  void WhenWanted(Wanted then) override;

 private:
  struct Page {
    std::shared_ptr<const PackedStrings> documents;
    std::function<void(bool)> taken;  // null: the statement does not wait for it
    size_t next = 0;                  // the first document that is still here; there is at least one
    bool begins_moment = false;
  };
  proxy::Demand DemandFor(const Batch& batch) const;
  // Returns false if the page is not needed.
  bool Keep(proxy::FoundPage* page, const std::function<void(bool)>& taken) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  bool WantsMore() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    return bytes_ < bytes_ahead_ && budget_.used() < budget_.limit() / 4;
  }

  frames::Call call_{std::nullopt};
  Budget& budget_;
  Mutex mutex_;
  CallCounter* running_ ABSL_GUARDED_BY(mutex_);  // null: the statement has finished
  int64_t bytes_ahead_ ABSL_GUARDED_BY(mutex_) = 0;
  Budget::Share memory_ ABSL_GUARDED_BY(mutex_);
  std::deque<Page> pages_ ABSL_GUARDED_BY(mutex_);
  int64_t bytes_ ABSL_GUARDED_BY(mutex_) = 0;                    // of pages_
  std::optional<proxy::Demand> demand_ ABSL_GUARDED_BY(mutex_);  // set: a find has not answered it yet
  bool has_batch_ ABSL_GUARDED_BY(mutex_) = false;               // it has, and Fill has not taken that
  Wanted wanted_ ABSL_GUARDED_BY(mutex_);                        // set: the find waits for a demand
  absl::Status error_ ABSL_GUARDED_BY(mutex_);
  frames::Done waiter_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace terrane::mongo
