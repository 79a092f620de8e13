// The way of results from a statement to its client.
#pragma once

#include <functional>
#include <string>

#include "common/base/packed_strings.h"
#include "net/frames/call.h"
#include "terrane/v1/documents.pb.h"

namespace terrane::proxy {

// Whether a find without a sort may come in the order of its hinted index. Its resume tokens are then of no use.
inline bool HintsOrder(const v1::SearchOptions& search) {
  return search.of_driver() &&
         (search.hint_name().empty() ? !search.hint_key().empty() : search.hint_name() != "$natural");
}

// As v1::FindResponse.
struct FoundPage {
  PackedStrings documents;
  std::string resume_token;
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
};

}  // namespace terrane::proxy
