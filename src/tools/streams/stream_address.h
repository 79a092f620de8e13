// Reads the value of `terrane stream run --to`. Pure.
#pragma once

#include <filesystem>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"

namespace terrane::tools {

// Has either a file, or brokers and a topic.
struct StreamAddress {
  std::filesystem::path file;  // absolute
  std::string brokers;         // HOST:PORT,HOST:PORT
  std::string topic;

  bool IsKafka() const { return file.empty(); }
  std::string Text() const;
  // The name of a stream that has no --name.
  std::string DefaultName() const { return IsKafka() ? topic : file.filename().native(); }
};

// A relative path begins at `directory`. Errors do not quote an address, because it may hold a password.
absl::StatusOr<StreamAddress> ParseStreamAddress(std::string_view text, const std::filesystem::path& directory);

}  // namespace terrane::tools
