// Copies MongoDB's users with their credentials, so that applications keep their passwords.
#pragma once

#include <string>
#include <vector>

#include "client/client.h"
#include "terrane/v1/access.pb.h"
#include "tools/cutover/mongodb/deployment.h"
#include "tools/cutover/source_link.h"

namespace terrane::cutover::mongodb {

struct UserCopies {
  std::vector<v1::User> users;
  std::vector<v1::CustomRole> roles;  // that these users have
  std::vector<Finding> findings;
};

// What decides about the copies on Terrane's side.
struct UserTarget {
  bool has_databases = true;  // otherwise the copies become users of the cluster
  bool allows_sha1 = false;
  std::vector<std::string> taken = {};  // the full names of the users that no cutover has made
};

// Pure. `entries` are the documents of admin.system.users. `own` is the tool's user, as DATABASE.NAME; it stays behind.
// `role_entries` are those of admin.system.roles.
UserCopies TranslateUsers(const std::vector<std::string>& entries, const Plan& plan, const std::string& own,
                          const UserTarget& target, const std::vector<std::string>& role_entries = {});

// Only reads. Without `terrane`, it does not look for users that are in the way. `copied` are those of earlier runs.
absl::StatusOr<UserCopies> ReadUsers(const Deployment& mongodb, client::Client* terrane, const Plan& plan,
                                     const std::vector<std::string>& copied);

// Creates and changes the users, and drops the copies of those that MongoDB no longer has. May be repeated.
absl::Status WriteUsers(client::Client& terrane, const UserCopies& copies, const SessionParts& parts);

// The tool's user as DATABASE.NAME, from the answer of connectionStatus; empty: it has not logged in.
std::string OwnUser(std::string_view connection_status);

}  // namespace terrane::cutover::mongodb
