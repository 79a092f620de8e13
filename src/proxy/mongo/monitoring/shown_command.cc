#include "proxy/mongo/monitoring/shown_command.h"

#include <algorithm>

#include "cluster/workload/filter_shape.h"
#include "document/extended_json.h"

namespace terrane::mongo {
namespace {

constexpr std::array<std::string_view, 4> kSecretFields = {"pwd", "payload", "credentials", "speculativeAuthenticate"};

// Empty: the command has no statements.
std::string_view ShownStatement(const Request& request, Kind kind) {
  if (kind != Kind::kUpdate && kind != Kind::kDelete) return {};
  if (!request.sequences.empty() && !request.sequences[0].documents.empty()) return request.sequences[0].documents[0];
  const ValueView all =
      FindDirect(request.command, kind == Kind::kUpdate ? "updates" : "deletes").value_or(ValueView());
  const ValueView first = all.IsContainer() ? FirstField(all.AsDocument()).value : ValueView();
  return first.IsContainer() ? first.AsDocument() : std::string_view();
}

}  // namespace

std::string_view OperationName(Kind kind) {
  constexpr std::array<std::string_view, kKindCount> kNames = {"insert", "query",   "update",
                                                               "remove", "getmore", "command"};
  return kNames[static_cast<size_t>(kind)];
}

std::string ShownCommand(const Request& request, Kind kind, size_t most_bytes) {
  if (!request.problem.ok()) return std::string(kEmptyDocument);
  const std::string_view statement = ShownStatement(request, kind);
  Builder shown;
  size_t bytes = 0;
  for (const Field& field : Fields(statement.empty() ? request.command : statement)) {
    if (kind == Kind::kInsert && field.name == "documents") continue;
    bytes += field.element.size();
    if (std::ranges::count(kSecretFields, field.name) > 0) {
      shown.Append(field.name, "xxx");
    } else if (bytes <= most_bytes) {
      shown.AppendElement(field.element);
    } else {
      shown.Append(field.name.substr(0, most_bytes),
                   field.value.IsContainer() ? workload::ShapeOf(field.value.AsDocument(), /*json=*/false) : "?");
    }
    if (bytes > most_bytes) break;
  }
  if (bytes <= most_bytes && statement.empty()) return shown.Finish();
  if (bytes > most_bytes)
    shown = Object("$truncated", workload::Excerpt(document::ToRelaxedJson(shown.Finish()), most_bytes));
  const std::optional<ValueView> comment = FindDirect(request.command, "comment");
  if (comment && comment->bytes().size() <= most_bytes) {
    shown.Append("comment", *comment);
  } else if (comment && comment->type() == Type::kString) {
    shown.Append("comment", workload::Excerpt(comment->AsString(), most_bytes));
  }
  return shown.Finish();
}

}  // namespace terrane::mongo
