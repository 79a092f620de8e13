#include "document/validator.h"

#include "common/base/error_kind.h"
#include "common/base/status.h"
#include "document/backtracking_pattern.h"
#include "document/broken_rules.h"
#include "document/filter/expression_errors.h"
#include "document/search/ranked_filter.h"
#include "document/validate.h"
#include "document/work_meter.h"

namespace terrane::document {

namespace {

absl::StatusOr<Filter> ParseStoredFilter(std::string_view bson, std::optional<int64_t> now_ms = std::nullopt) {
  const WorkScope stored(WorkKind::kStored);
  return Filter::Parse(bson, now_ms);
}

// As in MongoDB, the document is then invalid, so that a validator that only warns refuses nothing.
absl::StatusOr<bool> InvalidInUnknownZone(absl::StatusOr<bool> valid) {
  if (!valid.ok() && ErrorKindOf(valid.status()) == ErrorKind::kUnknownTimeZone) return false;
  return valid;
}

}  // namespace

absl::StatusOr<Validator> Validator::Parse(std::string_view bson, Collation collation) {
  TERRANE_RETURN_IF_ERROR(Annotate(ValidateStrictStructure(bson), "validator"));
  const absl::StatusOr<Filter> parsed = ParseStoredFilter(bson, /*now_ms=*/1);
  TERRANE_RETURN_IF_ERROR(Annotate(parsed.status(), "validator"));
  if (RankingOf(*parsed) != nullptr) return InvalidArgument("a validator cannot have $text or $near");
  if (FilterHas(bson, kExprErrorsOperator)) return InvalidArgument("a validator cannot have $exprErrors");
  Validator validator;
  validator.bson_ = collation.InFilter(bson);
  if (absl::StatusOr<Filter> timeless = ParseStoredFilter(validator.bson_); timeless.ok())
    validator.filter_ = *std::move(timeless);
  return validator;
}

absl::StatusOr<bool> Validator::Accepts(std::string_view document, int64_t now_ms) const {
  if (filter_) return InvalidInUnknownZone(filter_->Selects(document));
  TERRANE_ASSIGN_OR_RETURN(const Filter filter, ParseStoredFilter(bson_, now_ms));
  return InvalidInUnknownZone(filter.Selects(document));
}

absl::StatusOr<BrokenRules> Validator::WhyNot(std::string_view document, int64_t now_ms) const {
  // Accepts has ended at the first broken rule, so the patterns of later ones have not run yet.
  const PatternWatch watch;
  BrokenRules broken = FindBrokenRules(bson_, document, now_ms);
  if (ErrorKindOf(watch.status()) == ErrorKind::kNeedsWorker) return watch.status();
  return broken;
}

}  // namespace terrane::document
