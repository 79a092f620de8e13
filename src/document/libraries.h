// ICU and Snowball compute sort keys and stems, and a new version may compute others. So a process can also load the
// versions that have made the indexes of its cluster. docs/operations/upgrades.md describes the change.
//
// Thread-safe, except for LoadOldLibraries.
#pragma once

#include <cstdint>
#include <filesystem>
#include <string_view>

#include "absl/status/status.h"

namespace terrane::document {

enum class Libraries : uint8_t {
  kOwn,  // those that the program is installed with
  kOld,  // those of LoadOldLibraries; the own ones stand in for what it has not found
};

// Loads ICU, Snowball or both from the directory. Of several versions of ICU, it takes the newest that is not the own one.
// Call it before any thread starts.
absl::Status LoadOldLibraries(const std::filesystem::path& directory);
// For whatever names no libraries: the old ones, if they are loaded. All processes then agree while some are upgraded.
Libraries UsualLibraries();

// The major version, such as 72. 0: the program was built without ICU.
uint32_t IcuVersionOf(Libraries libraries);
// The own libraries for their version, and for a newer one that the old ones do not have. Otherwise the usual ones.
Libraries LibrariesWithIcu(uint32_t version);
// `name` lacks the version. The own ICU is loaded at its first use, so the C++ client does not need it. Null: not found.
void* FindInIcu(Libraries libraries, std::string_view name);
// Null: no old Snowball is loaded.
void* FindInOldSnowball(const char* name);

}  // namespace terrane::document
