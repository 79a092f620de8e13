#include "proxy/mongo/monitoring/written_values.h"

#include <algorithm>
#include <array>
#include <string>

namespace terrane::mongo {
namespace {

constexpr std::string_view kHiddenValue = "###";
// Of update, findAndModify, bulkWrite and applyOps. The documents of an insert are never shown.
constexpr std::array<std::string_view, 5> kWritingFields = {"u", "c", "update", "ops", "applyOps"};

std::string WithoutAnyValue(std::string_view bson) {
  Builder hidden;
  for (const Field& field : Fields(bson)) {
    field.value.IsContainer()
        ? hidden.Append(field.name, Value(field.value.type(), WithoutAnyValue(field.value.AsDocument())))
        : hidden.Append(field.name, kHiddenValue);
  }
  return hidden.Finish();
}

// For the JSON that stands for a long command.
std::string WithoutWrittenText(std::string_view json) {
  size_t end = std::string_view::npos;
  for (const std::string_view name : kWritingFields) end = std::min(end, json.find(StrCat("\"", name, "\":")));
  return StrCat(json.substr(0, end), end == std::string_view::npos ? "" : kHiddenValue);
}

std::string WithoutWrittenValues(std::string_view shown) {
  Builder hidden;
  for (const Field& field : Fields(shown)) {
    if (field.name == "$truncated" && field.value.type() == Type::kString) {
      hidden.Append(field.name, WithoutWrittenText(field.value.AsString()));
    } else if (field.value.IsContainer() && std::ranges::count(kWritingFields, field.name) > 0) {
      hidden.Append(field.name, Value(field.value.type(), WithoutAnyValue(field.value.AsDocument())));
    } else {
      hidden.AppendElement(field.element);
    }
  }
  return hidden.Finish();
}

}  // namespace

void HideWrittenValues(const Command& viewer, Documents* reports) {
  const access::Grants& grants = viewer.account().grants;
  if (grants.Allow({access::action::kFind}) && !viewer.shared.proxy.guard->audits_access()) return;
  for (std::string& report : *reports) {
    const std::optional<ValueView> name = FindDirect(report, "ns"), shown = FindDirect(report, "command");
    if (!name || name->type() != Type::kString || !shown || shown->type() != Type::kDocument) continue;
    const std::string hidden = WithoutWrittenValues(shown->AsDocument());
    if (hidden == shown->AsDocument()) continue;
    // bulkWrite and applyOps run on the database admin, and write to any other.
    const std::string_view place = name->AsString().starts_with("admin.") ? "" : name->AsString();
    if (const access::Need need = access::Need::On(place, access::action::kFind); grants.Allow(need)) {
      viewer.NoteAccess(need);
      continue;
    }
    Builder changed;
    for (const Field& field : Fields(report))
      field.name == "command" ? changed.AppendDocument(field.name, hidden) : changed.AppendElement(field.element);
    report = changed.Finish();
  }
}

}  // namespace terrane::mongo
