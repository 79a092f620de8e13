#include "tools/importer/tally_table.h"

#include <unistd.h>
#include <xxhash.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "common/base/status.h"

namespace terrane::tools {
namespace {

constexpr size_t kTallyFiles = 64;
constexpr size_t kTallyOverhead = 128;  // bytes of an entry in memory, without its key

// In a file, the key follows it.
struct TallyRecord {
  Tally tally;
  size_t key_size = 0;
};

}  // namespace

absl::Status TallyTable::Add(const std::string& key, const Tally& tally) {
  const auto [entry, added] = tallies_.try_emplace(key);
  if (added) used_ += key.size() + kTallyOverhead;
  Tally& sum = entry->second;
  sum.surplus += tally.surplus;
  sum.digest += tally.digest;
  sum.expires_ms = std::max(sum.expires_ms, tally.expires_ms);
  if (sum.surplus == 0 && sum.digest == 0) {
    used_ -= key.size() + kTallyOverhead;
    tallies_.erase(entry);
  }
  return used_ > memory_ && tallies_.size() > 1 ? Spill() : absl::OkStatus();
}

absl::Status TallyTable::Finish(const Visitor& visit) {
  if (!files_.empty()) TERRANE_RETURN_IF_ERROR(Spill());
  for (const auto& [key, tally] : tallies_) TERRANE_RETURN_IF_ERROR(visit(key, tally));
  for (File& file : files_) {
    TallyTable part(directory_, memory_);
    part.depth_ = depth_ + 1;
    TERRANE_RETURN_IF_ERROR(part.AddFile(std::move(file)));
    TERRANE_RETURN_IF_ERROR(part.Finish(visit));
  }
  return absl::OkStatus();
}

absl::Status TallyTable::Spill() {
  while (files_.size() < kTallyFiles) {
    std::string path = directory_ + "/terrane-compare-XXXXXX";
    const int descriptor = mkstemp(path.data());
    if (descriptor < 0) return FileError();
    unlink(path.c_str());
    File file(fdopen(descriptor, "w+"));
    if (file == nullptr) {
      close(descriptor);
      return FileError();
    }
    files_.push_back(std::move(file));
  }
  for (const auto& [key, tally] : tallies_) {
    std::FILE* const file = files_[XXH3_64bits_withSeed(key.data(), key.size(), depth_) % kTallyFiles].get();
    const TallyRecord record{tally, key.size()};
    if (std::fwrite(&record, sizeof record, 1, file) != 1 ||
        std::fwrite(key.data(), 1, key.size(), file) != key.size()) {
      return FileError();
    }
  }
  tallies_.clear();
  used_ = 0;
  return absl::OkStatus();
}

absl::Status TallyTable::AddFile(File file) {
  if (std::fflush(file.get()) != 0 || std::fseek(file.get(), 0, SEEK_SET) != 0) return FileError();
  std::string key;
  for (TallyRecord record; std::fread(&record, sizeof record, 1, file.get()) == 1;) {
    key.resize(record.key_size);
    if (std::fread(key.data(), 1, key.size(), file.get()) != key.size()) return FileError();
    TERRANE_RETURN_IF_ERROR(Add(key, record.tally));
  }
  return std::ferror(file.get()) != 0 ? FileError() : absl::OkStatus();
}

absl::Status TallyTable::FileError() const {
  return FailedPrecondition("cannot use a temporary file in ", directory_, ": ", std::strerror(errno),
                            ". Set TMPDIR to another directory");
}

}  // namespace terrane::tools
