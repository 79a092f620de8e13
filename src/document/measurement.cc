#include "document/measurement.h"

#include <algorithm>
#include <vector>

#include "document/builder.h"
#include "document/validate.h"
#include "document/value.h"

namespace terrane::document {
namespace {

Value WithSortedObjects(ValueView value) {
  if (!value.IsContainer()) return Value(value);
  std::vector<Field> fields;
  for (const Field& field : Fields(value.AsDocument())) fields.push_back(field);
  if (value.type() == Type::kDocument) std::ranges::stable_sort(fields, {}, &Field::name);
  Builder sorted;
  for (const Field& field : fields) sorted.Append(field.name, WithSortedObjects(field.value));
  return {value.type(), sorted.Finish()};
}

}  // namespace

std::string WithSortedMeta(std::string_view bson, std::string_view meta_field) {
  if (meta_field.empty() || !FindDirect(bson, meta_field).value_or(ValueView()).IsContainer() ||
      !ValidateStructure(bson).ok())
    return std::string(bson);
  Builder result;
  for (const Field& field : Fields(bson)) {
    field.name == meta_field ? result.Append(field.name, WithSortedObjects(field.value))
                             : result.AppendElement(field.element);
  }
  return result.Finish();
}

}  // namespace terrane::document
