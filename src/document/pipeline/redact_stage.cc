// $redact: an expression decides for a document, and for each object in it, whether it stays.
#include <string>
#include <utility>

#include "common/base/mistake.h"
#include "common/base/status.h"
#include "document/bytes.h"
#include "document/pipeline/stage.h"

namespace terrane::query {
namespace {

using document::Type;
using document::Value;
using document::ValueView;

class RedactStage final : public Stage {
 public:
  RedactStage(const Step& step, RunState* state, Stage* next) : Stage(next), step_(step), state_(*state) {}

  absl::Status Add(std::string_view document) override {
    const absl::StatusOr<const Value*> decision = Decide(document, {Type::kDocument, document});
    if (!decision.ok()) return Annotate(decision.status(), step_.label);
    if (*decision != &descend_) return *decision == &keep_ ? next_->Add(document) : absl::OkStatus();
    std::string rest;
    TERRANE_RETURN_IF_ERROR(Annotate(Descend(document, {Type::kDocument, document}, &rest), step_.label));
    return next_->Add(rest);
  }

 private:
  // Returns one of the three members.
  absl::StatusOr<const Value*> Decide(std::string_view root, ValueView value) {
    if (value.type() != Type::kDocument) return value.type() == Type::kArray ? &descend_ : &keep_;
    TERRANE_RETURN_IF_ERROR(state_.Continue());
    document::Evaluation& evaluation = state_.evaluation;
    evaluation.Begin(root);
    size_t number = 0;
    for (const ValueView variable : {value, keep_.view(), prune_.view(), descend_.view()})
      evaluation.variable(number++) = variable;
    TERRANE_ASSIGN_OR_RETURN(const std::optional<ValueView> result, step_.As<Redact>()->decision.Evaluate(&evaluation));
    for (const Value* decision : {&keep_, &prune_, &descend_}) {
      if (result && Equal(*result, *decision)) return decision;
    }
    return Mistaken({Flaw::kValue, "", "$redact"}, "the expression must give $$KEEP, $$PRUNE or $$DESCEND");
  }

  // Appends what stays of the value. False: nothing does.
  absl::StatusOr<bool> Append(std::string_view root, ValueView value, std::string* out) {
    TERRANE_ASSIGN_OR_RETURN(const Value* decision, Decide(root, value));
    if (decision == &keep_) out->append(value.bytes());
    if (decision == &descend_) TERRANE_RETURN_IF_ERROR(Descend(root, value, out));
    return decision != &prune_;
  }

  absl::Status Descend(std::string_view root, ValueView value, std::string* out) {
    const size_t start = document::OpenDocument(out);
    size_t kept = 0;
    for (const document::Field& field : document::Fields(value.AsDocument())) {
      const size_t before = out->size();
      const std::string index = std::to_string(kept);
      document::AppendElementHead(static_cast<uint8_t>(field.value.type()),
                                  value.type() == Type::kArray ? index : field.name, out);
      TERRANE_ASSIGN_OR_RETURN(const bool stays, Append(root, field.value, out));
      if (stays) {
        ++kept;
      } else {
        out->resize(before);
      }
    }
    document::CloseDocument(start, out);
    return absl::OkStatus();
  }

  const Step& step_;
  RunState& state_;
  const Value keep_ = Value::String("keep");
  const Value prune_ = Value::String("prune");
  const Value descend_ = Value::String("descend");
};

}  // namespace

absl::StatusOr<Redact> ParseRedact(ValueView operand) {
  absl::StatusOr<document::Expression> decision =
      document::Expression::Parse(operand, {"CURRENT", "KEEP", "PRUNE", "DESCEND"});
  if (!decision.ok()) return decision.status();
  return Redact{*std::move(decision)};
}

std::unique_ptr<Stage> MakeRedactStage(const Step& step, RunState* state, Stage* next) {
  return std::make_unique<RedactStage>(step, state, next);
}

}  // namespace terrane::query
