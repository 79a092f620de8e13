// The checksum of a segment file: XXH3 with 64 bits of all its bytes.
#pragma once

#include <rocksdb/file_checksum.h>

#include <cstdint>
#include <memory>
#include <string>

namespace terrane::storage {

// Lets RocksDB compute the checksum while it writes the file, so that the file need not be read again.
std::shared_ptr<rocksdb::FileChecksumGenFactory> ChecksumsWhileWriting();
// The number in what RocksDB reports as the checksum of such a file.
uint64_t ChecksumFrom(const std::string& reported);

}  // namespace terrane::storage
