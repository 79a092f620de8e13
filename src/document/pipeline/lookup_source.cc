// $lookup: adds the results of a search in another collection to each document.
//
// Asking the shards for each document would be slow. So the stage gathers a batch of documents, reads the candidates for
// all of them at once, and runs each search over those. If searches have no keys, the candidates serve all batches. If
// the candidates take too much memory, each search of the batch goes to the shards, and later batches are smaller.
//
// A selective search can be much cheaper than its candidates, if an index serves it. So the stage reads only as many of
// them as the searches would cost. If the shards then examine much for each search, it tries the candidates again.
//
// If the first stages use no variable, their results are the candidates of all searches.
#include <algorithm>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/container/flat_hash_set.h"
#include "common/base/status.h"
#include "document/builder.h"
#include "document/key_encoding.h"
#include "document/pipeline/field_path.h"
#include "document/pipeline/lookup_candidates.h"
#include "document/pipeline/lookup_plan.h"
#include "document/search/meta.h"

namespace terrane::query {
namespace {

using document::Value;

constexpr int64_t kLookupBatchDocuments = 1000;
constexpr int64_t kLookupBatchBytes = 1 << 20;
// Parts of the pipeline's memory limit.
constexpr int64_t kPartForCandidates = 6;
constexpr int64_t kPartForCommonResults = 2;
constexpr int64_t kPartForKnownResults = 25;
// Costs, in candidates that come from the shards.
constexpr int64_t kCostOfIndexedSearch = 30;
constexpr int64_t kExaminedForOneCandidate = 5;  // on the shards
constexpr int64_t kTestsForOneCandidate = 20;    // in memory

class LookupSource final : public Source {
 public:
  LookupSource(const Step& step, const LookupPlan& plan, FlowState* state, std::unique_ptr<Source> input)
      : step_(step),
        plan_(plan),
        state_(*state),
        input_(std::move(input)),
        next_batch_(std::min(kLookupBatchDocuments, step.needed.value_or(kLookupBatchDocuments))),
        batch_memory_(&state->run),
        results_memory_(&state->run),
        known_memory_(&state->run) {}

  absl::StatusOr<Pulled> Pull(std::string* document) override {
    if (coming_results_ == nullptr && state_.HasChanged(&changes_))
      TERRANE_RETURN_IF_ERROR(Annotate(Forget(), step_.label));
    if (is_gathering_) {
      TERRANE_ASSIGN_OR_RETURN(const bool gathered, Gather());
      if (!gathered) return Pulled::kWaiting;
    }
    if (batch_.empty()) return Pulled::kEnd;
    const absl::StatusOr<bool> joined = JoinFirst(document);
    if (!joined.ok()) return Annotate(joined.status(), step_.label);
    TERRANE_RETURN_IF_ERROR(state_.run.CheckMemory(step_.label));
    return *joined ? Pulled::kDocument : Pulled::kWaiting;
  }

 private:
  struct Waiting {
    std::string document;
    LookupSearch search;
    std::string signature;  // the same for equal searches
  };

  absl::Status Forget() {
    known_.clear();
    known_memory_.Set(0);
    coming_candidates_.reset();
    candidates_.reset();
    return is_gathering_ ? absl::OkStatus() : AskForCandidates();
  }

  int64_t SizeOfBatch() {
    const int64_t most = std::min(next_batch_, batch_limit_);
    const Pace* const pace = state_.pace();
    if (pace == nullptr) return most;
    if (std::exchange(paced_batch_, pace->batch) != pace->batch) gathered_ = 0;
    return std::min(most, pace->documents.Next(gathered_));
  }

  // The functions that return a bool return false if they must wait.
  absl::StatusOr<bool> Gather() {
    const int64_t size = SizeOfBatch();
    while (input_ != nullptr && std::ssize(batch_) < size && batch_memory_.bytes() < kLookupBatchBytes) {
      std::string document;
      TERRANE_ASSIGN_OR_RETURN(const Pulled pulled, input_->Pull(&document));
      if (pulled == Pulled::kWaiting) return false;
      if (pulled == Pulled::kEnd) input_.reset();
      if (pulled == Pulled::kDocument) TERRANE_RETURN_IF_ERROR(Annotate(AddToBatch(std::move(document)), step_.label));
    }
    is_gathering_ = false;
    gathered_ += std::ssize(batch_);
    next_batch_ = std::min(4 * next_batch_, kLookupBatchDocuments);
    TERRANE_RETURN_IF_ERROR(Annotate(AskForCandidates(), step_.label));
    return true;
  }

