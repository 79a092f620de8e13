// The setting admin-password-file: a new cluster begins with the user admin.
#pragma once

#include <filesystem>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "common/command_line.h"
#include "terrane/v1/metadata_state.pb.h"

namespace terrane::server {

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
