#include "tools/backup_folder.h"

#include <google/protobuf/util/json_util.h>

#include <algorithm>
#include <fstream>
#include <mutex>
#include <set>
#include <thread>

#include "absl/strings/str_format.h"
#include "common/crc32c.h"
#include "common/process.h"
#include "common/status.h"
#include "common/units.h"
#include "tools/private_file.h"

namespace terrane::tools {
namespace {

constexpr std::string_view kManifestName = "manifest.json";
constexpr std::string_view kChecksumName = "manifest.crc32c";

// The same for both kinds of line ends.
std::string ChecksumText(std::string json) {
  std::erase(json, '\r');
  return absl::StrFormat("%08x", Crc32c(json));
}

absl::Status CheckManifest(const v1::BackupManifest& manifest) {
  const v1::Catalog& catalog = manifest.catalog();
  std::set<uint32_t> collections;
  for (const v1::Collection& collection : catalog.collections()) collections.insert(collection.id());
  bool sound = manifest.format() != 0 && manifest.digests_size() == catalog.chunks_size();
  for (const v1::Chunk& chunk : catalog.chunks()) {
    sound = sound && collections.contains(chunk.collection_id()) &&
            std::count(catalog.shards().begin(), catalog.shards().end(), chunk.shard()) == 1;
  }
  int64_t bytes = 0;
  for (const v1::BackupManifest::File& file : manifest.files()) {
    sound = sound && collections.contains(file.collection_id()) && file.name().find('/') == std::string::npos;
    bytes += std::clamp<int64_t>(file.bytes(), 0, INT64_MAX - bytes);
  }
  return sound && bytes == TotalOf(manifest).bytes() ? absl::OkStatus() : DataLoss("its parts contradict each other");
}

absl::Status CheckBackupFile(const std::filesystem::path& path, const v1::BackupManifest::File& expected,
                             int64_t* checked, const Tell& tell) {
  std::ifstream stream(path, std::ios::binary);
  if (!stream) return DataLoss("cannot read ", path.native(), ": ", strerror(errno));
  std::string buffer(size_t{1} << 20, '\0');
  int64_t bytes = 0;
  uint32_t crc = 0;
  while (stream.read(buffer.data(), static_cast<std::streamsize>(buffer.size())).gcount() > 0) {
    crc = Crc32c({buffer.data(), static_cast<size_t>(stream.gcount())}, crc);
    bytes += stream.gcount();
    TERRANE_RETURN_IF_ERROR(tell(StrCat("checking the files: ", FormatBytes(*checked + bytes))));
  }
  *checked += bytes;
  if (bytes != expected.bytes())
    return DataLoss(path.native(), " is damaged: it has ", bytes, " bytes, and the manifest says ", expected.bytes());
  return crc == expected.crc32c() ? absl::OkStatus() : DataLoss(path.native(), " is damaged: its checksum is wrong");
}

}  // namespace

absl::Status WriteManifest(const std::filesystem::path& folder, const v1::BackupManifest& manifest) {
  google::protobuf::util::JsonPrintOptions options;
  options.add_whitespace = true;
  options.preserve_proto_field_names = true;
  std::string json;
  if (!google::protobuf::util::MessageToJsonString(manifest, &json, options).ok())
    return Internal("cannot write the manifest as JSON");
  TERRANE_RETURN_IF_ERROR(ReplacePrivateFile(folder / kChecksumName, ChecksumText(json) + "\n"));
  return ReplacePrivateFile(folder / kManifestName, json);
}

absl::StatusOr<v1::BackupManifest> OpenBackup(const std::filesystem::path& folder, const Tell& tell) {
  const std::filesystem::path path = folder / kManifestName;
  absl::StatusOr<std::string> json = ReadWholeFile(path);
  if (!json.ok()) return NotFound(folder.native(), " holds no finished backup: ", MessageOf(json.status()));
  if (json->starts_with("\xef\xbb\xbf")) json->erase(0, 3);
  google::protobuf::util::JsonParseOptions options;
  options.ignore_unknown_fields = true;  // so that a newer format can be named
  v1::BackupManifest manifest;
  if (!google::protobuf::util::JsonStringToMessage(*json, &manifest, options).ok())
    return DataLoss(path.native(), " is damaged: it is not the JSON of a manifest");
  if (manifest.format() > kBackupFormat) {
    return FailedPrecondition("the backup has format ", manifest.format(), ", and this program reads up to ",
                              kBackupFormat, ": use a newer version");
  }
  TERRANE_RETURN_IF_ERROR(Annotate(CheckManifest(manifest), path.native() + " is damaged"));
  const absl::StatusOr<std::string> checksum = ReadWholeFile(folder / kChecksumName);
  if (!checksum.ok()) return DataLoss("the backup is incomplete: ", MessageOf(checksum.status()));
  if (checksum->find(ChecksumText(*json)) == std::string::npos)
    return DataLoss(path.native(), " is damaged: its checksum is wrong");
  int64_t checked = 0;
  for (const v1::BackupManifest::File& file : manifest.files())
    TERRANE_RETURN_IF_ERROR(CheckBackupFile(folder / file.name(), file, &checked, tell));
  return manifest;
}

v1::Digest TotalOf(const v1::BackupManifest& manifest) {
  const auto add = [](int64_t a, int64_t b) {
    return static_cast<int64_t>(static_cast<uint64_t>(a) + static_cast<uint64_t>(b));
  };
  v1::Digest total;
  for (const v1::Digest& digest : manifest.digests()) {
    total.set_low(total.low() + digest.low());
    total.set_high(total.high() + digest.high() + (total.low() < digest.low() ? 1 : 0));
    total.set_count(add(total.count(), digest.count()));
    total.set_bytes(add(total.bytes(), digest.bytes()));
  }
  return total;
}

std::string SumText(const v1::Digest& digest) {
  return absl::StrFormat("%016x%016x", digest.high(), digest.low());
}

absl::Status RunJobs(size_t jobs, size_t threads, const std::function<absl::Status(size_t)>& work) {
  std::mutex mutex;
  size_t next = 0;
  absl::Status first_error;
  const auto run = [&] {
    std::unique_lock lock(mutex);
    while (next < jobs && first_error.ok()) {
      const size_t job = next++;
      lock.unlock();
      const absl::Status status = work(job);
      lock.lock();
      first_error.Update(status);
    }
  };
  std::vector<std::thread> workers;
  for (size_t i = 0; i < std::min(jobs, threads); ++i) workers.emplace_back(run);
  for (std::thread& worker : workers) worker.join();
  return first_error;
}

}  // namespace terrane::tools
