// What a command needs of its user before it runs. The command checks what depends on its content.
#pragma once

#include <optional>

#include "cluster/access/actions.h"
#include "proxy/mongo/command.h"

namespace terrane::mongo {

struct Right {
  enum class Scope {
    kFree,        // it needs no login
    kCollection,  // that the command's value names, in the command's database
    kDatabase,
    kNamed,  // the command's value is a database, or the full name of a collection
    kCluster,
    kCursor,     // the collection of getMore
    kExplained,  // the collection of the explained command
    kPipeline,   // the first stage decides
  };
  access::Actions actions = 0;  // one of them; none: any user may
  Scope scope = Scope::kCluster;
  bool limited = false;  // counts against the limits for requests, and in the statistics
  bool writes = false;
  bool needs_users = false;  // although it is free, it must wait until the proxy knows the users
};

inline constexpr Right kEveryone{.scope = Right::Scope::kFree};
inline constexpr Right kLogsIn{.scope = Right::Scope::kFree, .needs_users = true};
inline constexpr Right kUser;
constexpr Right ReadsData(Right::Scope scope = Right::Scope::kCollection) {
  return {.actions = access::action::kFind, .scope = scope, .limited = true};
}
constexpr Right WritesData(access::Actions actions) {
  return {.actions = actions, .scope = Right::Scope::kCollection, .limited = true, .writes = true};
}
constexpr Right OnCollection(access::Actions actions) {
  return {actions, Right::Scope::kCollection};
}
constexpr Right OnDatabase(access::Actions actions) {
  return {actions, Right::Scope::kDatabase};
}
constexpr Right OnNamed(access::Actions actions) {
  return {actions, Right::Scope::kNamed};
}
constexpr Right OnCluster(access::Actions actions) {
  return {actions, Right::Scope::kCluster};
}

// nullopt: it needs no login. The result points into the command.
std::optional<access::Need> NeedOf(Command& command, const Right& right);

}  // namespace terrane::mongo
