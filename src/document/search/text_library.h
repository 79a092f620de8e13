// What filters and indexes need for searches of words. The library `text` has it; only servers link that, so that clients
// need neither ICU nor Snowball. All of it is immutable and thread-safe.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "document/libraries.h"
#include "document/value.h"

namespace terrane::document {

// What a text index reads of a document.
struct TextFields {
  std::map<std::string, int32_t, std::less<>> weights;  // by path; "$**" stands for all others
  std::string language = "english";
  std::string language_field = "language";
  Libraries libraries = Libraries::kOwn;
};

struct ScoredTerm {
  std::string term;
  double score = 0;
};

// The operand of $text.
class TextSearch {
 public:
  virtual ~TextSearch() = default;
  virtual bool Matches(std::string_view document) const = 0;
  // The sum of the document's scores for terms(), in their order.
  virtual double Score(std::string_view document) const = 0;
  // Each match has one of them. Sorted.
  virtual const std::vector<std::string>& terms() const = 0;
  // Whether each document with one of them matches.
  virtual bool terms_decide() const = 0;
};

struct TextLibrary {
  absl::Status (*check_language)(std::string_view name);
  // Sorted. kInvalidArgument: the document names an unknown language.
  absl::StatusOr<std::vector<ScoredTerm>> (*terms_of)(const TextFields& fields, std::string_view document);
  absl::StatusOr<std::shared_ptr<const TextSearch>> (*parse)(ValueView operand, const TextFields& fields);
  uint64_t (*fingerprint)(Libraries libraries);
};

// A program sets it before it starts a thread. Null: $text is refused, and text indexes can only be parsed.
inline const TextLibrary* text_library = nullptr;

}  // namespace terrane::document
