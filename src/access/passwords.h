// Turns a password into the keys that the cluster stores. No error quotes the password. Thread-safe.
#pragma once

#include <filesystem>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "terrane/v1/metadata_state.pb.h"

namespace terrane::access {

inline constexpr int kPasswordIterations = 15'000;  // as in MongoDB
inline constexpr size_t kSaltBytes = 28;

// SASLprep (RFC 4013), so that a password is the same however a keyboard composes its letters. kInvalidArgument: it is
// empty or too long, or has a forbidden character.
absl::StatusOr<std::string> PreparePassword(std::string_view password);
// With a new salt. Takes some milliseconds.
absl::StatusOr<v1::PasswordKeys> MakePasswordKeys(std::string_view password);
// kInvalidArgument: MakePasswordKeys has not made these.
absl::Status CheckPasswordKeys(const v1::PasswordKeys& keys);

// The first line of the file, without a byte order mark and the end of the line.
absl::StatusOr<std::string> ReadPasswordFile(const std::filesystem::path& file);

}  // namespace terrane::access
