// tests/fixtures/format-1: the directory of a whole cluster as the first program with a format wrote it. See
// docs/internals/data-layout.md, "Formats".
#pragma once

#include <stdlib.h>

#include <filesystem>
#include <string>

#include "absl/status/statusor.h"
#include "common/base/status.h"

namespace terrane::testing {

inline constexpr char kFormatFixture[] = TERRANE_SOURCE_DIR "/tests/fixtures/format-1";
// The same content, in stores of format 2.
inline constexpr char kSecondFormatFixture[] = TERRANE_SOURCE_DIR "/tests/fixtures/format-2";
// The same content at feature level 7, where each chunk has a record of its own in its store.
inline constexpr char kChunkRecordsFixture[] = TERRANE_SOURCE_DIR "/tests/fixtures/level-7";
// The same at feature level 9, and a renamed collection in the middle of a resharding.
inline constexpr char kReshardingFixture[] = TERRANE_SOURCE_DIR "/tests/fixtures/level-9";
// The same at feature level 10, with kTypesCollection closed to writes.
inline constexpr char kWriteGateFixture[] = TERRANE_SOURCE_DIR "/tests/fixtures/level-10";
// The same at feature level 11, with a transaction that has committed on s1 and is still prepared on s2.
inline constexpr char kPreparedFixture[] = TERRANE_SOURCE_DIR "/tests/fixtures/level-11";
// The same at feature level 12, with an index from sorted files whose chunk is in a paused move.
inline constexpr char kSortedIndexFixture[] = TERRANE_SOURCE_DIR "/tests/fixtures/level-12";
// The same at feature level 13, with an index that has an array in one of its two fields.
inline constexpr char kArrayFieldsFixture[] = TERRANE_SOURCE_DIR "/tests/fixtures/level-13";
// The same at feature level 14, with a view of a capped collection that has a collation, a validator and special indexes.
inline constexpr char kOptionsFixture[] = TERRANE_SOURCE_DIR "/tests/fixtures/level-14";
// The same at feature level 15, with a text index and both geo indexes.
inline constexpr char kSearchesFixture[] = TERRANE_SOURCE_DIR "/tests/fixtures/level-15";
// The same at feature level 17, with a collection that a writer has created, whose gate covers its database.
inline constexpr char kDatabaseGateFixture[] = TERRANE_SOURCE_DIR "/tests/fixtures/level-17";
// The same at feature level 18, with a custom role.
inline constexpr char kRolesFixture[] = TERRANE_SOURCE_DIR "/tests/fixtures/level-18";
// The same at feature level 19, with ordered inserts that have committed together. The paused move has yet to read patches.
inline constexpr char kPatchesFixture[] = TERRANE_SOURCE_DIR "/tests/fixtures/level-19";
// The same at feature level 20, with the settings of a new cluster, and indexes that limit their entries.
inline constexpr char kVersion02Fixture[] = TERRANE_SOURCE_DIR "/tests/fixtures/level-20";
// The same at feature level 21, with the retry records of a dropped collection, and the fence of a renamed one.
inline constexpr char kVersion03Fixture[] = TERRANE_SOURCE_DIR "/tests/fixtures/level-21";

// What the fixture holds. It was stopped in an orderly way while one move was held in `catching_up`.
inline constexpr char kTypesCollection[] = "format.types";     // a document for each type of BSON
inline constexpr char kOrdersCollection[] = "format.orders";   // by {k: 1}, in two chunks that have been moved about
inline constexpr char kFixtureSession[] = "format-1-session";  // of retryable writes to the orders
inline constexpr int kFixtureInserts = 10;                     // statements 0 to 9: inserts of retry-0 to retry-9
inline constexpr int kFixtureUpdate = 10;                      // statement: {$inc: {n: 1}} of retry-0
inline constexpr int kFixtureDelete = 11;                      // statement: delete of retry-9

// Unpacks the cluster into a new temporary directory and returns it; the caller removes it.
inline absl::StatusOr<std::filesystem::path> UnpackFormatFixture(const std::string& fixture = kFormatFixture) {
  std::string directory = (std::filesystem::temp_directory_path() / "terrane-format-XXXXXX").native();
  if (mkdtemp(directory.data()) == nullptr) return Unavailable("cannot make ", directory);
  const std::string command = std::string("tar -xzf ") + fixture + "/cluster.tar.gz -C " + directory;
  if (system(command.c_str()) != 0) return Internal(command, " has failed");
  return std::filesystem::path(directory);
}

}  // namespace terrane::testing
