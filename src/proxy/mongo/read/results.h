// The documents of a running find or aggregation that the client has not fetched yet. A find reads each batch when it
// is asked for. A pipeline pauses while two pages wait here, or a whole batch for a client that takes 16 MiB.
#pragma once

#include <deque>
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
#include "net/frames/call.h"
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
  // `running` counts this object until Finish. Both must live until then, and until Abandon.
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

  const frames::Call& call() const { return call_; }
  void Write(proxy::FoundPage page) override;
  terrane::Task<> AwaitRoom() override;
  std::optional<proxy::Demand> FirstDemand() override;
  terrane::Task<absl::StatusOr<proxy::Demand>> NextDemand() override;
  // For the end of the statement.
  void Finish(absl::Status status);

 private:
  struct Page {
    std::shared_ptr<const PackedStrings> documents;
    size_t next = 0;  // the first document that is still here; there is at least one
    bool begins_moment = false;
  };
  proxy::Demand DemandFor(const Batch& batch) const;
  // Continues the command and the statement if what they wait for has come.
  void WakeAndUnlock() ABSL_UNLOCK_FUNCTION(mutex_);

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
  absl::Status error_ ABSL_GUARDED_BY(mutex_);
  frames::Done command_ ABSL_GUARDED_BY(mutex_);  // this one and the next: null unless it waits
  frames::Done statement_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace terrane::mongo
