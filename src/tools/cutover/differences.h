// What a comparison finds while the application writes and the tool copies.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "document/value.h"

namespace terrane::cutover {

using Ids = std::vector<document::Value>;

struct Differences {
  struct List {
    int64_t count = 0;
    std::vector<std::string> names;  // of the first ones: the `_id`, and for `different` the fields
  };
  std::string collection;
  int64_t rows = 0;
  List missing, extra, different;  // only in the source, only in Terrane, in both
  int64_t busy = 0;                // changed at each look, so they could not be judged

  int64_t Count() const { return missing.count + extra.count + different.count; }
};

struct ComparisonOptions {
  // Terrane has the writes. Then documents count as equal to rows if the way back has nothing to write.
  bool is_switched = false;
  size_t named = 20;
  // Returns when the changes before the call have been copied. A difference counts only if both sides stay as they are
  // over such calls. Null: nothing copies.
  std::function<absl::Status()> await_round;
  // Hears how many rows are done. Its error ends the comparison.
  std::function<absl::Status(int64_t rows)> progress;
};

// The names of the fields that differ in type or value.
std::string DifferentFields(std::string_view a, std::string_view b);

// The documents that were unequal at their last look. Not thread-safe.
class Suspects {
 public:
  // Both outlive it.
  Suspects(const ComparisonOptions& options, Differences* result) : options_(options), result_(*result) {}

  // `hash` stands for what both sides have. `list` is one of the result's.
  void Add(document::ValueView id, size_t hash, Differences::List* list, std::string detail);
  void Clear(document::ValueView id);
  bool Has(document::ValueView id) const;
  bool IsFull() const;
  // Has them looked at again after some rounds, and moves those that stay into the result.
  absl::Status Judge(const std::function<absl::Status(const Ids&)>& look);

 private:
  struct Suspect {
    document::Value id;
    size_t hash = 0;
    int same_looks = 0;
    Differences::List* list = nullptr;
    std::string detail;
  };

  const ComparisonOptions& options_;
  Differences& result_;
  std::map<std::string, Suspect> suspects_;  // by the encoded id
};

}  // namespace terrane::cutover
