#include "common/runtime/settings_file.h"

#include <toml++/toml.h>

#include <algorithm>
#include <optional>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "common/base/status.h"
#include "common/base/strings.h"

namespace terrane {
namespace {

constexpr size_t kMaxSettingsBytes = 1 << 20;
// For each value without quotation marks, the whole file is parsed once more, so their number is limited.
constexpr int kMaxBareValues = 100;

template <typename... Parts>
absl::Status RefuseLine(int line, const Parts&... parts) {
  return InvalidArgument("line ", line, ": ", parts...);
}

std::string WithoutComment(std::string_view text) {
  return std::string(absl::StripAsciiWhitespace(ToAbsl(text.substr(0, text.find('#')))));
}

// Whether the text is the name of a setting, with or without quotation marks.
bool IsName(std::string_view text) {
  if (text.size() > 2 && (text.front() == '"' || text.front() == '\'') && text.front() == text.back()) {
    text = text.substr(1, text.size() - 2);
  }
  return !text.empty() &&
         std::all_of(text.begin(), text.end(), [](char c) { return absl::ascii_isalnum(c) || c == '-'; });
}

// Returns the TOML form of a line like `name = bare value`, or of a name alone, which switches a setting on. nullopt:
// it is something else.
std::optional<std::string> AsToml(const std::string& line) {
  const size_t equals = line.find('=');
  const std::string name = WithoutComment(line.substr(0, equals));
  if (!IsName(name)) return std::nullopt;
  if (equals == std::string::npos) return name + " = true";
  const std::string value = WithoutComment(line.substr(equals + 1));
  if (value.empty() || value.find_first_of("[]{}\"'") == 0) return std::nullopt;
  return StrCat(name, " = \"", absl::StrReplaceAll(value, {{"\\", "\\\\"}, {"\"", "\\\""}}), "\"");
}

absl::StatusOr<toml::table> ParseToml(std::vector<std::string> lines) {
  for (int repaired = 0;; ++repaired) {
    try {
      return toml::parse(absl::StrJoin(lines, "\n"));
    } catch (const toml::parse_error& error) {
      const auto line = static_cast<int>(error.source().begin.line);
      std::string* const text = line >= 1 && line <= static_cast<int>(lines.size()) ? &lines[line - 1] : nullptr;
      const std::optional<std::string> better = text == nullptr ? std::nullopt : AsToml(*text);
      if (!better || *better == *text || repaired == kMaxBareValues) return RefuseLine(line, error.description());
      *text = *better;
    }
  }
}

// The value as text. Numbers and dates stay as they were written, except that integers become plain decimal ones.
std::optional<std::string> TextOfValue(const toml::node& value, const std::vector<std::string>& lines) {
  if (const auto* text = value.as_string()) return text->get();
  if (const auto* boolean = value.as_boolean()) return boolean->get() ? "true" : "false";
  if (const auto* number = value.as_integer()) return std::to_string(number->get());
  if (value.is_table() || value.is_array()) return std::nullopt;
  const toml::source_region& source = value.source();
  const std::string& line = lines[source.begin.line - 1];
  return line.substr(source.begin.column - 1, source.end.column - source.begin.column);
}

}  // namespace

absl::StatusOr<std::vector<FileSetting>> ParseSettings(std::string_view text) {
  if (text.size() > kMaxSettingsBytes)
    return InvalidArgument("a settings file has at most 1 MiB, not ", text.size(), " bytes");
  if (text.starts_with("\xEF\xBB\xBF")) text.remove_prefix(3);
  if (text.find('\0') != std::string_view::npos) {
    return InvalidArgument("the file is not UTF-8 text; if it is text, save it as UTF-8");
  }
  std::vector<std::string> lines = absl::StrSplit(ToAbsl(text), '\n');
  for (std::string& line : lines) {
    if (line.ends_with('\r')) line.pop_back();
    if (absl::StartsWith(absl::StripLeadingAsciiWhitespace(line), ";")) line.clear();
    if (absl::EqualsIgnoreCase(absl::StripAsciiWhitespace(line), "[default]")) line.clear();
  }
  TERRANE_ASSIGN_OR_RETURN(const toml::table table, ParseToml(lines));
  std::vector<FileSetting> settings;
  for (const auto& [key, value] : table) {
    FileSetting setting;
    setting.name = key.str();
    setting.line = static_cast<int>(key.source().begin.line);
    if (value.is_table()) {
      return RefuseLine(setting.line, "there is no section ", setting.name, ": write settings without sections");
    }
    const toml::array* const list = value.as_array();
    setting.list = list != nullptr;
    for (size_t i = 0; i < (list == nullptr ? 1 : list->size()); ++i) {
      const toml::node& one = list == nullptr ? value : (*list)[i];
      std::optional<std::string> text_of_one = TextOfValue(one, lines);
      if (!text_of_one) {
        return RefuseLine(static_cast<int>(one.source().begin.line), "an element of ", setting.name,
                          " is neither text nor a number");
      }
      setting.values.push_back(*std::move(text_of_one));
    }
    settings.push_back(std::move(setting));
  }
  std::sort(settings.begin(), settings.end(), [](const auto& a, const auto& b) { return a.line < b.line; });
  return settings;
}

}  // namespace terrane
