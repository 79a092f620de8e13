#include "storage/entry_sorter.h"

#include <endian.h>
#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <memory>
#include <numeric>
#include <span>
#include <system_error>
#include <utility>

#include "common/base/status.h"
#include "common/runtime/gradual_delete.h"
#include "storage/joined.h"
#include "storage/views.h"

namespace terrane::storage {
namespace {

// A record is: index (1), values, shard key, id, size of values (2), size of shard key (4).
constexpr size_t kSizesOfRecord = 2 * sizeof(uint32_t);
constexpr size_t kRunBlock = size_t{4} << 10;

template <typename Number>
size_t LoadRaw(const char* bytes) {
  Number number = 0;
  std::memcpy(&number, bytes, sizeof(number));
  return number;
}

uint64_t WordAt(std::string_view record, size_t offset) {
  uint64_t word = 0;
  if (offset + sizeof(word) <= record.size()) {
    std::memcpy(&word, &record[offset], sizeof(word));
  } else if (offset < record.size()) {
    std::memcpy(&word, &record[offset], record.size() - offset);
  }
  return be64toh(word);
}

// A radix sort that passes over the bytes in which no words differ. It is stable, so entries with equal values stay in the
// order of their documents, and need no further sort.
template <typename Reference>
void SortByWord(std::span<Reference> group, std::vector<Reference>* spare) {
  constexpr size_t kLeastForRadix = 200;
  if (group.size() < kLeastForRadix)
    return std::sort(group.begin(), group.end(), [](const auto& a, const auto& b) { return a.word < b.word; });
  uint64_t differing = 0;
  for (const Reference& one : group) differing |= one.word ^ group[0].word;
  if (spare->size() < group.size()) spare->resize(group.size());
  std::span<Reference> from = group;
  std::span<Reference> to = std::span(*spare).first(group.size());
  for (int shift = 0; shift < 64; shift += 8) {
    if ((differing >> shift & 0xff) == 0) continue;
    std::array<uint32_t, 257> starts{};
    for (const Reference& one : from) ++starts[(one.word >> shift & 0xff) + 1];
    std::partial_sum(starts.begin(), starts.end(), starts.begin());
    for (const Reference& one : from) to[starts[one.word >> shift & 0xff]++] = one;
    std::swap(from, to);
  }
  if (from.data() != group.data()) std::ranges::copy(from, group.begin());
}

class FileOfRuns final : public SpillFile {
 public:
  explicit FileOfRuns(std::filesystem::path directory) : directory_(std::move(directory)) {}
  ~FileOfRuns() override {
    if (file_ >= 0) CloseGradually(file_);
  }

  absl::Status Append(std::string_view bytes) override {
    if (file_ < 0) {
      std::string path = directory_ / StrCat("sort-XXXXXX", kPartialSuffix);
      file_ = mkostemps(path.data(), static_cast<int>(kPartialSuffix.size()), O_CLOEXEC);
      if (file_ < 0 || unlink(path.c_str()) != 0) return Failure("create");
    }
    while (!bytes.empty()) {
      const ssize_t written = write(file_, bytes.data(), bytes.size());
      if (written < 0 && errno == EINTR) continue;
      if (written < 0) return Failure("write");
      bytes.remove_prefix(static_cast<size_t>(written));
      size_ += written;
    }
    // Otherwise the kernel writes hundreds of MB at once, and the reads and syncs of requests wait behind them. If this fails,
    // the kernel writes them later.
    if (constexpr off_t kPiece = off_t{256} << 10; size_ - on_its_way_ >= kPiece) {
      const off_t bytes_of_pieces = (size_ - on_its_way_) / kPiece * kPiece;
      sync_file_range(file_, on_its_way_, bytes_of_pieces, SYNC_FILE_RANGE_WRITE);
      on_its_way_ += bytes_of_pieces;
    }
    return absl::OkStatus();
  }

  absl::Status Read(int64_t offset, std::span<char> bytes) override {
    while (!bytes.empty()) {
      const ssize_t got = pread(file_, bytes.data(), bytes.size(), offset);
      if (got < 0 && errno == EINTR) continue;
      if (got < 0) return Failure("read");
      if (got == 0) return DataLoss("a temporary file in ", directory_.string(), " is too short");
      bytes = bytes.subspan(static_cast<size_t>(got));
      offset += got;
    }
    return absl::OkStatus();
  }

 private:
  absl::Status Failure(std::string_view action) const {
    const int error = errno;
    return MakeStatus(
        error == ENOSPC || error == EDQUOT ? absl::StatusCode::kResourceExhausted : absl::StatusCode::kInternal,
        "cannot ", action, " a temporary file on the disk of ", directory_.string(), ": ",
        std::generic_category().message(error));
  }

