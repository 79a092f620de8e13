#include "document/pipeline_target.h"

#include <iterator>

#include "common/base/error_kind.h"
#include "common/base/status.h"

namespace terrane::document {

std::string PipelineTarget::FullName(std::string_view source) const {
  return StrCat(database.empty() ? source.substr(0, source.find('.')) : std::string_view(database), ".", collection);
}

std::optional<Field> WritingStage(std::string_view stages) {
  ValueView last;
  for (const Field& stage : Fields(stages)) last = stage.value;
  if (last.type() != Type::kDocument) return std::nullopt;
  const Fields::Iterator first = Fields(last.AsDocument()).begin();
  if (first == std::default_sentinel || (first->name != "$out" && first->name != "$merge")) return std::nullopt;
  return *first;
}

absl::StatusOr<PipelineTarget> TargetOf(const Field& stage) {
  ValueView name = stage.value;
  if (stage.name == "$merge" && name.type() == Type::kDocument) {
    const std::optional<ValueView> into = FindDirect(name.AsDocument(), "into");
    if (!into) return InvalidArgument("lacks the option 'into'");
    name = *into;
  }
  PipelineTarget target;
  if (name.type() == Type::kString) target.collection = name.AsString();
  for (const Field& field : Fields(name.type() == Type::kDocument ? name.AsDocument() : std::string_view())) {
    if (field.name == "timeseries" && stage.name == "$out") {
      if (field.value.type() != Type::kDocument) return Invalid(ErrorKind::kWrongType, "timeseries must be an object");
      target.time_series = field.value.AsDocument();
      continue;
    }
    if (field.name != "db" && field.name != "coll") return InvalidArgument("has no option '", field.name, "'");
    if (field.value.type() != Type::kString) return Invalid(ErrorKind::kWrongType, field.name, " must be a string");
    (field.name == "db" ? target.database : target.collection) = field.value.AsString();
  }
  if (target.collection.empty()) return InvalidArgument("needs the name of a collection, or {db: .., coll: ..}");
  if (target.database.find('.') != std::string::npos) return InvalidArgument("db must not contain a dot");
  return target;
}

}  // namespace terrane::document
