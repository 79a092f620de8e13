#include "proxy/mongo/audited.h"

#include <utility>

namespace terrane::mongo {

access::AuditLog::Command BeginAudited(const Command& command, access::Effect effect) {
  Builder arguments;
  for (const Field& field : Fields(command.request.command)) {
    if (field.name == command.name || !command.IsCommonField(field.name)) arguments.AppendElement(field.element);
  }
  const std::string bson = arguments.Append("database", command.request.database).Finish();
  const access::Actor actor{command.user(), command.peer.origin.address, command.call().id()};
  return command.shared.proxy.guard->audit().Began(actor, command.known_as, bson, effect);
}

absl::Status EndAudited(const Command& command, access::AuditLog::Command audited, absl::Status result) {
  command.shared.proxy.guard->audit().Ended(std::move(audited), result);
  return result;
}

}  // namespace terrane::mongo
