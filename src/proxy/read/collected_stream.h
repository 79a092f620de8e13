// Takes all pages of a find or pipeline as one answer.
#pragma once

#include <functional>

#include "proxy/read/find_stream.h"

namespace terrane::proxy {

class CollectedStream final : public FindStream {
 public:
  // Gets all documents, and the last resume token.
  using Done = std::function<void(const absl::Status&, FoundPage&)>;

  // Beyond `most_bytes`, it takes no further page, and succeeds with what it has.
  CollectedStream(const frames::Call* call, Done done, size_t most_bytes = SIZE_MAX)
      : call_(*call), done_(std::move(done)), most_bytes_(most_bytes) {}

  const frames::Call& call() const override { return call_; }
  void WriteThen(FoundPage page, std::function<void(bool)> then) override {
    Take(page);
    then(bytes_ <= most_bytes_);
  }
  void WriteAndFinish(FoundPage page, absl::Status status) override {
    Take(page);
    Finish(std::move(status));
  }
  void Finish(absl::Status status) override { done_(bytes_ > most_bytes_ ? absl::OkStatus() : status, all_); }

 private:
  void Take(const FoundPage& page) {
    if (bytes_ > most_bytes_) return;
    bytes_ += page.documents.bytes();
    all_.documents.Add(page.documents, 0, page.documents.size());
    if (!page.resume_token.empty()) all_.resume_token = page.resume_token;
  }

  const frames::Call& call_;
  const Done done_;
  const size_t most_bytes_;
  size_t bytes_ = 0;
  FoundPage all_;
};

}  // namespace terrane::proxy
