// Small text files with lines of the form "name value", and a checksum in the last line.
#pragma once

#include <cstdint>
#include <filesystem>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"

namespace terrane::replication {

using SealedLines = std::vector<std::pair<std::string, std::string>>;

// Adds the checksum line to `lines`, each of which is "name value\n".
std::string SealLines(std::string lines);
// kDataLoss, naming `path`: the checksum does not match.
absl::StatusOr<SealedLines> UnsealLines(std::string_view content, const std::filesystem::path& path);
// kDataLoss, naming `path`: `text` is not a decimal number.
absl::StatusOr<uint64_t> LineNumber(std::string_view text, const std::filesystem::path& path);

}  // namespace terrane::replication
