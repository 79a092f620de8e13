#include "proxy/mongo/collations.h"

namespace terrane::mongo {

absl::StatusOr<AskedCollation> AskedCollation::Parse(std::string_view spec) {
  AskedCollation asked;
  if (spec.empty()) return asked;
  TERRANE_ASSIGN_OR_RETURN(asked.named, document::Collation::Parse(ValueView(Type::kDocument, spec)));
  return asked;
}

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
  const absl::StatusOr<AskedCollation> collation = AskedCollation::Parse(arguments.Document("collation"));
  arguments.Fail(collation.status());
  return collation.value_or(AskedCollation());
}

std::string WithCollation(AskedCollation collation, std::string_view stages) {
  if (!collation.named) return std::string(stages);
  ArrayBuilder collated;
  collated.Add(Object(document::kCollationOperator, collation.named->Spec()));
  for (const Field& stage : Fields(stages)) collated.Add(stage.value);
  return collated.Finish();
}

}  // namespace terrane::mongo
