// Goes through all rows and then all documents of a collection, in steps that can be continued after a restart.
//
// A range of keys is never compared: MySQL sorts `a` before `B`, and BSON after it.
#pragma once

#include "tools/cutover/mysql/pairs.h"
#include "tools/cutover/state.h"

namespace terrane::cutover {

// Makes one side equal to the other, or compares them.
class Copier {
 public:
  virtual ~Copier() = default;
  // Reads these documents and their rows as they are now. So it may be repeated at any time.
  virtual absl::Status Sync(size_t collection, const Ids& ids) = 0;
};

// Gives the copier the next rows, or the next documents without a row. Returns how many it has looked at.
// REQUIRES: progress->step != kDone
absl::StatusOr<size_t> StepOfPass(Sides sides, size_t collection, Copier& copier, Progress* progress);

}  // namespace terrane::cutover
