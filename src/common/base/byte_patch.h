// Describes a text by its differences from a similar one, the base. Patches are stored, so their format never changes.
// Numbers are little endian; numbers in brackets are sizes in bytes.
//
//   patch  XXH3-64 of the base (8) . size of the result (4) . steps
//   step   n (4) . n new bytes . offset (4) and length (4) of the bytes of the base that follow them
//
// Pure, thread-safe. The time is linear in the sizes, which must be below 4 GiB.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

namespace terrane {

// nullopt: no patch of at most `most_bytes` was found. It finds changed, added and removed parts, but no moved ones.
std::optional<std::string> MakePatch(std::string_view base, std::string_view result, size_t most_bytes);

// nullopt: the patch is damaged, or was made for another base.
std::optional<std::string> ApplyPatch(std::string_view base, std::string_view patch);

}  // namespace terrane
