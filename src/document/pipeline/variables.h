// The variables that `let` defines for a command, a $lookup or a $merge. Their values take their places in the text of
// expressions, so shards need to know nothing about them. Pure; not thread-safe. All BSON must be validated.
#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "document/expression/expression.h"
#include "document/value.h"

namespace terrane::query {

// While a variable is not known, it reads as the field of its name in the object of this name.
inline constexpr std::string_view kUnknownVariables = "\x01let";

class Variables {
 public:
  // nullopt: the value is missing.
  void Define(std::string_view name, std::optional<document::ValueView> value);
  // For checking a pipeline before the value is known.
  void DefineUnknown(std::string_view name);

  // If a value is what stands for "$$name" or "$$name.path" while that is unknown: the text without $$. Otherwise empty.
  static std::string UnknownPath(document::ValueView value);

  // Each returns its argument with the values in place of the variables.
  std::string InFilter(std::string_view filter) { return Bind(filter, Place::kFilter); }
  std::string InProjection(std::string_view projection) { return Bind(projection, Place::kFields); }
  std::string InPipeline(std::string_view stages) { return Bind(stages, Place::kStages); }

  // Whether one of these functions has met a variable.
  bool used() const { return added_bytes_ > 0; }
  // kInvalidArgument: the values have added more than 16 MiB. Those beyond that were not put in.
  absl::Status status() const;

 private:
  // What a value means.
  enum class Place { kLiteral, kExpression, kFields, kFilter, kFilters, kStage, kStages, kFacets, kScope, kOptions };
  // The meaning of a field of a container. Sets `hides` if variables of the container's operator are valid in it.
  static Place PlaceOf(Place container, const document::Field& field, bool* hides);

  std::string Bind(std::string_view bson, Place place);
  // `owner` is the name of the field that has the container.
  void AppendContainer(std::string_view owner, std::string_view bson, Place place, std::string* out);
  // nullopt: the text is none of our variables.
  std::optional<document::Value> Replacement(document::ValueView text);

  std::map<std::string, document::Value, std::less<>> expressions_;
  std::multiset<std::string_view> hidden_;  // the variables of the enclosing operators; empty between calls
  size_t added_bytes_ = 0;
};

// The option `let` of a stage. Immutable and thread-safe.
class Let {
 public:
  // `bson`: {name: expression}. kInvalidArgument begins with "let".
  static absl::StatusOr<Let> Parse(std::string_view bson);

  const std::vector<std::string>& names() const { return names_; }
  const document::Expression& expression() const { return object_; }
  // The values for a document, as an object that lacks those which are missing.
  absl::StatusOr<std::string> ValuesFor(std::string_view document, document::Evaluation* evaluation) const;
  // `values` come from ValuesFor. nullopt: they are not known yet.
  Variables With(std::optional<std::string_view> values) const;

 private:
  std::vector<std::string> names_;
  document::Expression object_;
};

}  // namespace terrane::query
