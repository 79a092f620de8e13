#include "server/first_admin.h"

#include <cstdlib>

#include "cluster/access/passwords.h"
#include "common/base/status.h"
#include "common/runtime/process.h"

namespace terrane::server {
namespace {

std::string VariableOrEmpty(const std::string& name) {
  const char* const value = std::getenv(name.c_str());
  return value != nullptr ? value : "";
}

absl::StatusOr<std::string> SecretOfEnvironment(const std::string& name) {
  const std::string file = VariableOrEmpty(name + "_FILE");
  if (file.empty()) return VariableOrEmpty(name);
  if (!VariableOrEmpty(name).empty()) return InvalidArgument("both ", name, " and ", name, "_FILE are set");
  absl::StatusOr<std::string> text = ReadWholeFile(file);
  if (!text.ok()) return InvalidArgument(name, "_FILE: ", MessageOf(text.status()));
  text->erase(text->find_last_not_of("\r\n") + 1);
  if (text->empty()) return InvalidArgument(name, "_FILE: ", file, " is empty");
  return text;
}

}  // namespace

absl::StatusOr<std::optional<v1::User>> RootOfEnvironment() {
  TERRANE_ASSIGN_OR_RETURN(const std::string name, SecretOfEnvironment("MONGO_INITDB_ROOT_USERNAME"));
  TERRANE_ASSIGN_OR_RETURN(const std::string password, SecretOfEnvironment("MONGO_INITDB_ROOT_PASSWORD"));
  if (name.empty() && password.empty()) return std::nullopt;
  if (name.empty() || password.empty())
    return InvalidArgument("MONGO_INITDB_ROOT_", name.empty() ? "USERNAME" : "PASSWORD",
                           " is missing; the root user needs a name and a password");
  absl::StatusOr<v1::User> root = access::MakeRootUser(name, password);
  if (!root.ok()) return Annotate(root.status(), "MONGO_INITDB_ROOT_USERNAME or _PASSWORD");
  return *std::move(root);
}

void FirstAdmin::Define(CommandLine* line) {
  line->Add("admin-password-file", &password_file_,
            "A new cluster begins with the user admin, whose password is the first line of this file");
}

absl::StatusOr<std::optional<v1::User>> FirstAdmin::Read(const std::filesystem::path& data) const {
  std::error_code error;
  if (!given() || (std::filesystem::exists(data, error) && !std::filesystem::exists(password_file_, error)))
    return std::nullopt;
  const absl::StatusOr<std::string> password = access::ReadPasswordFile(password_file_);
  if (!password.ok()) return Annotate(password.status(), "--admin-password-file");
  v1::User admin;
  admin.set_name("admin");
  admin.add_roles()->set_kind(v1::UserRole::ADMIN);
  TERRANE_ASSIGN_OR_RETURN(*admin.mutable_keys(), access::MakePasswordKeys(*password));
  return admin;
}

}  // namespace terrane::server
