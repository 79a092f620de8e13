// $graphLookup: follows references through a collection, breadth first, and adds all that it reaches to each document.
//
// One search reads the matches of all keys of a level. The stage remembers them by key for the later documents.
#include <deque>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/container/flat_hash_set.h"
#include "common/base/status.h"
#include "document/builder.h"
#include "document/key_encoding.h"
#include "document/pipeline/field_path.h"
#include "document/pipeline/lookup_plan.h"
#include "document/pipeline/options.h"

namespace terrane::query {
namespace {

using document::Type;
using document::Value;
using document::ValueView;

constexpr size_t kGraphKeyBytes = size_t{1} << 20;  // of one search
constexpr int64_t kGraphEntryBytes = 64;            // that a key or a document costs besides its own
constexpr int64_t kPartForGraph = 6;                // of the pipeline's memory limit, between two documents

struct GraphPlan final : SourcePlan {
  std::unique_ptr<Source> MakeSource(const Step& step, FlowState* state, std::unique_ptr<Source> input) const override;
  document::FieldSet Needs(document::FieldSet later) const override { return later.Add(start); }

  std::string from;
  document::Expression start;
  std::string from_path;
  std::string to_path;
  std::string depth_path;  // empty: none
  int64_t max_depth = INT64_MAX;
  Pipeline restriction;
};

class GraphSource final : public Source {
 public:
  GraphSource(const Step& step, const GraphPlan& plan, FlowState* state, std::unique_ptr<Source> input)
      : step_(step),
        plan_(plan),
        state_(*state),
        input_(std::move(input)),
        walk_memory_(&state->run),
        known_memory_(&state->run) {}

  absl::StatusOr<Pulled> Pull(std::string* document) override {
    if (walk_.document.empty()) {
      TERRANE_ASSIGN_OR_RETURN(const Pulled pulled, input_->Pull(document));
      if (pulled != Pulled::kDocument) return pulled;
      if (state_.HasChanged(&changes_)) Forget();
      TERRANE_RETURN_IF_ERROR(Annotate(Begin(*document), step_.label));
    }
    while (!walk_.next.empty()) {
      const absl::StatusOr<bool> continues = Advance();
      if (!continues.ok()) return Annotate(continues.status(), step_.label);
      TERRANE_RETURN_IF_ERROR(state_.run.CheckMemory(step_.label));
      if (!*continues || state_.ShouldPause()) return Pulled::kWaiting;
    }
    *document = WithField(walk_.document, plan_.joined_path, Value(Type::kArray, walk_.results.Finish()));
    walk_ = Walk();
    walk_memory_.Set(0);
    if (known_memory_.bytes() > state_.run.max_memory_bytes / kPartForGraph) Forget();
    TERRANE_RETURN_IF_ERROR(Annotate(CheckLevels(*document), step_.label));
    return Pulled::kDocument;
  }

 private:
  struct Reference {
    Value value;
    std::string key;
    int64_t depth = 0;
  };
  struct Walk {
    std::string document;  // empty: there is none
    std::deque<Reference> next;
    absl::flat_hash_set<std::string> keys;  // that have been in `next`
    absl::flat_hash_set<std::string> ids;   // of the results
    document::ArrayBuilder results;
  };
  using Matches = absl::flat_hash_map<std::string, std::vector<std::shared_ptr<const std::string>>>;

  void Forget() {
    known_.clear();
    known_memory_.Set(0);
  }

  absl::Status Begin(std::string_view document) {
    walk_.document = document;
    state_.run.evaluation.Begin(walk_.document);
    TERRANE_ASSIGN_OR_RETURN(const std::optional<ValueView> start, plan_.start.Evaluate(&state_.run.evaluation));
    if (start) Follow(*start, 0);
    return absl::OkStatus();
  }

  // An array counts by its elements.
  void Follow(ValueView value, int64_t depth) {
    const auto add = [&](ValueView one) {
      std::string key = state_.run.collation().EncodeKey(one);
      if (!walk_.keys.insert(key).second) return;
      walk_memory_.Add(kGraphEntryBytes + std::ssize(key));
      walk_.next.push_back({Value(one), std::move(key), depth});
    };
    if (value.type() != Type::kArray) return add(value);
    for (const document::Field& element : document::Fields(value.AsDocument())) add(element.value);
  }

  // Returns false if it must wait.
  absl::StatusOr<bool> Advance() {
    TERRANE_RETURN_IF_ERROR(state_.run.Continue());
    if (search_ != nullptr) return ReadMatch();
    const auto found = known_.find(walk_.next.front().key);
    if (found == known_.end()) {
      TERRANE_RETURN_IF_ERROR(BeginSearch());
      return true;
    }
    for (const auto& match : found->second) Visit(*match, walk_.next.front().depth);
    walk_.next.pop_front();
    return true;
  }

