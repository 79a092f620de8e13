// $unionWith: gives its input, and then the results of a pipeline over another collection.
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "common/base/status.h"
#include "document/pipeline/options.h"
#include "document/pipeline/source.h"

namespace terrane::query {
namespace {

struct UnionPlan final : SourcePlan {
  std::unique_ptr<Source> MakeSource(const Step& step, FlowState* state, std::unique_ptr<Source> input) const override;
  document::FieldSet Needs(document::FieldSet later) const override { return later; }

  std::string collection;
  Pipeline pipeline;
};

class UnionSource final : public Source {
 public:
  UnionSource(const Step& step, const UnionPlan& plan, FlowState* state, std::unique_ptr<Source> input)
      : step_(step), plan_(plan), state_(state), input_(std::move(input)) {}

  absl::StatusOr<Pulled> Pull(std::string* document) override {
    if (input_ != nullptr) {
      TERRANE_ASSIGN_OR_RETURN(const Pulled pulled, input_->Pull(document));
      if (pulled != Pulled::kEnd) return pulled;
      input_.reset();
      other_ = OpenPipeline(plan_.pipeline, plan_.collection, state_);
    }
    const absl::StatusOr<Pulled> pulled = other_->Pull(document);
    return pulled.ok() ? pulled : Annotate(pulled.status(), step_.label);
  }

 private:
  const Step& step_;
  const UnionPlan& plan_;
  FlowState* const state_;
  std::unique_ptr<Source> input_;  // null: it has ended
  std::unique_ptr<Source> other_;
};

std::unique_ptr<Source> UnionPlan::MakeSource(const Step& step, FlowState* state, std::unique_ptr<Source> input) const {
  return std::make_unique<UnionSource>(step, *this, state, std::move(input));
}

}  // namespace

ParsedSource ParseUnionWith(document::ValueView operand, int64_t now_ms) {
  auto plan = std::make_shared<UnionPlan>();
  if (operand.type() == document::Type::kString) {
    plan->collection = operand.AsString();
  } else {
    Options options(operand, {"coll?", "pipeline?"});
    plan->collection = options.Text("coll").value_or("");
    const std::optional<std::string_view> stages = options.Array("pipeline");
    TERRANE_RETURN_IF_ERROR(options.status());
    if (stages) {
      TERRANE_ASSIGN_OR_RETURN(plan->pipeline, plan->AddPipeline("pipeline", *stages, now_ms));
    }
  }
  TERRANE_RETURN_IF_ERROR(CheckOtherCollection("coll", plan->collection, plan->pipeline));
  if (!plan->pipeline.makes_documents()) plan->collections.push_back(plan->collection);
  return plan;
}

}  // namespace terrane::query
