#include "server/first_admin.h"

#include "access/passwords.h"
#include "common/status.h"

namespace terrane::server {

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
