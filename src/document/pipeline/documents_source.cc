// $documents: begins a pipeline with the objects of an array.
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "common/base/status.h"
#include "document/builder.h"
#include "document/pipeline/source.h"

namespace terrane::query {
namespace {

class DocumentsSource final : public Source {
 public:
  DocumentsSource(const Step& step, const document::Expression& array, RunState* state)
      : step_(step), expression_(array), state_(state), held_(state) {}

  absl::StatusOr<Pulled> Pull(std::string* document) override {
    if (documents_ == nullptr) TERRANE_RETURN_IF_ERROR(Evaluate());
    return documents_->Pull(document);
  }

 private:
  absl::Status Evaluate() {
    static const std::string no_fields = document::Builder().Finish();
    state_->evaluation.Begin(no_fields);
    const absl::StatusOr<std::optional<document::ValueView>> value = expression_.Evaluate(&state_->evaluation);
    if (!value.ok()) return Annotate(value.status(), step_.label);
    const auto wrong = [this] { return InvalidArgument(step_.label, ": needs an array of objects"); };
    if (!*value || (*value)->type() != document::Type::kArray) return wrong();
    array_ = (*value)->AsDocument();
    std::vector<std::string_view> documents;
    for (const document::Field& element : document::Fields(array_)) {
      if (element.value.type() != document::Type::kDocument) return wrong();
      documents.push_back(element.value.AsDocument());
    }
    held_.Set(static_cast<int64_t>(array_.size() + documents.size() * sizeof(std::string_view)));
    documents_ = SourceOf(std::move(documents));
    return state_->CheckMemory(step_.label);
  }

  const Step& step_;
  const document::Expression& expression_;
  RunState* const state_;
  HeldMemory held_;
  std::string array_;
  std::unique_ptr<Source> documents_;
};

struct DocumentsPlan final : SourcePlan {
  std::unique_ptr<Source> MakeSource(const Step& step, FlowState* state, std::unique_ptr<Source>) const override {
    return std::make_unique<DocumentsSource>(step, array, &state->run);
  }
  document::FieldSet Needs(document::FieldSet /*later*/) const override { return {}; }

  document::Expression array;
};

}  // namespace

ParsedSource ParseDocuments(document::ValueView operand) {
  auto plan = std::make_shared<DocumentsPlan>();
  TERRANE_ASSIGN_OR_RETURN(plan->array, document::Expression::Parse(operand));
  return plan;
}

}  // namespace terrane::query
