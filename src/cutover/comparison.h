// Compares rows and documents. Writes nothing.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "cutover/pass.h"

namespace terrane::cutover {

struct Differences {
  struct List {
    int64_t count = 0;
    std::vector<std::string> names;  // of the first ones: the `_id`, and for `different` the fields
  };
  std::string collection;
  int64_t rows = 0;
  List missing, extra, different;  // only a row, only a document, both
  int64_t busy = 0;                // changed at each look, so they could not be judged

  int64_t Count() const { return missing.count + extra.count + different.count; }
};

struct ComparisonOptions {
  // Terrane has the writes. Then documents count as equal if the way back has nothing to write.
  bool is_switched = false;
  size_t named = 20;
  // Returns when the changes before the call have been copied. A difference counts only if both sides stay as they are
  // over such calls. Null: nothing copies.
  std::function<absl::Status()> await_round;
  // Hears how many rows are done. Its error ends the comparison.
  std::function<absl::Status(int64_t rows)> progress;
};

absl::StatusOr<Differences> CompareCollection(Sides sides, size_t collection, const ComparisonOptions& options);

}  // namespace terrane::cutover
