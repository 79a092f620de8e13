// OP_COMPRESSED, which wraps another message. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"

namespace terrane::mongo {

inline constexpr int32_t kOpCompressed = 2012;

// With their numbers in the protocol.
enum class Compressor : uint8_t { kNone = 0, kSnappy = 1, kZlib = 2, kZstd = 3 };

// For the names that a driver offers in its hello.
bool KnowsCompressor(std::string_view name);

// These take whole messages. An error means that the connection must be closed.
bool IsCompressed(std::string_view message);
Compressor CompressorOf(std::string_view compressed);
// The size that the inner message claims. Decompress takes no more memory than that.
absl::StatusOr<size_t> DecompressedSize(std::string_view compressed);
absl::StatusOr<std::string> Decompress(std::string_view compressed);
// Returns the message itself if that is shorter.
std::string Compress(std::string message, Compressor compressor);

}  // namespace terrane::mongo
