// Reads the key with which an operator encrypts a backup.
#pragma once

#include <string>
#include <string_view>

#include "absl/status/statusor.h"

namespace terrane::tools {

// Errors name the option or setting.
absl::StatusOr<std::string> SecretInFile(const std::string& path, std::string_view option);
absl::StatusOr<std::string> SecretOfCommand(const std::string& command, std::string_view option);

}  // namespace terrane::tools
