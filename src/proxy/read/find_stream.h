// The way of results from a statement to its client.
#pragma once

#include <optional>
#include <string>

#include "common/base/packed_strings.h"
#include "common/runtime/budget.h"
#include "common/runtime/task.h"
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

// Where the pages of a find or a pipeline go. Never blocks. The tasks fail when the client has gone.
class FindStream {
 public:
  virtual ~FindStream() = default;
  // The client may get the page only with the next wait of the statement, or with its end.
  virtual void Write(FoundPage page) = 0;
  // Ends when the stream wants another page.
  virtual Task<> AwaitRoom() { co_return absl::OkStatus(); }

  // A cursor takes batches. nullopt: this is a stream, which takes pages as fast as they come.
  virtual std::optional<Demand> FirstDemand() { return std::nullopt; }
  // The pages so far complete a batch. Ends when the client asks for the next one.
  virtual Task<absl::StatusOr<Demand>> NextDemand() { co_return Internal("a stream has no batches"); }
};

}  // namespace terrane::proxy
