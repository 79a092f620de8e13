// MongoDB's names for Terrane's roles. Pure.
#pragma once

#include <array>
#include <optional>
#include <string>
#include <string_view>

#include "terrane/v1/metadata_state.pb.h"

namespace terrane::access {

struct MongoRole {
  std::string_view name;
  v1::UserRole::Kind kind;
  bool of_cluster;  // MongoDB has it in the database admin
};
inline constexpr std::array<MongoRole, 6> kMongoRoles = {{{"read", v1::UserRole::READ, false},
                                                          {"readWrite", v1::UserRole::READ_WRITE, false},
                                                          {"dbOwner", v1::UserRole::ADMIN, false},
                                                          {"readAnyDatabase", v1::UserRole::READ, true},
                                                          {"readWriteAnyDatabase", v1::UserRole::READ_WRITE, true},
                                                          {"root", v1::UserRole::ADMIN, true}}};

// nullopt: Terrane has no such role.
inline std::optional<v1::UserRole> RoleOfMongo(std::string_view name, std::string_view database) {
  for (const MongoRole& known : kMongoRoles) {
    if (known.name != name || database.empty() || (known.of_cluster && database != "admin")) continue;
    v1::UserRole role;
    role.set_kind(known.kind);
    if (!known.of_cluster) role.set_database(std::string(database));
    return role;
  }
  return std::nullopt;
}

}  // namespace terrane::access
