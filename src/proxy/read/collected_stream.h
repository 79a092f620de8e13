// Takes all pages of a find or pipeline as one answer.
#pragma once

#include <utility>

#include "proxy/read/find_stream.h"

namespace terrane::proxy {

class CollectedStream final : public FindStream {
 public:
  // Beyond `most_bytes`, the statement ends with an error at its next page.
  explicit CollectedStream(size_t most_bytes = SIZE_MAX) : most_bytes_(most_bytes) {}

  void Write(FoundPage page) override {
    all.documents.Add(page.documents, 0, page.documents.size());
    if (!page.resume_token.empty()) all.resume_token = std::move(page.resume_token);
  }
  Task<> AwaitRoom() override { co_return is_full() ? absl::CancelledError("no more is wanted") : absl::OkStatus(); }
  // One document may have any size.
  bool is_full() const { return all.documents.size() > 1 && all.documents.bytes() > most_bytes_; }

  FoundPage all;  // with the last resume token

 private:
  const size_t most_bytes_;
};

}  // namespace terrane::proxy
