#include "proxy/mongo/write/oplog_diff.h"

#include <map>
#include <vector>

#include "absl/strings/numbers.h"
#include "document/limits.h"
#include "proxy/mongo/protocol/errors.h"

namespace terrane::mongo {

namespace {

using DiffFields = std::map<std::string_view, ValueView>;

absl::StatusOr<Value> ApplyInnerDiff(ValueView value, ValueView diff);

absl::StatusOr<std::string> ApplyArrayDiff(std::string_view array, std::string_view diff) {
  std::vector<Value> elements;
  for (const Field& element : Fields(array)) elements.emplace_back(element.value);
  for (const Field& change : Fields(diff)) {
    if (change.name == "a") continue;
    int64_t number = change.name == "l" ? change.value.ToInt64().value_or(-1) : -1;
    if ((change.name.starts_with('u') || change.name.starts_with('s')) &&
        !absl::SimpleAtoi(ToAbsl(change.name.substr(1)), &number))
      number = -1;
    const auto index = static_cast<size_t>(number);
    if (index > document::kMaxDocumentBytes / 8)
      return InvalidArgument("the diff of an array has a wrong field '", change.name, "'");
    elements.resize(change.name == "l" ? index : std::max(elements.size(), index + 1));
    if (change.name == "l") continue;
    TERRANE_ASSIGN_OR_RETURN(
        elements[index], change.name[0] == 'u' ? Value(change.value) : ApplyInnerDiff(elements[index], change.value));
  }
  ArrayBuilder changed;
  for (const Value& element : elements) changed.Add(element);
  return changed.Finish();
}

absl::StatusOr<Value> ApplyInnerDiff(ValueView value, ValueView diff) {
  if (diff.type() != Type::kDocument) return InvalidArgument("a diff must be an object");
  const bool of_array = FirstField(diff.AsDocument()).name == "a";
  if (value.type() != (of_array ? Type::kArray : Type::kDocument)) return Value();
  TERRANE_ASSIGN_OR_RETURN(std::string changed,
                           (of_array ? ApplyArrayDiff : ApplyDiff)(value.AsDocument(), diff.AsDocument()));
  if (changed.size() > document::kMaxDocumentBytes) return InvalidArgument("the diff makes the document too large");
  return Value(value.type(), std::move(changed));
}

Fields SectionOfDiff(std::string_view diff, std::string_view name) {
  const ValueView section = FindDirect(diff, name).value_or(ValueView());
  return Fields(section.IsContainer() ? section.AsDocument() : "");
}

}  // namespace

absl::StatusOr<std::string> ApplyDiff(std::string_view document, std::string_view diff) {
  DiffFields removed, updated, inner;
  for (const Field& part : Fields(diff)) {
    if (part.name.starts_with('s')) {
      inner[part.name.substr(1)] = part.value;
      continue;
    }
    if (part.name != "d" && part.name != "u" && part.name != "i")
      return InvalidArgument("a diff has no field '", part.name, "'");
    for (const Field& field : SectionOfDiff(diff, part.name))
      (part.name == "u" ? updated : removed)[field.name] = field.value;
  }
  Builder changed;
  for (const Field& field : Fields(document)) {
    if (const auto update = updated.extract(field.name)) {
      changed.Append(field.name, update.mapped());
    } else if (const auto found = inner.find(field.name); found != inner.end()) {
      TERRANE_ASSIGN_OR_RETURN(const Value value, ApplyInnerDiff(field.value, found->second));
      changed.Append(field.name, value);
    } else if (!removed.contains(field.name)) {
      changed.AppendElement(field.element);
    }
  }
  for (const Field& field : SectionOfDiff(diff, "u")) {
    if (updated.contains(field.name)) changed.AppendElement(field.element);
  }
  for (const Field& field : SectionOfDiff(diff, "i")) changed.AppendElement(field.element);
  return changed.Finish();
}

}  // namespace terrane::mongo
