// The place where an import ended. Another import can resume from it:
//   terrane import ... --resume 65ba3c1e8f2a9b0c1d-250000
//
// An import gives each document without `_id` an ObjectId, which it derives from the import's id and the document's
// number in the file. The import that resumes it derives the same ones, so it never stores a document twice, at any
// later time. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "common/base/clock.h"

namespace terrane::tools {

struct ImportPoint {
  // The first 9 bytes of all ObjectIds: the seconds since 1970 (big endian) and 5 random bytes.
  std::string id;
  int64_t done = 0;  // this many documents from the beginning of the file are done

  static ImportPoint New(WallTime now);
  // kInvalidArgument: `text` does not come from ToString.
  static absl::StatusOr<ImportPoint> Parse(std::string_view text);
  std::string ToString() const;

  // The ObjectId (12 bytes) for the document with this number in the file.
  std::string ObjectIdOf(int64_t number) const;
};

}  // namespace terrane::tools
