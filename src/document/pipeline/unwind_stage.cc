// $unwind: a document for each element of an array.
#include <optional>
#include <string>

#include "common/base/status.h"
#include "document/pipeline/field_path.h"
#include "document/pipeline/stage.h"
#include "document/projection/shared_document.h"

namespace terrane::query {
namespace {

using document::Field;
using document::Fields;
using document::Type;
using document::Value;
using document::ValueView;

class UnwindStage : public Stage {
 public:
  UnwindStage(const Step& step, RunState* state, Stage* next)
      : Stage(next), unwind_(*step.As<Unwind>()), state_(state) {}

  absl::Status Add(std::string_view document) override {
    absl::Status status = PassAll(document);
    document::ReleaseIfLarge(&changed_);
    document::ReleaseIfLarge(&numbered_);
    return status;
  }

 private:
  absl::Status PassAll(std::string_view document) {
    const std::optional<ValueView> value = document::FindField(document, unwind_.path);
    const bool is_array = value && value->type() == Type::kArray;
    const bool is_empty = !value || value->type() == Type::kNull || value->type() == Type::kUndefined ||
                          (is_array && Fields(value->AsDocument()).begin() == std::default_sentinel);
    if (is_empty && !unwind_.keeps_empty) return absl::OkStatus();
    if (is_empty || !is_array) return Pass(document, is_array, std::nullopt, std::nullopt);
    int64_t index = 0;
    for (const Field& element : Fields(value->AsDocument())) {
      if (!next_->wants_more()) break;
      TERRANE_RETURN_IF_ERROR(state_->Continue());
      TERRANE_RETURN_IF_ERROR(Pass(document, true, element.value, index++));
    }
    return absl::OkStatus();
  }

  // `changes`: whether the field gets another value, or goes if `element` is nullopt.
  absl::Status Pass(std::string_view document, bool changes, std::optional<ValueView> element,
                    std::optional<int64_t> index) {
    if (changes) {
      changed_.clear();
      AppendWithField(document, unwind_.path, element, &changed_);
      document = changed_;
    }
    if (unwind_.index_field.empty()) return next_->Add(document);
    numbered_.clear();
    AppendWithField(document, unwind_.index_field, index ? Value::Int64(*index) : Value(), &numbered_);
    return next_->Add(numbered_);
  }

  const Unwind& unwind_;
  RunState* const state_;
  std::string changed_;
  std::string numbered_;
};

}  // namespace

std::unique_ptr<Stage> MakeUnwindStage(const Step& step, RunState* state, Stage* next) {
  return std::make_unique<UnwindStage>(step, state, next);
}

}  // namespace terrane::query
