// Reads the fields of a command, or of a document in it. Pure.
//
// A wrong field yields the default, and Finish() reports the first mistake. So a command reads all its fields and checks
// once. A field that is null counts as missing.
#pragma once

#include <initializer_list>
#include <optional>
#include <string_view>
#include <vector>

#include "absl/container/inlined_vector.h"
#include "proxy/mongo/protocol/errors.h"

namespace terrane::mongo {

class Arguments {
 public:
  // `owner` names the document in errors. Both must outlive this object.
  Arguments(std::string_view owner, std::string_view bson);

  std::optional<ValueView> Any(std::string_view name);
  bool Flag(std::string_view name, bool otherwise = false);
  // A whole number that is not negative.
  std::optional<int64_t> Count(std::string_view name);
  // Sizes often come from a calculation, so any number will do. It loses its fraction.
  std::optional<int64_t> Truncated(std::string_view name);
  // These three return an empty view if the field is missing. Document also does so for {}.
  std::string_view Text(std::string_view name);
  std::string_view Document(std::string_view name);
  std::string_view Array(std::string_view name);
  // The elements of an array of documents, up to kMaxStatements.
  std::vector<std::string_view> DocumentList(std::string_view name);

  // Whether the field is there, and neither false nor empty.
  bool IsSet(std::string_view name);

  void Require(std::string_view name);
  // For options that change no result.
  void Ignore(std::initializer_list<std::string_view> names);
  // For options that would change the result, and are not built. They may be false or empty.
  void Refuse(std::initializer_list<std::string_view> names);
  // Accepts only the collation that compares bytes.
  void RefuseCollation();
  void Fail(const absl::Status& error) { status_.Update(error); }

  // The first mistake so far.
  const absl::Status& status() const { return status_; }
  // The same, or an error that names a field which was not read.
  absl::Status Finish() const;

 private:
  struct Entry {
    std::string_view name;
    ValueView value;
    bool read = false;
  };
  std::optional<ValueView> OfType(std::string_view name, Type type);
  void WrongType(std::string_view name, ValueView value, std::string_view expected);

  const std::string_view owner_;
  absl::InlinedVector<Entry, 10> entries_;
  absl::Status status_;
};

}  // namespace terrane::mongo
