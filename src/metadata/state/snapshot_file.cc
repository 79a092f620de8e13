#include "metadata/state/snapshot_file.h"

#include <xxhash.h>

#include "common/base/status.h"
#include "common/runtime/process.h"

namespace terrane::metadata {
namespace {

constexpr std::string_view kMagic = "TERRMETA";
constexpr size_t kHeaderBytes = 8 + 4 + 8 + 8;
constexpr size_t kChecksumBytes = 8;

template <typename T>
void AppendNumber(T value, std::string* out) {
  for (size_t i = 0; i < sizeof(T); ++i) out->push_back(static_cast<char>(value >> (8 * i)));
}

template <typename T>
T NumberAt(std::string_view bytes, size_t at) {
  T value = 0;
  for (size_t i = 0; i < sizeof(T); ++i) value |= static_cast<T>(static_cast<unsigned char>(bytes[at + i])) << (8 * i);
  return value;
}

}  // namespace

absl::Status WriteSnapshotFile(const std::filesystem::path& file, const Snapshot& snapshot) {
  std::string payload;
  if (!snapshot.state.SerializeToString(&payload)) return Internal("the metadata state can not be serialized");
  std::string bytes(kMagic);
  bytes.reserve(kHeaderBytes + payload.size() + kChecksumBytes);
  AppendNumber<uint32_t>(kSnapshotVersion, &bytes);
  AppendNumber<uint64_t>(snapshot.applied.value(), &bytes);
  AppendNumber<uint64_t>(payload.size(), &bytes);
  bytes += payload;
  AppendNumber<uint64_t>(XXH3_64bits(bytes.data(), bytes.size()), &bytes);

  return WriteFileDurably(file, bytes);
}

absl::StatusOr<Snapshot> ReadSnapshotFile(const std::filesystem::path& file) {
  TERRANE_ASSIGN_OR_RETURN(const std::string bytes, ReadWholeFile(file));
  if (bytes.size() < kHeaderBytes + kChecksumBytes || !std::string_view(bytes).starts_with(kMagic)) {
    return DataLoss(file.string(), " is not a metadata snapshot, or cut off at byte ", bytes.size());
  }
  if (const uint32_t version = NumberAt<uint32_t>(bytes, 8); version > kSnapshotVersion) {
    return FailedPrecondition(file.string(), " has format version ", version, "; this program reads up to ",
                              kSnapshotVersion);
  }
  const uint64_t length = NumberAt<uint64_t>(bytes, 20);
  if (length != bytes.size() - kHeaderBytes - kChecksumBytes) {
    return DataLoss(file.string(), " should hold ", length, " bytes of state, but holds ",
                    bytes.size() - kHeaderBytes - kChecksumBytes);
  }
  const size_t end = bytes.size() - kChecksumBytes;
  if (NumberAt<uint64_t>(bytes, end) != XXH3_64bits(bytes.data(), end)) {
    return DataLoss(file.string(), ": the checksum at byte ", end, " does not match");
  }
  Snapshot snapshot;
  snapshot.applied = Position(NumberAt<uint64_t>(bytes, 12));
  if (!snapshot.state.ParseFromArray(bytes.data() + kHeaderBytes, static_cast<int>(length))) {
    return DataLoss(file.string(), ": the state can not be read");
  }
  return snapshot;
}

}  // namespace terrane::metadata
