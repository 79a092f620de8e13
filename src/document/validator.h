// The filter that the documents of a collection must match. Immutable, thread-safe.
#pragma once

#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "document/collation.h"
#include "document/filter.h"

namespace terrane::document {

// Why a validator does not accept a document. Both parts name the first rules that it breaks, as many as fit a few KiB.
struct BrokenRules {
  std::string text;     // without the document's values
  std::string details;  // BSON in the form of MongoDB's errInfo.details, with short values
};

class Validator {
 public:
  static absl::StatusOr<Validator> Parse(std::string_view bson, Collation collation);

  // A document for which an expression fails is not valid. Errors are those of Filter::Selects.
  absl::StatusOr<bool> Accepts(std::string_view document, int64_t now_ms) const;
  // For a document that is not accepted. Fails only with ErrorKind::kNeedsWorker.
  absl::StatusOr<BrokenRules> WhyNot(std::string_view document, int64_t now_ms) const;

 private:
  std::string bson_;
  std::optional<Filter> filter_;  // nullopt: it depends on the time
};

}  // namespace terrane::document
