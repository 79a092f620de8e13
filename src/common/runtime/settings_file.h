// Reads settings files: TOML with one `name = value` per line. Values without quotation marks (dir = /d) are accepted
// too, because earlier versions did so. Pure.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"

namespace terrane {

struct FileSetting {
  std::string name;
  std::vector<std::string> values;  // as text; one value, unless it is a list
  bool list = false;
  int line = 0;
};

// Returns the settings in the order of the file. kInvalidArgument: a line is not a setting; the message begins with its
// number.
absl::StatusOr<std::vector<FileSetting>> ParseSettings(std::string_view text);

}  // namespace terrane
