#include "mongo/collations.h"

namespace terrane::mongo {

AskedCollation AskedCollation::OfFilter(std::string_view filter) {
  if (!FindDirect(filter, document::kCollationOperator)) return {};
  return {document::Collation::OfFilter(filter)};
}

std::string AskedCollation::InFilter(std::string_view filter) const {
  if (!named) return std::string(filter);
  Builder collated;
  for (const Field& field : Fields(filter)) {
    if (field.name != document::kCollationOperator) collated.AppendElement(field.element);
  }
  return collated.Append(document::kCollationOperator, named->Spec()).Finish();
}

AskedCollation ReadCollation(Arguments& arguments) {
  const std::string_view spec = arguments.Document("collation");
  if (spec.empty()) return {};
  const absl::StatusOr<document::Collation> collation = document::Collation::Parse(ValueView(Type::kDocument, spec));
  arguments.Fail(collation.status());
  return {collation.value_or(document::Collation())};
}

std::string WithCollation(AskedCollation collation, std::string_view stages) {
  if (!collation.named) return std::string(stages);
  ArrayBuilder collated;
  collated.Add(Object(document::kCollationOperator, collation.named->Spec()));
  for (const Field& stage : Fields(stages)) collated.Add(stage.value);
  return collated.Finish();
}

}  // namespace terrane::mongo
