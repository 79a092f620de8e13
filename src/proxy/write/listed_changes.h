// Applies a statement that changes all matches to documents that the proxy knows by their keys, in their order. This header
// includes gRPC.
//
// Neighbours in the same chunk share a request. Those that alternate between chunks or take values of global indexes share a
// commit (ordered_commit.h). If a document has got another shard key, the shard names it, and the change follows it there.
//
// Each document gets the retry record of the statement. So it is changed once, and after an error all can run again.
#pragma once

#include <deque>
#include <vector>

#include "proxy/write/ordered_commit.h"
#include "proxy/write/shard_write.h"

namespace terrane::proxy {

// Adds `matched`, `modified` and `deleted`.
void AddCountsOfPage(const v1::RetryRecord& counts, v1::RetryRecord* sum);

class ListedChanges {
 public:
  // The arguments must outlive it. The statement has the scope ALL, and is no upsert. `ranges` are those of its plan.
  ListedChanges(const WriteContext* context, const v1::WriteStatement* statement, const std::vector<KeyRange>* ranges)
      : context_(*context), statement_(*statement), ranges_(*ranges) {}

  void Add(v1::ListedMatch match) { left_.push_back({std::move(match)}); }
  // Adds the documents that a page has deferred or could not find under their keys.
  void AddLeftOut(const v1::WriteResult& page) { AddLeftOut(page, {}); }
  // Adds to `counts`, also before an error.
  Task<> Run(v1::RetryRecord* counts);
  // Whether it has got past a document.
  bool has_begun() const { return has_begun_; }

 private:
  struct Match {
    v1::ListedMatch listed;
    bool is_deferred = false;  // it needs a transaction
  };
  using Listed = google::protobuf::RepeatedPtrField<v1::ListedMatch>;

  void AddLeftOut(const v1::WriteResult& page, const Listed& sent);
  Write WriteOf(const v1::ListedMatch& match) const;
  bool Alternates() const;
  // These take what they have done out of left_. False: it has tried nothing.
  Task<absl::StatusOr<bool>> CommitFirst(v1::RetryRecord* counts);
  Task<> ChangeDeferred(v1::RetryRecord* counts);
  Task<> SendPage(v1::RetryRecord* counts);
  void Drop(size_t done);

  const WriteContext& context_;
  const v1::WriteStatement& statement_;
  const std::vector<KeyRange>& ranges_;
  std::deque<Match> left_;
  CommitSize size_;
  bool has_begun_ = false;
};

}  // namespace terrane::proxy
