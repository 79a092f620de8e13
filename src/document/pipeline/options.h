// Internal: reads the operand of a stage that is an object with options.
//
// A wrong option counts as missing, and status() has the first mistake. So a stage reads all its options and checks once.
#pragma once

#include <initializer_list>
#include <optional>
#include <string_view>

#include "absl/status/status.h"
#include "document/value.h"

namespace terrane::query {

class Options {
 public:
  // `known` lists the options. One with "?" at its end can be left out.
  Options(document::ValueView operand, std::initializer_list<std::string_view> known);

  std::optional<document::ValueView> Any(std::string_view name) const { return document::FindDirect(bson_, name); }
  std::optional<std::string_view> Text(std::string_view name);
  // A path without $, such as "ship.city".
  std::optional<std::string_view> Path(std::string_view name);
  // These two return BSON.
  std::optional<std::string_view> Object(std::string_view name);
  std::optional<std::string_view> Array(std::string_view name);

  const absl::Status& status() const { return status_; }

 private:
  std::optional<document::ValueView> OfType(std::string_view name, document::Type type);

  std::string_view bson_;
  absl::Status status_;
};

// The error for an operand that is no object.
absl::Status NeedsObject(document::ValueView operand);

}  // namespace terrane::query
