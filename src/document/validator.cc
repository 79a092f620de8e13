#include "document/validator.h"

#include "common/error_kind.h"
#include "common/status.h"
#include "document/builder.h"
#include "document/extended_json.h"
#include "document/filter/expression_errors.h"
#include "document/search/ranked_filter.h"
#include "document/utf8.h"
#include "document/validate.h"
#include "document/work_meter.h"

namespace terrane::document {

namespace {

absl::StatusOr<Filter> ParseStoredFilter(std::string_view bson, std::optional<int64_t> now_ms = std::nullopt) {
  const WorkScope stored(WorkKind::kStored);
  return Filter::Parse(bson, now_ms);
}

std::string RuleText(const Field& rule) {
  constexpr size_t kLongest = 200;
  return std::string(Utf8Prefix(ToRelaxedJson(Builder().AppendElement(rule.element).Finish()), kLongest));
}

bool MeetsSchema(ValueView value, std::string_view schema) {
  const Builder properties = Builder().Append("properties", Builder().AppendDocument("v", schema));
  const absl::StatusOr<Filter> filter = ParseStoredFilter(Builder().Append("$jsonSchema", properties).Finish());
  return !filter.ok() || filter->Matches(Builder().Append("v", value).Finish());
}

// `prefix` is empty, or the path of the value and a dot.
std::string WhySchemaFails(ValueView value, std::string_view schema, const std::string& prefix) {
  const std::string subject =
      prefix.empty() ? "the document" : StrCat("field '", prefix.substr(0, prefix.size() - 1), "'");
  std::string why = subject + " does not meet its schema";
  for (const Field& keyword : Fields(schema)) {
    if (MeetsSchema(value, Builder().AppendElement(keyword.element).Finish())) continue;
    for (const Field& inner :
         Fields(keyword.value.IsContainer() && value.IsContainer() ? keyword.value.AsDocument() : "")) {
      if (keyword.name == "required" && !FindField(value.AsDocument(), inner.value.AsString()))
        return StrCat("field '", prefix, inner.value.AsString(), "' is required");
      const std::optional<ValueView> property = FindDirect(value.AsDocument(), inner.name);
      if (keyword.name == "properties" && property && !MeetsSchema(*property, inner.value.AsDocument()))
        return WhySchemaFails(*property, inner.value.AsDocument(), StrCat(prefix, inner.name, "."));
    }
    why = StrCat(subject, " does not meet ", RuleText(keyword));
    // This keyword fails without those beside it, so it is the cause only if no other one is.
    if (keyword.name != "additionalProperties") break;
  }
  return why;
}

// As in MongoDB, the document is then invalid, so that a validator that only warns refuses nothing.
absl::StatusOr<bool> InvalidInUnknownZone(absl::StatusOr<bool> valid) {
  if (!valid.ok() && ErrorKindOf(valid.status()) == ErrorKind::kUnknownTimeZone) return false;
  return valid;
}

}  // namespace

absl::StatusOr<Validator> Validator::Parse(std::string_view bson, Collation collation) {
  const absl::StatusOr<Filter> parsed = ParseStoredFilter(bson, /*now_ms=*/1);
  TERRANE_RETURN_IF_ERROR(Annotate(parsed.status(), "validator"));
  if (RankingOf(*parsed) != nullptr) return InvalidArgument("a validator cannot have $text or $near");
  if (FilterHas(bson, kExprErrorsOperator)) return InvalidArgument("a validator cannot have $exprErrors");
  Validator validator;
  validator.bson_ = collation.InFilter(bson);
  validator.collation_ = collation;
  if (absl::StatusOr<Filter> timeless = ParseStoredFilter(validator.bson_); timeless.ok())
    validator.filter_ = *std::move(timeless);
  return validator;
}

absl::StatusOr<bool> Validator::Accepts(std::string_view document, int64_t now_ms) const {
  if (filter_) return InvalidInUnknownZone(filter_->Selects(document));
  TERRANE_ASSIGN_OR_RETURN(const Filter filter, ParseStoredFilter(bson_, now_ms));
  return InvalidInUnknownZone(filter.Selects(document));
}

std::string Validator::WhyNot(std::string_view document, int64_t now_ms) const {
  for (const Field& rule : Fields(bson_)) {
    const auto alone = ParseStoredFilter(collation_.InFilter(Builder().AppendElement(rule.element).Finish()), now_ms);
    if (!alone.ok() || alone->Matches(document)) continue;
    if (rule.name == "$jsonSchema") return WhySchemaFails({Type::kDocument, document}, rule.value.AsDocument(), "");
    const absl::Status failure = alone->Check(document).status();
    return StrCat("it does not match ", RuleText(rule), failure.ok() ? "" : ": ", MessageOf(failure));
  }
  return "it does not match the validator";
}

}  // namespace terrane::document
