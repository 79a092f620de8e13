#include "cluster/access/mongo_roles.h"

#include <optional>

#include "absl/strings/escaping.h"
#include "cluster/access/built_in_roles.h"
#include "cluster/access/passwords.h"
#include "cluster/access/user_names.h"
#include "cluster/workload/filter_shape.h"
#include "common/base/status.h"
#include "document/pipeline/variables.h"

namespace terrane::access {
namespace {

using document::ArrayBuilder;
using document::Builder;
using document::Fields;
using document::Type;

std::optional<std::string_view> TextIn(std::string_view bson, std::string_view path) {
  const std::optional<document::ValueView> value = document::FindField(bson, path);
  return value && value->type() == Type::kString ? std::optional(value->AsString()) : std::nullopt;
}

std::optional<std::string_view> PartIn(std::string_view bson, std::string_view path, Type type) {
  const std::optional<document::ValueView> value = document::FindField(bson, path);
  return value && value->type() == type ? std::optional(value->AsDocument()) : std::nullopt;
}

bool IsTrueIn(std::string_view bson, std::string_view name) {
  const std::optional<document::ValueView> value = document::FindDirect(bson, name);
  return value && value->type() == Type::kBool && value->AsBool();
}

absl::Status AddPrivilege(std::string_view given, Privileges* privileges) {
  const std::optional<std::string_view> resource = PartIn(given, "resource", Type::kDocument);
  const std::optional<std::string_view> actions = PartIn(given, "actions", Type::kArray);
  if (!resource || !actions) return InvalidArgument("expected {resource: {...}, actions: [...]}");
  v1::Privilege privilege;
  for (const document::Field& element : Fields(*actions)) {
    if (element.value.type() != Type::kString) return InvalidArgument("actions must be strings");
    privilege.add_actions(std::string(element.value.AsString()));
  }
  if (document::FindDirect(*resource, "system_buckets")) return absl::OkStatus();
  if (IsTrueIn(*resource, "anyResource")) *privileges->Add() = privilege;
  privilege.set_cluster(IsTrueIn(*resource, "anyResource") || IsTrueIn(*resource, "cluster"));
  const std::optional<std::string_view> database = TextIn(*resource, "db"),
                                        collection = TextIn(*resource, "collection");
  if (privilege.cluster() ? database || collection : !database || !collection)
    return InvalidArgument("resource must be {db, collection}, {cluster: true} or {anyResource: true}");
  privilege.set_database(std::string(database.value_or("")));
  privilege.set_collection(std::string(collection.value_or("")));
  *privileges->Add() = std::move(privilege);
  return absl::OkStatus();
}

std::optional<v1::PasswordKeys> KeysOfMongo(std::string_view entry, const Scram& kind) {
  const std::optional<std::string_view> scram = PartIn(entry, StrCat("credentials.", kind.name), Type::kDocument);
  if (!scram) return std::nullopt;
  const auto decode = [&scram](std::string_view name, std::string* bytes) {
    return absl::Base64Unescape(ToAbsl(TextIn(*scram, name).value_or("")), bytes);
  };
  v1::PasswordKeys keys;
  keys.set_iterations(static_cast<int32_t>(
      document::FindDirect(*scram, "iterationCount").value_or(document::ValueView()).ToInt64().value_or(0)));
  const bool is_whole = decode("salt", keys.mutable_salt()) && decode("storedKey", keys.mutable_stored_key()) &&
                        decode("serverKey", keys.mutable_server_key());
  return is_whole ? std::optional(keys) : std::nullopt;
}

}  // namespace

absl::StatusOr<v1::UserRole> RoleOfMongo(std::string_view name, std::string_view database) {
  if (name.empty() || database.empty()) return InvalidArgument("a role needs a name and a database");
  for (const BuiltInRole& known : BuiltInRoles()) {
    if (name == known.in_database) return RoleOf(known, database);
    if (name == known.in_cluster && database == kAdminDatabase) return RoleOf(known, "");
    if (name == known.in_cluster || name == known.name)
      return InvalidArgument("no role '", name, "' in the database '", workload::Excerpt(database), "'; admin has ",
                             known.in_cluster);
  }
  return NamedRole(name, database == kAdminDatabase ? "" : database);
}

absl::StatusOr<Roles> RolesOfMongo(std::string_view array, std::string_view database) {
  Roles roles;
  for (const auto& [place, given, element] : Fields(array)) {
    const std::string_view fields = given.type() == Type::kDocument ? given.AsDocument() : "";
    TERRANE_ASSIGN_OR_RETURN(*roles.Add(),
                             given.type() == Type::kString
                                 ? RoleOfMongo(given.AsString(), database)
                                 : RoleOfMongo(TextIn(fields, "role").value_or(""), TextIn(fields, "db").value_or("")));
  }
  return roles;
}

Builder MongoRole(const v1::UserRole& role) {
  std::string_view name = role.name();
  if (const BuiltInRole* const known = FindBuiltIn(role))
    name = role.database().empty() ? known->in_cluster : known->in_database;
  return Builder().Append("role", name).Append("db", role.database().empty() ? kAdminDatabase : role.database());
}

ArrayBuilder MongoRoles(const Roles& roles) {
  ArrayBuilder list;
  for (const v1::UserRole& role : roles) list.Add(MongoRole(role));
  return list;
}

std::string UserRolesValue(const Roles& roles) {
  ArrayBuilder list;
  for (const v1::UserRole& role : roles) {
    const std::string named = MongoRole(role).Finish();
    const std::string_view name = *TextIn(named, "role"), database = *TextIn(named, "db");
    list.Add(Builder().Append("_id", StrCat(database, ".", name)).Append("role", name).Append("db", database));
  }
  return list.Finish();
}

bool MayUseUserRoles(std::string_view bson) {
  return bson.find("$$USER_ROLES") != std::string_view::npos;
}

std::string WithUserRoles(std::string_view stages, const frames::UserRoles* reader) {
  if (!MayUseUserRoles(stages)) return std::string(stages);
  const std::string roles = reader != nullptr ? reader->variable : ArrayBuilder().Finish();
  query::Variables variables;
  variables.Define(kUserRolesVariable, document::ValueView(Type::kArray, roles));
  return variables.InPipeline(stages);
}

absl::StatusOr<Privileges> PrivilegesOfMongo(std::string_view array) {
  Privileges privileges;
  for (const auto& [place, given, element] : Fields(array)) {
    TERRANE_RETURN_IF_ERROR(
        Annotate(AddPrivilege(given.type() == Type::kDocument ? given.AsDocument() : "", &privileges),
                 StrCat("privileges.", place)));
  }
  return privileges;
}

ArrayBuilder MongoPrivileges(const Privileges& privileges) {
  ArrayBuilder list;
  for (const v1::Privilege& privilege : privileges) {
    Builder resource;
    privilege.cluster() ? resource.Append("cluster", true)
                        : resource.Append("db", privilege.database()).Append("collection", privilege.collection());
    ArrayBuilder actions;
    for (const std::string& name : privilege.actions()) actions.Add(name);
    list.Add(Builder().Append("resource", resource).Append("actions", actions));
  }
  return list;
}

absl::StatusOr<v1::CustomRole> CustomRoleOfMongo(std::string_view entry) {
  const std::string_view database = TextIn(entry, "db").value_or("");
  TERRANE_ASSIGN_OR_RETURN(const v1::UserRole named, RoleOfMongo(TextIn(entry, "role").value_or(""), database));
  v1::CustomRole role;
  role.set_name(named.name());
  role.set_database(named.database());
  TERRANE_ASSIGN_OR_RETURN(*role.mutable_privileges(),
                           PrivilegesOfMongo(PartIn(entry, "privileges", Type::kArray).value_or("")));
  TERRANE_ASSIGN_OR_RETURN(*role.mutable_roles(),
                           RolesOfMongo(PartIn(entry, "roles", Type::kArray).value_or(""), database));
  return role;
}

v1::User UserOfMongo(std::string_view entry, bool in_database) {
  v1::User user;
  if (in_database) {
    user.set_database(std::string(TextIn(entry, "db").value_or("")));
    user.set_custom_data(std::string(PartIn(entry, "customData", Type::kDocument).value_or("")));
    if (const auto keys = KeysOfMongo(entry, kScramSha1)) *user.mutable_sha1_keys() = *keys;
  }
  user.set_name(FullUserName(TextIn(entry, "user").value_or(""), user.database()));
  if (const auto keys = KeysOfMongo(entry, kScramSha256)) *user.mutable_keys() = *keys;
  return user;
}

Builder MongoCredentials(const v1::User& user) {
  Builder credentials;
  for (const Scram* scram : {&kScramSha1, &kScramSha256}) {
    const v1::PasswordKeys& keys = scram->keys_of(user);
    if (keys.salt().empty()) continue;
    Builder fields;
    fields.Append("iterationCount", keys.iterations()).Append("salt", absl::Base64Escape(keys.salt()));
    fields.Append("storedKey", absl::Base64Escape(keys.stored_key()));
    credentials.Append(scram->name, fields.Append("serverKey", absl::Base64Escape(keys.server_key())));
  }
  if (!HasPassword(user)) credentials.Append("external", true);
  return credentials;
}

std::string_view RestrictionsOfMongo(std::string_view entry) {
  const std::optional<std::string_view> list = PartIn(entry, "authenticationRestrictions", Type::kArray);
  return list && document::FindDirect(*list, "0") ? *list : "";
}

}  // namespace terrane::access
