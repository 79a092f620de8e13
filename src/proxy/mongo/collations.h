// The option `collation` of commands. Pure.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "document/collation.h"
#include "proxy/mongo/arguments.h"

namespace terrane::mongo {

struct AskedCollation {
  // An empty `spec` names none.
  static absl::StatusOr<AskedCollation> Parse(std::string_view spec);
  // The one that a valid filter names.
  static AskedCollation OfFilter(std::string_view filter);
  std::string InFilter(std::string_view filter) const;

  std::optional<document::Collation> named;  // nullopt: that of the collection
};

// Mistakes go to `arguments`.
AskedCollation ReadCollation(Arguments& arguments);

// The array of stages with the collation.
std::string WithCollation(AskedCollation collation, std::string_view stages);

}  // namespace terrane::mongo
