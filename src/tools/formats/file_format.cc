#include "tools/formats/file_format.h"

#include <string>

#include "absl/strings/ascii.h"
#include "common/base/strings.h"

namespace terrane::formats {

std::optional<FileFormat> FormatNamed(std::string_view name) {
  if (name == "json" || name == "ndjson" || name == "jsonl") return FileFormat::kJson;
  if (name == "bson") return FileFormat::kBson;
  if (name == "csv") return FileFormat::kCsv;
  if (name == "tsv") return FileFormat::kTsv;
  return std::nullopt;
}

std::optional<FileFormat> FormatOfFile(std::string_view path) {
  const std::string lower = absl::AsciiStrToLower(ToAbsl(path));
  std::string_view name = lower;
  while (true) {
    const size_t dot = name.find_last_of("./");
    if (dot == std::string_view::npos || name[dot] == '/') return std::nullopt;
    const std::string_view ending = name.substr(dot + 1);
    if (ending != "gz" && ending != "zst" && ending != "rejected") {
      const std::optional<FileFormat> format = FormatNamed(ending);
      // An import writes refused BSON documents as JSON.
      const bool is_rejected = lower.find(".rejected", dot) != std::string::npos;
      return is_rejected && format == FileFormat::kBson ? FileFormat::kJson : format;
    }
    name = name.substr(0, dot);
  }
}

}  // namespace terrane::formats