  const std::filesystem::path directory_;
  int file_ = -1;
  off_t size_ = 0;
  off_t on_its_way_ = 0;  // the bytes before it, to the disk
};

}  // namespace

absl::Status EntrySorter::Add(const Entry& entry) {
  const size_t size = 1 + entry.values.size() + entry.shard_key.size() + entry.id.size() + kSizesOfRecord;
  if (used_ + size + 2 * references_.size() * sizeof(Reference) > memory_) TERRANE_RETURN_IF_ERROR(Spill());
  if (arena_.empty()) arena_.reserve(memory_);  // the pages cost nothing until they are written
  references_.push_back({.offset = static_cast<uint32_t>(used_), .size = static_cast<uint32_t>(size)});
  used_ = JoinAt(used_, &arena_, NativeBytes<uint8_t>(entry.index), entry.values, entry.shard_key, entry.id,
                 NativeBytes<uint32_t>(entry.values.size()), NativeBytes<uint32_t>(entry.shard_key.size()));
  return absl::OkStatus();
}

void EntrySorter::PrefetchAfter(const Reference& reference) const {
  constexpr int kAhead = 16;
  if (&references_.back() - &reference < kAhead) return;
  const std::string_view record = RecordOf((&reference)[kAhead]);
  __builtin_prefetch(&record.front());
  __builtin_prefetch(&record.back());
}

// Sorts by eight bytes, and each group of equal ones by the next eight. So comparisons do not miss the cache.
void EntrySorter::Sort() {
  std::vector<std::pair<std::span<Reference>, size_t>> open;  // sorted by the word at this offset
  std::vector<Reference> spare;
  const auto sort = [&](std::span<Reference> group, size_t offset) {
    bool any = false;
    for (Reference& one : group) {
      PrefetchAfter(one);
      one.word = WordAt(RecordOf(one), offset);
      any = any || one.size > offset;
    }
    if (!std::ranges::is_sorted(group, {}, &Reference::word)) SortByWord(group, &spare);
    if (any) open.emplace_back(group, offset);
  };
  sort(references_, 0);
  while (!open.empty()) {
    const auto [rest, offset] = open.back();
    size_t equal = 1;
    while (equal < rest.size() && rest[equal].word == rest[0].word) ++equal;
    open.back().first = rest.subspan(equal);
    if (equal == rest.size()) open.pop_back();
    if (equal > 1) sort(rest.first(equal), offset + sizeof(uint64_t));
  }
}

absl::Status EntrySorter::Spill() {
  if (references_.empty()) return absl::OkStatus();
  TERRANE_RETURN_IF_ERROR(check_room_(used_ + references_.size() * sizeof(uint32_t)));
  Sort();
  if (!runs_) {
    runs_.emplace(std::make_unique<FileOfRuns>(directory_),
                  SortedRuns::Settings{.name = StrCat("a temporary file in ", directory_.string()),
                                       .block_bytes = kRunBlock,
                                       .merge_bytes = memory_});
  }
  for (const Reference& one : references_) {
    PrefetchAfter(one);
    TERRANE_RETURN_IF_ERROR(runs_->Add(RecordOf(one)));
  }
  used_ = 0;
  references_.clear();
  return runs_->EndRun();
}

absl::Status EntrySorter::Finish() {
  if (!runs_) {
    Sort();
    return Next();
  }
  TERRANE_RETURN_IF_ERROR(Spill());
  arena_.clear();
  arena_.shrink_to_fit();
  references_.shrink_to_fit();
  TERRANE_RETURN_IF_ERROR(runs_->BeginMerge());
  current_ = runs_->key();
  return absl::OkStatus();
}

absl::Status EntrySorter::Next() {
  current_ = {};
  if (runs_) {
    TERRANE_RETURN_IF_ERROR(runs_->Next());
    if (runs_->Valid()) current_ = runs_->key();
  } else if (next_ < references_.size()) {
    PrefetchAfter(references_[next_]);
    current_ = RecordOf(references_[next_++]);
  }
  return absl::OkStatus();
}

EntrySorter::Entry EntrySorter::EntryOf(std::string_view record) {
  const std::string_view parts = record.substr(1, record.size() - 1 - kSizesOfRecord);
  const size_t values = LoadRaw<uint32_t>(&record[record.size() - kSizesOfRecord]);
  const size_t shard_key = LoadRaw<uint32_t>(&record[record.size() - sizeof(uint32_t)]);
  return {static_cast<uint8_t>(record[0]), parts.substr(0, values), parts.substr(values, shard_key),
          parts.substr(values + shard_key)};
}

}  // namespace terrane::storage
