// A backup in a directory of this machine.
#pragma once

#include <filesystem>
#include <memory>

#include "storage/archive/backup_store.h"

namespace terrane::archive {

// Only their owner can read the files. BeginWriting creates the directory and locks it until the store is destroyed. A
// directory that it has created is removed then if it is empty.
std::unique_ptr<BackupStore> OpenDirectoryStore(std::filesystem::path directory);

}  // namespace terrane::archive
