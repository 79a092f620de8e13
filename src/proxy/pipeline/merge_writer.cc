// $merge: writes results side by side, but those with the same match one after the other.
#include <algorithm>
#include <deque>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_set.h"
#include "absl/strings/str_join.h"
#include "proxy/pipeline/merge_plan.h"
#include "proxy/pipeline/pipeline_writer.h"
#include "terrane/v1/cluster.pb.h"

namespace terrane::proxy {
namespace {

// The operations of one round may have this size. Variables can make them much larger than their results.
constexpr size_t kMergeRoundBytes = size_t{4} << 20;

class MergeWriter final : public PipelineWriter {
 public:
  MergeWriter(const PipelineContext* context, const query::Output& output, int64_t now_ms)
      : PipelineWriter(context, output), output_(output), evaluation_(now_ms, static_cast<uint64_t>(now_ms)) {}

  void Open(const frames::Done& done) override {
    MakeWay(target_, [this, done](const absl::Status& status) {
      if (!status.ok()) return done(status);
      Find(target_, [this, done](const absl::Status& found) { found.ok() ? ChoosePaths(done) : done(found); });
    });
  }

  void Write(std::vector<std::string> results, const frames::Done& done) override {
    results_ = std::move(results);
    if (collection_ != nullptr) return BeginWrites(done);
    // Another client may create the collection first, with a shard key.
    Create(target_, [this, done](const absl::Status& created) {
      if (!created.ok()) return done(created);
      ChoosePaths([this, done](const absl::Status& chosen) { chosen.ok() ? BeginWrites(done) : done(chosen); });
    });
  }

  void Close(const absl::Status& outcome, const frames::Done& done) override { done(outcome); }

 private:
  // Sets on_.
  void ChoosePaths(const frames::Done& done) {
    const std::vector<std::string> usual = IdentifyingPaths(
        collection_ != nullptr && !collection_->looks_unsharded() ? collection_->pattern : document::ShardKeyPattern());
    on_ = output_.on.empty() ? usual : output_.on;
    if (std::is_permutation(on_.begin(), on_.end(), usual.begin(), usual.end())) return done(absl::OkStatus());
    const absl::Status not_unique = InvalidArgument("on must have the fields of a unique index of ", target_,
                                                    ", or these: ", absl::StrJoin(usual, ", "));
    if (collection_ == nullptr) return done(not_unique);
    v1::ListIndexesRequest request;
    request.set_collection(target_);
    const auto listed = [this, not_unique, done](const absl::Status& status, const v1::ListIndexesResponse& list) {
      const auto fits = [this](const v1::IndexInfo& info) {
        return MakesUnique(info.index(), on_) && info.index().collation() == collection_->collation.ToBson();
      };
      done(!status.ok() || std::any_of(list.indexes().begin(), list.indexes().end(), fits) ? status : not_unique);
    };
    Administer<v1::ListIndexesResponse>(request, listed);
  }

  void BeginWrites(const frames::Done& done) {
    for (std::string& result : std::exchange(results_, {})) {
      absl::StatusOr<MergedResult> merged = MergedResult::Make(&output_, on_, std::move(result));
      if (!merged.ok()) return done(merged.status());
      waiting_.push_back(*std::move(merged));
    }
    RunRound(done);
  }

  // Writes the first results that are waiting, up to one whose key has come before.
  void RunRound(const frames::Done& done) {
    if (waiting_.empty()) return done(absl::OkStatus());
    std::vector<v1::BulkOperation> writes;
    absl::flat_hash_set<std::string> keys;
    size_t bytes = 0;
    for (const MergedResult& merged : waiting_) {
      if (bytes >= kMergeRoundBytes || !keys.insert(merged.key()).second) break;
      absl::StatusOr<v1::BulkOperation> write = merged.NextWrite(&evaluation_);
      if (!write.ok()) return done(write.status());
      bytes += writes.emplace_back(*std::move(write)).ByteSizeLong();
    }
    RunOperations(std::move(writes), [this, done](absl::Status status, const std::vector<v1::BulkResult>& outcomes) {
      if (status.ok()) status = EndRound(outcomes);
      status.ok() ? RunRound(done) : done(status);
    });
  }

  absl::Status EndRound(const std::vector<v1::BulkResult>& outcomes) {
    std::vector<MergedResult> again;
    for (const v1::BulkResult& outcome : outcomes) {
      TERRANE_ASSIGN_OR_RETURN(const bool is_done, waiting_.front().IsDoneAfter(outcome));
      if (!is_done) again.push_back(std::move(waiting_.front()));
      waiting_.pop_front();
    }
    for (MergedResult& merged : again) waiting_.push_front(std::move(merged));
    return absl::OkStatus();
  }

  const query::Output& output_;
  document::Evaluation evaluation_;
  std::vector<std::string> on_;
  std::vector<std::string> results_;  // of the call of Write, until the collection is there
  std::deque<MergedResult> waiting_;
};

}  // namespace

std::unique_ptr<PipelineWriter> PipelineWriter::ForMerge(const PipelineContext* context, const query::Output* output,
                                                         int64_t now_ms) {
  return std::make_unique<MergeWriter>(context, *output, now_ms);
}

}  // namespace terrane::proxy
