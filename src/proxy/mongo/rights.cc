#include "proxy/mongo/rights.h"

#include "common/limits/stream_collection.h"
#include "proxy/mongo/monitoring/profiler.h"

namespace terrane::mongo {
namespace {

using access::Need;

std::string_view TextOrNothing(const std::optional<ValueView>& value) {
  return value && value->type() == Type::kString ? value->AsString() : "";
}

std::string_view FieldsOrNothing(const std::optional<ValueView>& value) {
  return value && value->IsContainer() ? value->AsDocument() : kEmptyDocument;
}

Need NeedOnCollection(const Command& command, std::string_view collection, access::Actions actions) {
  // The copy would lack the positions that the user may not see.
  if (actions == access::action::kConvertToCapped &&
      StrCat(command.request.database, ".", collection) == kStreamCollection)
    return {actions | access::action::kFind};
  if ((actions & access::action::kFind) != 0 && collection == kProfileCollection &&
      command.shared.proxy.routes->Get()->FindCollection(StrCat(command.request.database, ".", collection)) == nullptr)
    actions |= kReadsProfile;
  return {actions, command.request.database, collection, Need::Kind::kOne};
}

Need NeedOfPipeline(const Command& command) {
  // Without a collection, the stages decide what the user sees.
  if (command.value.IsNumber()) return {0};
  const std::string_view stages = FieldsOrNothing(FindDirect(command.request.command, "pipeline"));
  const bool explains = FindDirect(command.request.command, "explain").has_value();
  const std::string_view first = explains ? "" : FirstField(FieldsOrNothing(FirstField(stages).value)).name;
  if (first == "$listSessions") return {0};  // it checks whose sessions the user may see
  return NeedOnCollection(command, TextOrNothing(command.value),
                          first == "$collStats"        ? access::action::kCollStats
                          : first == "$planCacheStats" ? access::action::kPlanCacheRead
                          : first == "$indexStats"     ? access::action::kIndexStats
                                                       : access::action::kFind);
}

}  // namespace

std::optional<Need> NeedOf(Command& command, const Right& right) {
  if (right.scope == Right::Scope::kFree) {
    // These options would let a stranger keep state here, or compute.
    const bool works = command.arguments.Any("txnNumber") || command.arguments.Any("let");
    return works ? std::optional(Need{0}) : std::nullopt;
  }
  // It is refused for that, and may not be valid BSON.
  if (!command.request.problem.ok()) return Need{0};
  switch (right.scope) {
    case Right::Scope::kCollection:
      return NeedOnCollection(command, TextOrNothing(command.value), right.actions);
    case Right::Scope::kDatabase:
      return Need{right.actions, command.request.database, "", Need::Kind::kOne};
    case Right::Scope::kNamed:
      return Need::On(TextOrNothing(command.value), right.actions, Need::Kind::kOne);
    case Right::Scope::kCursor: {
      // The cursor knows which of them it needs.
      constexpr access::Actions kOpenCursors =
          access::action::kFind | access::action::kCollStats | access::action::kIndexStats;
      const std::string_view collection = command.arguments.Text("collection");
      return collection.starts_with("$cmd.") ? Need{0} : NeedOnCollection(command, collection, kOpenCursors);
    }
    case Right::Scope::kExplained:
      return NeedOnCollection(command, TextOrNothing(FirstField(FieldsOrNothing(command.value)).value), right.actions);
    case Right::Scope::kPipeline:
      return NeedOfPipeline(command);
    case Right::Scope::kFree:
    case Right::Scope::kCluster:
      break;
  }
  return Need{right.actions, "", "", Need::Kind::kOne};
}

}  // namespace terrane::mongo
