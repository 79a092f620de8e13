// The formats of files with documents.
#pragma once

#include <optional>
#include <string_view>

namespace terrane::formats {

// Begins a line with a remark for people. A document that is not closed ends before such a line.
inline constexpr std::string_view kRemark = "###";

enum class FileFormat { kJson, kBson, kCsv, kTsv };

// "json", "ndjson", "jsonl", "bson", "csv", "tsv"
std::optional<FileFormat> FormatNamed(std::string_view name);

// Finds the format by the extension of the file's name. Ignores .gz, .zst and .rejected after it. nullopt: the
// extension is unknown.
std::optional<FileFormat> FormatOfFile(std::string_view path);

}  // namespace terrane::formats
