// The users that a driver means, and what it sees of them.
#pragma once

#include <string_view>

#include "proxy/mongo/command.h"

namespace terrane::mongo {

// The user that a command for users means in this database. Null: there is none.
access::SharedAccount ManagedUser(const Command& command, std::string_view name, std::string_view database);

// For hello's saslSupportedMechs. `user` is DATABASE.NAME.
ArrayBuilder LoginMechanisms(const Command& command, std::string_view user);

// The option authenticationRestrictions, as v1::User::restrictions.
std::string ReadRestrictions(Command& command);
// Those of the roles and of all that they include, each as a list of its own, after `own` unless that is empty.
ArrayBuilder InheritedRestrictions(std::string_view own, const access::Roles& roles, const access::CustomRoles& custom);

// Whether command.collection is system.users, system.roles or system.version of admin, and shows those of the cluster.
bool ShowsUsersOrRoles(const Command& command);
// Its documents, as far as the command's user may see them.
Task ReadUsersOrRoles(Command& command, Documents* documents);

}  // namespace terrane::mongo
