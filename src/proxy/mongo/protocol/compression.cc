#include "proxy/mongo/protocol/compression.h"

#include <snappy.h>
#include <zlib.h>
#include <zstd.h>

#include <span>

#include "common/base/status.h"
#include "document/bytes.h"
#include "proxy/mongo/protocol/wire.h"

namespace terrane::mongo {
namespace {

// After the header come the operation of the inner message, the size of its body, and the compressor.
constexpr size_t kPlaceOfOperation = 12;
constexpr size_t kPlaceOfBodySize = kHeaderBytes + 4;
constexpr size_t kPlaceOfCompressor = kHeaderBytes + 8;
constexpr size_t kWrapperBytes = kHeaderBytes + 9;
constexpr int kFastestLevel = 1;

// A header with the ids of `message`.
std::string HeaderLike(std::string_view message, size_t size, int32_t operation) {
  std::string header;
  document::AppendLittle(static_cast<uint32_t>(size), &header);
  header += message.substr(4, 8);
  document::AppendLittle(operation, &header);
  return header;
}

// False unless the data fills `body` exactly.
bool DecompressBody(Compressor compressor, std::string_view data, std::span<char> body) {
  size_t size = body.size();
  switch (compressor) {
    case Compressor::kNone:
      return data.size() == size && data.copy(body.data(), size) == size;
    case Compressor::kSnappy:
      return snappy::GetUncompressedLength(data.data(), data.size(), &size) && size == body.size() &&
             snappy::RawUncompress(data.data(), data.size(), body.data());
    case Compressor::kZlib:
      return uncompress(reinterpret_cast<Bytef*>(body.data()), &size, reinterpret_cast<const Bytef*>(data.data()),
                        data.size()) == Z_OK &&
             size == body.size();
    case Compressor::kZstd:
      return ZSTD_decompress(body.data(), size, data.data(), data.size()) == size;
  }
  return false;
}

// Empty: it does not pay.
std::string CompressBody(Compressor compressor, std::string_view body) {
  std::string data(body.size(), '\0');
  size_t size = data.size();
  if (compressor == Compressor::kSnappy) {
    size = snappy::Compress(body.data(), body.size(), &data);
  } else if (compressor == Compressor::kZstd) {
    size = ZSTD_compress(data.data(), size, body.data(), body.size(), kFastestLevel);
    if (ZSTD_isError(size) != 0) return "";
  } else if (compressor != Compressor::kZlib ||
             compress2(reinterpret_cast<Bytef*>(data.data()), &size, reinterpret_cast<const Bytef*>(body.data()),
                       body.size(), kFastestLevel) != Z_OK) {
    return "";
  }
  data.resize(kWrapperBytes + size < kHeaderBytes + body.size() ? size : 0);
  return data;
}

}  // namespace

bool KnowsCompressor(std::string_view name) {
  return name == "snappy" || name == "zlib" || name == "zstd";
}

bool IsCompressed(std::string_view message) {
  return message.size() >= kWrapperBytes && document::LoadLittle<int32_t>(message, kPlaceOfOperation) == kOpCompressed;
}

Compressor CompressorOf(std::string_view compressed) {
  return static_cast<Compressor>(compressed[kPlaceOfCompressor]);
}

absl::StatusOr<size_t> DecompressedSize(std::string_view compressed) {
  const size_t size = kHeaderBytes + document::LoadLittle<uint32_t>(compressed, kPlaceOfBodySize);
  if (size <= kMaxMessageBytes) return size;
  return InvalidArgument("the compressed message holds ", size, " bytes; expected at most ", kMaxMessageBytes);
}

absl::StatusOr<std::string> Decompress(std::string_view compressed) {
  TERRANE_ASSIGN_OR_RETURN(const size_t size, DecompressedSize(compressed));
  std::string message = HeaderLike(compressed, size, document::LoadLittle<int32_t>(compressed, kHeaderBytes));
  message.resize(size);
  if (!DecompressBody(CompressorOf(compressed), compressed.substr(kWrapperBytes),
                      std::span(message).subspan(kHeaderBytes)))
    return InvalidArgument("the compressed message is damaged, or its compressor is not snappy, zlib or zstd");
  return message;
}

std::string Compress(std::string message, Compressor compressor) {
  const std::string_view body = std::string_view(message).substr(kHeaderBytes);
  const std::string data = CompressBody(compressor, body);
  if (data.empty()) return message;
  std::string compressed = HeaderLike(message, kWrapperBytes + data.size(), kOpCompressed);
  compressed.append(message, kPlaceOfOperation, 4);
  document::AppendLittle(static_cast<uint32_t>(body.size()), &compressed);
  compressed.push_back(static_cast<char>(compressor));
  compressed += data;
  return compressed;
}

}  // namespace terrane::mongo
