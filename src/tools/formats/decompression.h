// Compressed files, recognized by their first bytes.
#pragma once

#include <memory>

#include "tools/formats/byte_source.h"

namespace terrane::formats {

// Unpacks `source` if it is gzip or zstd, also if several compressed files were joined. Passes other data on unchanged.
// Errors of Read: kInvalidArgument if the file is packed in another way, with advice on how to unpack it; kDataLoss if
// a compressed file is damaged or cut off.
std::unique_ptr<ByteSource> Decompress(std::unique_ptr<ByteSource> source);

}  // namespace terrane::formats
