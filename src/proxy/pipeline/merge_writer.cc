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

namespace terrane::proxy {
namespace {

// The operations of one round may have this size. Variables can make them much larger than their results.
constexpr size_t kMergeRoundBytes = size_t{4} << 20;

class MergeWriter final : public PipelineWriter {
 public:
  MergeWriter(const PipelineContext* context, const query::Output& output, int64_t now_ms)
      : PipelineWriter(context, output), output_(output), evaluation_(now_ms, static_cast<uint64_t>(now_ms)) {}

  Task<> Open() override {
    TERRANE_CO_RETURN_IF_ERROR(co_await MakeWay());
    TERRANE_CO_RETURN_IF_ERROR(co_await Find(target_));
    co_return co_await ChoosePaths();
  }

  Task<> Write(std::vector<std::string> results) override {
    if (collection_ == nullptr) {
      TERRANE_CO_RETURN_IF_ERROR(co_await Create(target_));
      TERRANE_CO_RETURN_IF_ERROR(co_await ChoosePaths());  // another client may have created it, with a shard key
      TERRANE_CO_RETURN_IF_ERROR(co_await OnExecutor(context_.environment().executor));
    }
    for (std::string& result : results) {
      TERRANE_CO_ASSIGN_OR_RETURN(MergedResult merged, MergedResult::Make(&output_, on_, std::move(result)));
      waiting_.push_back(std::move(merged));
    }
    while (!waiting_.empty()) {
      TERRANE_CO_ASSIGN_OR_RETURN(v1::BulkWriteRequest round, NextRound());
      TERRANE_CO_ASSIGN_OR_RETURN(const std::vector<v1::BulkResult> outcomes, co_await RunOperations(round));
      TERRANE_CO_RETURN_IF_ERROR(EndRound(outcomes));
    }
    co_return absl::OkStatus();
  }

 private:
  // Sets on_.
  Task<> ChoosePaths() {
    const std::vector<std::string> usual = IdentifyingPaths(
        collection_ != nullptr && !collection_->looks_unsharded() ? collection_->pattern : document::ShardKeyPattern());
    on_ = output_.on.empty() ? usual : output_.on;
    if (std::is_permutation(on_.begin(), on_.end(), usual.begin(), usual.end())) co_return absl::OkStatus();
    if (collection_ != nullptr) {
      TERRANE_CO_ASSIGN_OR_RETURN(const std::vector<v1::Index> indexes, co_await IndexesOf(target_));
      for (const v1::Index& index : indexes) {
        if (MakesUnique(index, on_) && index.collation() == collection_->collation.ToBson()) co_return absl::OkStatus();
      }
    }
    co_return InvalidArgument("on must have the fields of a unique index of ", target_,
                              ", or these: ", absl::StrJoin(usual, ", "));
  }

  // The writes of the first results that are waiting, up to one whose key has come before.
  absl::StatusOr<v1::BulkWriteRequest> NextRound() {
    v1::BulkWriteRequest round;
    absl::flat_hash_set<std::string> keys;
    size_t bytes = 0;
    for (const MergedResult& merged : waiting_) {
      if (bytes >= kMergeRoundBytes || !keys.insert(merged.key()).second) break;
      TERRANE_ASSIGN_OR_RETURN(*round.add_operations(), merged.NextWrite(&evaluation_));
      bytes += round.operations().rbegin()->ByteSizeLong();
    }
    return round;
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
  std::deque<MergedResult> waiting_;
};

}  // namespace

std::unique_ptr<PipelineWriter> PipelineWriter::ForMerge(const PipelineContext* context, const query::Output* output,
                                                         int64_t now_ms) {
  return std::make_unique<MergeWriter>(context, *output, now_ms);
}

}  // namespace terrane::proxy