  absl::Status AddToBatch(std::string document) {
    TERRANE_ASSIGN_OR_RETURN(LookupSearch search, plan_.SearchFor(document, &state_.run.evaluation));
    std::string signature = search.variables;
    if (!plan_.local_path.empty()) {
      for (const Value& key : *search.keys.front()) document::AppendKey(key, &signature);
    }
    batch_memory_.Add(static_cast<int64_t>(sizeof(Waiting) + document.size() + 2 * signature.size()));
    batch_.push_back({std::move(document), std::move(search), std::move(signature)});
    return absl::OkStatus();
  }

  absl::Status AskForCandidates() {
    if (plan_.pipeline.ranked_filter() != nullptr) return absl::OkStatus();
    const bool searches_differ = plan_.let || !plan_.keys.empty();
    if (!searches_differ || (plan_.pipeline.makes_documents() && !plan_.common) || candidates_ || prefers_searches_ ||
        batch_.size() < 2)
      return absl::OkStatus();
    KeyValues values;
    if (!plan_.has_fixed_candidates()) {
      ChooseKeys();
      if (chosen_keys_.empty()) return absl::OkStatus();
      values = ValuesOfBatch();
    }
    if (plan_.IsSelective() && !plan_.common && state_.host != nullptr) candidates_left_ = CostOfSearches();
    TERRANE_ASSIGN_OR_RETURN(const Pipeline pipeline, plan_.CandidatesFor(values, candidates_left_));
    candidates_.emplace(plan_.keys, &state_.run);
    coming_candidates_ = OpenPipeline(pipeline, plan_.from, &state_);
    return absl::OkStatus();
  }

  int64_t CostOfSearches() const {
    absl::flat_hash_set<std::string_view> different;
    for (const Waiting& one : batch_) different.insert(one.signature);
    const int64_t searches = std::ssize(different);
    // Without keys, each search tests all candidates.
    return cost_of_search_ * (plan_.keys.empty() ? std::min(searches, kTestsForOneCandidate) : searches);
  }

  absl::Status LearnCostOfSearch() {
    const int64_t cost = (state_.host->Examined() - examined_before_) / kExaminedForOneCandidate;
    // One costly search may be an exception.
    const int64_t usual = std::min(cost, std::exchange(last_cost_, cost));
    if (usual < 8 * cost_of_search_) return absl::OkStatus();
    cost_of_search_ = usual;
    prefers_searches_ = false;
    return AskForCandidates();
  }

  // Takes the keys for which the most searches of the batch have values.
  void ChooseKeys() {
    chosen_keys_.clear();
    ptrdiff_t most = 1;
    for (size_t key = 0; key < plan_.keys.size(); ++key) {
      const auto count =
          std::ranges::count_if(batch_, [key](const Waiting& one) { return one.search.keys[key].has_value(); });
      if (count > most) chosen_keys_.clear();
      if (count >= most) chosen_keys_.push_back(key);
      most = std::max(most, count);
    }
  }

  bool HasChosenKeys(const LookupSearch& search) const {
    return std::ranges::all_of(chosen_keys_, [&search](size_t key) { return search.keys[key].has_value(); });
  }

  KeyValues ValuesOfBatch() const {
    KeyValues values(plan_.keys.size());
    for (const size_t key : chosen_keys_) {
      std::vector<Value>& different = values[key].emplace();
      absl::flat_hash_set<std::string> seen;
      for (const Waiting& one : batch_) {
        if (!HasChosenKeys(one.search)) continue;
        for (const Value& value : *one.search.keys[key]) {
          if (seen.insert(document::EncodeKey(value)).second) different.push_back(value);
        }
      }
    }
    return values;
  }

  absl::StatusOr<bool> ReadCandidates() {
    const RunState& run = state_.run;
    while (coming_candidates_ != nullptr) {
      std::string document;
      TERRANE_ASSIGN_OR_RETURN(const Pulled pulled, coming_candidates_->Pull(&document));
      if (pulled == Pulled::kWaiting) return false;
      if (pulled == Pulled::kEnd) break;
      prefers_searches_ = candidates_left_ && --*candidates_left_ == 0;
      if (prefers_searches_) {
        candidates_.reset();
        break;
      }
      candidates_->Add(std::move(document));
      const bool others_need_room = run.memory_bytes > run.max_memory_bytes - run.max_memory_bytes / 4;
      const int64_t most = run.max_memory_bytes / (plan_.common ? kPartForCommonResults : kPartForCandidates);
      if (candidates_->bytes() <= most && !others_need_room) continue;
      candidates_.reset();
      batch_limit_ = plan_.has_fixed_candidates() ? 1 : std::max<int64_t>(static_cast<int64_t>(batch_.size()) / 4, 1);
      break;
    }
    coming_candidates_.reset();
    return true;
  }