  void Visit(std::string_view match, int64_t depth) {
    const ValueView id = document::FindDirect(match, "_id").value_or(ValueView(Type::kDocument, match));
    if (!walk_.ids.insert(document::EncodeKey(id)).second) return;
    walk_.results.AddDocument(plan_.depth_path.empty() ? std::string(match)
                                                       : WithField(match, plan_.depth_path, Value::Int64(depth)));
    walk_memory_.Add(kGraphEntryBytes + std::ssize(match) + std::ssize(plan_.depth_path));
    if (depth == plan_.max_depth) return;
    for (const ValueView value : ValuesAt(match, plan_.from_path)) Follow(value, depth + 1);
  }

  absl::Status BeginSearch() {
    std::vector<Value> values;
    size_t bytes = 0;
    for (auto next = walk_.next.begin(); next != walk_.next.end() && bytes < kGraphKeyBytes; ++next) {
      if (known_.contains(next->key)) continue;
      coming_.try_emplace(next->key);
      values.push_back(next->value);
      bytes += kGraphEntryBytes + next->key.size();
    }
    known_memory_.Add(static_cast<int64_t>(bytes));
    TERRANE_ASSIGN_OR_RETURN(const Pipeline pipeline,
                             plan_.restriction.WithFirstMatch(FilterOfKeys(plan_.to_path, values)));
    search_ = OpenPipeline(pipeline, plan_.from, &state_);
    return absl::OkStatus();
  }

  absl::StatusOr<bool> ReadMatch() {
    const auto match = std::make_shared<std::string>();
    TERRANE_ASSIGN_OR_RETURN(const Pulled pulled, search_->Pull(match.get()));
    if (pulled == Pulled::kEnd) {
      search_.reset();
      known_.merge(coming_);
    }
    if (pulled != Pulled::kDocument) return pulled == Pulled::kEnd;
    // Unlike in a filter, null does not match a missing field.
    const auto file_under = [&](ValueView value) {
      const auto found = coming_.find(state_.run.collation().EncodeKey(value));
      if (found == coming_.end()) return;
      known_memory_.Add(kGraphEntryBytes + (match.use_count() == 1 ? std::ssize(*match) : 0));
      found->second.emplace_back(match);
    };
    for (const ValueView value : ValuesAt(*match, plan_.to_path)) {
      file_under(value);
      if (value.type() != Type::kArray) continue;
      for (const document::Field& element : document::Fields(value.AsDocument())) file_under(element.value);
    }
    return true;
  }

  const Step& step_;
  const GraphPlan& plan_;
  FlowState& state_;
  const std::unique_ptr<Source> input_;
  Walk walk_;
  HeldMemory walk_memory_;
  std::unique_ptr<Source> search_;
  Matches coming_;  // of search_
  Matches known_;
  HeldMemory known_memory_;
  uint64_t changes_ = 0;  // as in Pace
};

std::unique_ptr<Source> GraphPlan::MakeSource(const Step& step, FlowState* state, std::unique_ptr<Source> input) const {
  return std::make_unique<GraphSource>(step, *this, state, std::move(input));
}

}  // namespace

ParsedSource ParseGraphLookup(ValueView operand, int64_t now_ms) {
  Options options(operand, {"from", "startWith", "connectFromField", "connectToField", "as", "maxDepth?", "depthField?",
                            "restrictSearchWithMatch?"});
  auto plan = std::make_shared<GraphPlan>();
  plan->from = options.Text("from").value_or("");
  plan->from_path = options.Path("connectFromField").value_or("");
  plan->to_path = options.Path("connectToField").value_or("");
  plan->joined_path = options.Path("as").value_or("");
  plan->depth_path = options.Path("depthField").value_or("");
  document::ArrayBuilder stages;
  if (const auto filter = options.Object("restrictSearchWithMatch"))
    stages.Add(document::Builder().AppendDocument("$match", *filter));
  TERRANE_RETURN_IF_ERROR(options.status());
  if (plan->from.empty()) return InvalidArgument("needs the name of a collection in 'from'");
  if (const auto depth = options.Any("maxDepth")) plan->max_depth = depth->ToInt64().value_or(-1);
  if (plan->max_depth < 0) return InvalidArgument("maxDepth must be a whole number that is not negative");
  TERRANE_ASSIGN_OR_RETURN(plan->start, document::Expression::Parse(*options.Any("startWith")));
  TERRANE_ASSIGN_OR_RETURN(plan->restriction, plan->AddPipeline("restrictSearchWithMatch", stages.Finish(), now_ms));
  plan->collections.push_back(plan->from);
  return plan;
}

}  // namespace terrane::query
