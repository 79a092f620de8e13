#include "document/update.h"

#include <utility>

#include "common/base/error_kind.h"
#include "common/base/status.h"
#include "document/backtracking_pattern.h"
#include "document/builder.h"
#include "document/update/update_plan.h"
#include "document/update/written_paths.h"
#include "document/validate.h"
#include "document/work_meter.h"

namespace terrane::document {
namespace {

absl::Status CheckId(std::optional<ValueView> old_id, std::string_view doc) {
  if (!old_id) return absl::OkStatus();
  std::optional<ValueView> id = FindDirect(doc, "_id");
  if (id && Equal(*old_id, *id)) return absl::OkStatus();
  return Invalid(ErrorKind::kChangedId, "the update would change the field '_id', which is immutable");
}

// Puts `id` in front, in the place of the document's first `_id`.
std::string WithIdInFront(ValueView id, std::string_view doc) {
  Builder out;
  out.Append("_id", id);
  bool is_replaced = false;
  for (const Field& field : Fields(doc)) {
    if (field.name != "_id" || std::exchange(is_replaced, true)) out.AppendElement(field.element);
  }
  return out.Finish();
}

// If operators remove `_id`, a second one with an equal value must not take over: it may not be the first field.
absl::Status CheckIdOfTree(std::string_view old_doc, const UpdateTree::Node& root, std::string_view result) {
  const bool is_removed = !root.children.empty() && root.children[0].name == "_id" && root.children[0].is_removed;
  return CheckId(FindDirect(old_doc, "_id"), is_removed ? std::string_view() : result);
}

// Returns the replacement with the old `_id` in front. Fields at the paths `kept` come from the old document if the
// replacement does not have them.
absl::StatusOr<std::string> Replace(const std::string& replacement, std::string_view old_doc,
                                    std::span<const std::string> kept) {
  std::string result = replacement;
  if (std::optional<ValueView> old_id = FindDirect(old_doc, "_id")) {
    if (FindDirect(result, "_id")) TERRANE_RETURN_IF_ERROR(CheckId(old_id, result));
    result = WithIdInFront(*old_id, replacement);
  }
  UpdateTree tree(result);
  for (const std::string& path : kept) {
    std::optional<ValueView> old = FindField(old_doc, path);
    if (!old) continue;
    bool created = false;
    TERRANE_ASSIGN_OR_RETURN(UpdateTree::Node * node, tree.FindOrCreate(path, "replace", &created));
    if (created) UpdateTree::Assign(node, *old);
  }
  return tree.Write();
}

absl::StatusOr<std::string> Run(const UpdatePlan& plan, std::string_view old_doc, const UpdateSetting& setting,
                                std::span<const std::string> kept, std::string* written = nullptr) {
  std::string result;
  if (plan.is_replacement) {
    TERRANE_ASSIGN_OR_RETURN(result, Replace(plan.replacement, old_doc, kept));
  } else if (!plan.stages.empty()) {
    TERRANE_ASSIGN_OR_RETURN(const std::string made, ApplyStages(plan, old_doc, setting.wall_ms));
    TERRANE_ASSIGN_OR_RETURN(result, Replace(made, old_doc, {}));
  } else {
    UpdateTree tree(old_doc);
    const PatternWatch watch;
    const absl::Status applied = ApplyActions(plan, setting, &tree);
    TERRANE_RETURN_IF_ERROR(watch.status());
    TERRANE_RETURN_IF_ERROR(applied);
    TERRANE_ASSIGN_OR_RETURN(result, tree.Write());
    TERRANE_RETURN_IF_ERROR(CheckIdOfTree(old_doc, *tree.root(), result));
    if (written != nullptr) *written = PathsOfOperators(*tree.root());
  }
  TERRANE_RETURN_IF_ERROR(
      Annotate(ValidateDocument(result, setting.insert ? std::string_view() : old_doc), "after the update"));
  if (written != nullptr && !plan.stages.empty()) *written = PathsOfDifferences(old_doc, result);
  return result;
}

std::string MoveIdToFront(const std::string& doc) {
  std::optional<ValueView> id = FindDirect(doc, "_id");
  return id ? WithIdInFront(*id, doc) : doc;
}

}  // namespace

absl::StatusOr<Update> Update::Parse(std::string_view bson, std::span<const std::string> array_filters,
                                     const Collation* collation) {
  return Metered([&]() -> absl::StatusOr<Update> {
    TERRANE_RETURN_IF_ERROR(Annotate(ValidateStructure(bson), "update"));
    auto plan = std::make_shared<UpdatePlan>();
    if (collation != nullptr) plan->collation = *collation;
    const auto first = Fields(bson).begin();
    plan->is_replacement = first == std::default_sentinel || !first->name.starts_with("$");
    for (const Field& field : Fields(bson)) {
      if (!plan->is_replacement) {
        TERRANE_RETURN_IF_ERROR(ParseOperator(field, plan.get()));
      } else if (field.name.starts_with("$")) {
        return Invalid(ErrorKind::kBadSyntax, "update operator ", field.name,
                       " is mixed with the fields of a replacement document");
      }
    }
    if (plan->is_replacement) {
      TERRANE_RETURN_IF_ERROR(Annotate(ValidateDocument(bson), "replacement document"));
      plan->replacement = std::string(bson);
    }
    for (const std::string& filter : array_filters) {
      TERRANE_ASSIGN_OR_RETURN(ArrayFilter parsed, ArrayFilter::Parse(filter, plan->collation));
      const std::string name = parsed.name();
      if (!plan->array_filters.emplace(name, std::move(parsed)).second) {
        return Invalid(ErrorKind::kBadSyntax, "two array filters have the name '", name,
                       "'; combine their conditions in one");
      }
    }
    TERRANE_RETURN_IF_ERROR(BuildPaths(plan->actions, plan->array_filters, &plan->root));
    Update update;
    update.plan_ = std::move(plan);
    return update;
  });
}

absl::StatusOr<Update> Update::ParsePipeline(std::string_view bson_array, const Collation* collation) {
  return Metered([&]() -> absl::StatusOr<Update> {
    auto plan = std::make_shared<UpdatePlan>();
    if (collation != nullptr) plan->collation = *collation;
    TERRANE_RETURN_IF_ERROR(ParseStages(bson_array, plan.get()));
    Update update;
    update.plan_ = std::move(plan);
    return update;
  });
}

bool Update::is_replacement() const {
  return plan_->is_replacement;
}
bool Update::may_change_every_path() const {
  return plan_->is_replacement || !plan_->stages.empty();
}
const std::vector<std::string>& Update::paths() const {
  return plan_->paths;
}

absl::StatusOr<std::string> Update::Apply(std::string_view old_doc, int64_t wall_ms,
                                          std::span<const std::string> kept) const {
  return Metered([&]() -> absl::StatusOr<std::string> { return Run(*plan_, old_doc, {.wall_ms = wall_ms}, kept); });
}

absl::StatusOr<std::string> Update::ApplyToMatch(const Filter& filter, std::string_view old_doc, int64_t wall_ms,
                                                 std::span<const std::string> kept, const NextTimestamp& next_timestamp,
                                                 std::string* written) const {
  return Metered([&]() -> absl::StatusOr<std::string> {
    UpdateSetting setting{.wall_ms = wall_ms, .next_timestamp = next_timestamp};
    if (plan_->uses_match) setting.matched = filter.MatchedIndex(old_doc);
    return Run(*plan_, old_doc, setting, kept, written);
  });
}

absl::StatusOr<std::string> Update::ApplyAsUpsert(const Filter& filter, int64_t wall_ms,
                                                  std::span<const std::string> kept,
                                                  const NextTimestamp& next_timestamp) const {
  return Metered([&]() -> absl::StatusOr<std::string> {
    if (plan_->uses_match) {
      return InvalidArgument("upsert: '$' stands for an element that the filter has found, but no document matches");
    }
    if (filter.has_expressions())
      return Invalid(ErrorKind::kMisplacedExpression, "upsert: the filter must not contain $expr");
    TERRANE_ASSIGN_OR_RETURN(std::string seed, SeedFromFilter(filter, plan_->is_replacement, kept));
    const UpdateSetting setting{.insert = true, .wall_ms = wall_ms, .next_timestamp = next_timestamp};
    TERRANE_ASSIGN_OR_RETURN(std::string result, Run(*plan_, seed, setting, kept));
    return MoveIdToFront(result);
  });
}

}  // namespace terrane::document