  absl::StatusOr<bool> JoinFirst(std::string* document) {
    TERRANE_ASSIGN_OR_RETURN(const bool has_candidates, ReadCandidates());
    if (!has_candidates || state_.ShouldPause()) return false;
    TERRANE_RETURN_IF_ERROR(state_.run.Continue());
    const Waiting& first = batch_.front();
    if (!known_.contains(first.signature)) {
      TERRANE_ASSIGN_OR_RETURN(const bool found, Search(first));
      if (!found) return false;
      if (!part_.empty()) {
        *document =
            WithField(first.document, plan_.joined_path, Value(document::Type::kArray, std::exchange(part_, "")));
        TERRANE_RETURN_IF_ERROR(CheckLevels(*document));
        return true;
      }
    }
    const document::ValueView results(document::Type::kArray, known_.at(first.signature));
    *document = WithField(first.document, plan_.joined_path, results);
    if (std::exchange(has_parts_, false) || plan_.is_random ||
        known_memory_.bytes() > state_.run.max_memory_bytes / kPartForKnownResults) {
      known_.clear();
      known_memory_.Set(0);
    }
    batch_.pop_front();
    if (batch_.empty()) {
      is_gathering_ = true;
      batch_memory_.Set(0);
      if (!plan_.has_fixed_candidates()) candidates_.reset();
    }
    TERRANE_RETURN_IF_ERROR(CheckLevels(*document));
    return true;
  }

  // Adds the results of the search to known_, or sets part_ to some of them.
  absl::StatusOr<bool> Search(const Waiting& one) {
    if (coming_results_ == nullptr) {
      const bool is_covered = candidates_ && HasChosenKeys(one.search);
      TERRANE_ASSIGN_OR_RETURN(const Pipeline pipeline,
                               is_covered ? plan_.OverCandidates(one.search) : plan_.OverCollection(one.search));
      if (prefers_searches_) examined_before_ = state_.host->Examined();
      coming_results_ = is_covered ? PipeThrough(pipeline, SourceOf(candidates_->For(one.search)), &state_)
                                   : OpenPipeline(pipeline, plan_.from, &state_);
    }
    for (std::string result;;) {
      if (!part_.empty()) return true;
      TERRANE_ASSIGN_OR_RETURN(const Pulled pulled, coming_results_->Pull(&result));
      if (pulled == Pulled::kWaiting) return false;
      if (pulled == Pulled::kEnd) break;
      document::DropMeta(&result);
      if (step_.is_unwound && results_memory_.bytes() > kLookupBatchBytes) {
        part_ = std::exchange(results_, {}).Finish();
        has_parts_ = true;
        results_memory_.Set(0);
      }
      results_.AddDocument(result);
      results_memory_.Add(static_cast<int64_t>(result.size()));
      TERRANE_RETURN_IF_ERROR(state_.run.CheckMemory("the matches of one document"));
    }
    coming_results_.reset();
    const auto entry = known_.emplace(one.signature, std::exchange(results_, {}).Finish()).first;
    results_memory_.Set(0);
    known_memory_.Add(static_cast<int64_t>(sizeof(*entry) + entry->first.size() + entry->second.size()));
    if (prefers_searches_) TERRANE_RETURN_IF_ERROR(LearnCostOfSearch());
    return true;
  }

  const Step& step_;
  const LookupPlan& plan_;
  FlowState& state_;
  std::unique_ptr<Source> input_;  // null: it has ended
  bool is_gathering_ = true;
  int64_t next_batch_;
  int64_t batch_limit_ = kLookupBatchDocuments;
  uint64_t changes_ = 0;  // this field and the next: as in Pace
  uint64_t paced_batch_ = 0;
  int64_t gathered_ = 0;  // for that batch
  std::deque<Waiting> batch_;
  HeldMemory batch_memory_;
  std::optional<LookupCandidates> candidates_;
  std::vector<size_t> chosen_keys_;  // by which they were read
  std::unique_ptr<Source> coming_candidates_;
  std::optional<int64_t> candidates_left_;  // until the searches would have been cheaper
  bool prefers_searches_ = false;
  int64_t cost_of_search_ = kCostOfIndexedSearch;
  int64_t last_cost_ = 0;
  int64_t examined_before_ = 0;  // the search at hand
  // Of the first document of the batch.
  std::unique_ptr<Source> coming_results_;
  document::ArrayBuilder results_;
  HeldMemory results_memory_;
  std::string part_;
  bool has_parts_ = false;  // known_ gets only the last one
  // The arrays that the last searches have found, by their signatures.
  absl::flat_hash_map<std::string, std::string> known_;
  HeldMemory known_memory_;
};

}  // namespace

std::unique_ptr<Source> LookupPlan::MakeSource(const Step& step, FlowState* state,
                                               std::unique_ptr<Source> input) const {
  return std::make_unique<LookupSource>(step, *this, state, std::move(input));
}

}  // namespace terrane::query
