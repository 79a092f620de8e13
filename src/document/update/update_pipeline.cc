// Updates that are a pipeline: each stage makes a new document from the one before it.
#include "common/base/error_kind.h"
#include "common/base/status.h"
#include "document/shard_key.h"
#include "document/update/update_plan.h"
#include "document/validate.h"

namespace terrane::document {
namespace {

// Every stage may copy the whole document.
constexpr size_t kMaxStages = 1000;

absl::StatusOr<Transform> ParseStage(const Field& element) {
  const auto refuse = [&](auto&&... why) { return InvalidArgument("update stage ", element.name, why...); };
  if (element.value.type() != Type::kDocument) {
    return WithKind(
        refuse(" needs an object such as {$set: {a: 1}}, not a value of type ", TypeName(element.value.type())),
        ErrorKind::kWrongType);
  }
  const Fields fields(element.value.AsDocument());
  auto stage = fields.begin();
  if (stage == fields.end()) return refuse(" is empty");
  const Field first = *stage;
  if (++stage != fields.end()) return refuse(" has two fields, '", first.name, "' and '", stage->name, "'");
  if (!Transform::Knows(first.name)) {
    return WithKind(refuse(": ", first.name,
                           " is not supported; use $set, $addFields, $unset, $project, $replaceRoot or $replaceWith"),
                    ErrorKind::kMisplacedStage);
  }
  absl::StatusOr<Transform> transform = Transform::Parse(first.name, first.value);
  if (!transform.ok()) return Annotate(transform.status(), StrCat("update stage ", element.name));
  return transform;
}

}  // namespace

absl::Status ParseStages(std::string_view bson_array, UpdatePlan* plan) {
  TERRANE_RETURN_IF_ERROR(Annotate(ValidateStructure(bson_array), "update"));
  for (const Field& element : Fields(bson_array)) {
    if (plan->stages.size() == kMaxStages) return InvalidArgument("an update has at most ", kMaxStages, " stages");
    TERRANE_ASSIGN_OR_RETURN(Transform stage, ParseStage(element));
    plan->stages.push_back(std::move(stage));
  }
  if (plan->stages.empty()) return InvalidArgument("an update needs at least one stage");
  return absl::OkStatus();
}

absl::StatusOr<std::string> ApplyStages(const UpdatePlan& plan, std::string_view old_doc, int64_t wall_ms) {
  // The numbers of $rand differ between the documents of one update, but not if it is repeated.
  const std::optional<ValueView> id = FindDirect(old_doc, "_id");
  Evaluation evaluation(wall_ms, static_cast<uint64_t>(wall_ms) ^ (id ? HashValue(*id) : 0), plan.collation);
  std::string doc(old_doc);
  for (size_t i = 0; i < plan.stages.size(); ++i) {
    absl::StatusOr<std::string> next = plan.stages[i].Apply(doc, &evaluation);
    if (!next.ok()) return Annotate(next.status(), StrCat("update stage ", i));
    doc = *std::move(next);
  }
  return doc;
}

}  // namespace terrane::document
