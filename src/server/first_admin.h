// The user with which a new cluster begins: from the setting admin-password-file, or from the environment.
#pragma once

#include <filesystem>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "common/runtime/command_line.h"
#include "terrane/v1/metadata_state.pb.h"

namespace terrane::server {

// Reads MONGO_INITDB_ROOT_USERNAME and _PASSWORD, or their _FILE forms, as MongoDB's image does. nullopt: none is set.
absl::StatusOr<std::optional<v1::User>> RootOfEnvironment();

class FirstAdmin {
 public:
  void Define(CommandLine* line);
  bool given() const { return !password_file_.empty(); }
  // nullopt: the setting is not given, or the file was removed after the process had made `data`, its directory.
  absl::StatusOr<std::optional<v1::User>> Read(const std::filesystem::path& data) const;

 private:
  std::string password_file_;
};

}  // namespace terrane::server
