#include "document/filter/expression_errors.h"

#include "document/builder.h"

namespace terrane::document {

bool FilterHas(std::string_view filter, std::string_view op) {
  for (const Field& field : Fields(filter)) {
    if (field.name == op) return true;
    if (!field.name.starts_with('$') || field.value.type() != Type::kArray) continue;
    for (const Field& part : Fields(field.value.AsDocument())) {
      if (part.value.type() == Type::kDocument && FilterHas(part.value.AsDocument(), op)) return true;
    }
  }
  return false;
}

std::string FailingOnErrors(std::string_view filter) {
  if (FilterHas(filter, kExprErrorsOperator)) return std::string(filter);
  Builder failing;
  for (const Field& field : Fields(filter)) failing.AppendElement(field.element);
  return failing.Append(kExprErrorsOperator, "fail").Finish();
}

}  // namespace terrane::document
