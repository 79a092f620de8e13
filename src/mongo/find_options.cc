#include "mongo/find_options.h"

namespace terrane::mongo {
namespace {

// The value of {$natural: 1 or -1}; 0 for everything else.
int64_t NaturalDirection(std::optional<ValueView> order) {
  if (!order || order->type() != Type::kDocument) return 0;
  const Field first = FirstField(order->AsDocument());
  return first.name == "$natural" ? first.value.ToInt64().value_or(0) : 0;
}

}  // namespace

std::string ReadSort(Arguments& arguments) {
  const std::string_view sort = arguments.Document("sort");
  const int64_t natural = NaturalDirection(arguments.Any(sort.empty() ? "hint" : "sort"));
  if (natural < 0) return Object("_id", -1).Finish();
  return natural > 0 ? std::string() : std::string(sort);
}

std::string ReadHint(Arguments& arguments) {
  const std::optional<ValueView> hint = arguments.Any("hint");
  if (hint && hint->type() == Type::kDocument) return NaturalDirection(hint) != 0 ? "$natural" : "";
  const std::string_view name = arguments.Text("hint");
  return std::string(name == "_id_" ? "$natural" : name);
}

}  // namespace terrane::mongo
