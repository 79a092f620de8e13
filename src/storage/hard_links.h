// Some volumes have no hard links, such as those with SMB, exFAT or many FUSE drivers. A store then copies its files.
#pragma once

#include <filesystem>

namespace terrane::storage {

// Tries it with an empty file in the directory, and removes that again. True also if the disk is too full to tell.
bool HasHardLinks(const std::filesystem::path& directory);

}  // namespace terrane::storage
