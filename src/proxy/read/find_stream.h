// The way of results from a statement to its client.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "common/base/packed_strings.h"
#include "common/runtime/budget.h"
#include "net/frames/call.h"
#include "proxy/route/walk_page.h"
#include "terrane/v1/documents.pb.h"

namespace terrane::proxy {

// Whether a find without a sort may come in the order of its hinted index.
inline bool HintsOrder(const v1::SearchOptions& search) {
  return search.of_driver() &&
         (search.hint_name().empty() ? !search.hint_key().empty() : search.hint_name() != "$natural");
}

// As v1::FindResponse.
struct FoundPage {
  PackedStrings documents;
  std::string resume_token{};
  bool begins_moment = false;  // it shows a later moment than the pages before it
};

// What a cursor's client asks for.
struct Demand {
  Room room;
  Budget* memory = nullptr;                   // for what the statement keeps; not null
  bool may_be_short = true;                   // the batch may end early if that is used up
  bool reads_anew = false;                    // it must show its transaction's latest changes
  size_t reads_ahead_from = size_t{1} << 20;  // after a batch of so many bytes, the next one is read early
};

// Where the pages of a Find go. Thread-safe; never blocks. Must be finished, even after a cancellation. Only the first
// end counts.
class FindStream {
 public:
  virtual ~FindStream() = default;
  virtual const frames::Call& call() const = 0;
  // Calls then(true) when the page is on its way to the client, or then(false) when it will not be sent.
  virtual void WriteThen(FoundPage page, std::function<void(bool)> then) = 0;
  // Sends the last page and ends the stream. If the status is not OK, the page is not sent.
  virtual void WriteAndFinish(FoundPage page, absl::Status status) = 0;
  virtual void Finish(absl::Status status) = 0;

  // A cursor takes batches. nullopt: this is a stream, which takes pages as fast as they come.
  virtual std::optional<Demand> FirstDemand() { return std::nullopt; }
  // The pages so far complete a batch.
  virtual void EndBatch() {}
  // Calls `then` when the client asks for the next batch, or with nullopt if it never will.
  virtual void WhenWanted(std::function<void(std::optional<Demand>)> then) { then(std::nullopt); }
};

}  // namespace terrane::proxy
