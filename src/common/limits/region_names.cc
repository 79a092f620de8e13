#include "common/limits/region_names.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_split.h"
#include "common/base/status.h"

namespace terrane {
namespace {

std::vector<std::string> PartsOfRegionList(std::string_view text) {
  std::vector<std::string> parts;
  if (!text.empty()) parts = absl::StrSplit(std::string(text), ',');
  for (std::string& part : parts) absl::StripAsciiWhitespace(&part);
  return parts;
}

}  // namespace

absl::Status CheckRegionName(std::string_view name) {
  constexpr size_t kLongestRegionName = 64;
  const auto is_allowed = [](char c) {
    return absl::ascii_isalnum(static_cast<unsigned char>(c)) || c == '-' || c == '_' || c == '.';
  };
  if (!name.empty() && name.size() <= kLongestRegionName && std::ranges::all_of(name, is_allowed))
    return absl::OkStatus();
  return InvalidArgument("the name of a region has 1 to ", kLongestRegionName,
                         " letters, digits, dots, - and _, not \"", name.substr(0, 2 * kLongestRegionName), "\"");
}

absl::StatusOr<std::vector<std::string>> ParseRegions(std::string_view text) {
  std::vector<std::string> names = PartsOfRegionList(text);
  for (const std::string& name : names) {
    TERRANE_RETURN_IF_ERROR(CheckRegionName(name));
    if (std::ranges::count(names, name) > 1) return InvalidArgument("names ", name, " twice");
  }
  return names;
}

absl::StatusOr<std::map<std::string, int>> ParseRegionCounts(std::string_view text) {
  constexpr int kGreatestCount = 100;
  std::map<std::string, int> counts;
  for (const std::string& part : PartsOfRegionList(text)) {
    const size_t sign = part.find('=');
    const std::string name = part.substr(0, sign);
    TERRANE_RETURN_IF_ERROR(CheckRegionName(name));
    int count = 1;
    if (sign != std::string::npos &&
        (!absl::SimpleAtoi(part.substr(sign + 1), &count) || count < 1 || count > kGreatestCount))
      return InvalidArgument("expected a region and a number from 1 on, such as ", name, "=2");
    if (!counts.emplace(name, count).second) return InvalidArgument("names ", name, " twice");
  }
  return counts;
}

}  // namespace terrane
