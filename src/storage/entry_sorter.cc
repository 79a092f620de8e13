#include "storage/entry_sorter.h"

#include <endian.h>
#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <numeric>
#include <span>
#include <system_error>

#include "common/crc32c.h"
#include "common/gradual_delete.h"
#include "common/status.h"
#include "storage/joined.h"
#include "storage/views.h"

namespace terrane::storage {
namespace {

// A record is: index (1), values, shard key, id, size of values (2), size of shard key (4).
constexpr size_t kSizesOfRecord = sizeof(uint16_t) + sizeof(uint32_t);
constexpr size_t kRunBlock = size_t{4} << 10;  // begins with the CRC of the rest; the last one of a run is shorter
constexpr size_t kRunBlockData = kRunBlock - sizeof(uint32_t);
constexpr size_t kMostRunBuffer = size_t{128} << 10;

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

constexpr auto kRunIsLater = [](const auto* a, const auto* b) { return a->record > b->record; };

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

}  // namespace

EntrySorter::~EntrySorter() {
  if (file_ >= 0) CloseGradually(file_);
}

absl::Status EntrySorter::Add(const Entry& entry) {
  const size_t size = 1 + entry.values.size() + entry.shard_key.size() + entry.id.size() + kSizesOfRecord;
  if (used_ + size + 2 * references_.size() * sizeof(Reference) > memory_) TERRANE_RETURN_IF_ERROR(Spill());
  if (arena_.empty()) arena_.reserve(memory_);  // the pages cost nothing until they are written
  references_.push_back({.offset = static_cast<uint32_t>(used_), .size = static_cast<uint32_t>(size)});
  used_ = JoinAt(used_, &arena_, NativeBytes<uint8_t>(entry.index), entry.values, entry.shard_key, entry.id,
                 NativeBytes<uint16_t>(entry.values.size()), NativeBytes<uint32_t>(entry.shard_key.size()));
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

absl::Status EntrySorter::Failure(std::string_view action) const {
  const int error = errno;
  return MakeStatus(
      error == ENOSPC || error == EDQUOT ? absl::StatusCode::kResourceExhausted : absl::StatusCode::kInternal,
      "cannot ", action, " a temporary file on the disk of ", directory_.string(), ": ",
      std::generic_category().message(error));
}

absl::Status EntrySorter::Write(std::string_view bytes) {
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
    file_bytes_ += written;
  }
  return absl::OkStatus();
}

absl::Status EntrySorter::Spill() {
  if (references_.empty()) return absl::OkStatus();
  TERRANE_RETURN_IF_ERROR(check_room_(used_ + references_.size() * sizeof(uint32_t)));
  Sort();
  runs_.emplace_back().offset = file_bytes_;
  std::string records;
  size_t filled = 0;
  std::string blocks;
  for (const Reference& one : references_) {
    PrefetchAfter(one);
    filled = JoinAt(filled, &records, NativeBytes<uint32_t>(one.size), RecordOf(one));
    const bool is_last = &one == &references_.back();
    if (filled < kMostRunBuffer && !is_last) continue;
    const std::string_view whole(records.data(), filled - (is_last ? 0 : filled % kRunBlockData));
    size_t bytes = 0;
    for (size_t at = 0; at < whole.size(); at += kRunBlockData) {
      const std::string_view data = whole.substr(at, kRunBlockData);
      bytes = JoinAt(bytes, &blocks, NativeBytes<uint32_t>(Crc32c(data)), data);
    }
    TERRANE_RETURN_IF_ERROR(Write({blocks.data(), bytes}));
    filled -= whole.size();
    std::memmove(records.data(), &records[whole.size()], filled);
  }
  runs_.back().end = file_bytes_;
  used_ = 0;
  references_.clear();
  return absl::OkStatus();
}

absl::Status EntrySorter::Fill(Run* run, size_t needed) const {
  run->buffer.erase(0, std::exchange(run->taken, 0));
  const size_t count =
      std::max(needed / kRunBlockData + 1, std::min(memory_ / runs_.size(), kMostRunBuffer) / kRunBlock);
  std::string blocks(std::min(count * kRunBlock, static_cast<size_t>(run->end - run->offset)), '\0');
  for (size_t filled = 0; filled < blocks.size();) {
    const ssize_t got = pread(file_, &blocks[filled], blocks.size() - filled, run->offset);
    if (got < 0 && errno == EINTR) continue;
    if (got < 0) return Failure("read");
    if (got == 0) return DataLoss("a temporary file in ", directory_.string(), " is too short");
    filled += static_cast<size_t>(got);
    run->offset += got;
  }
  for (size_t at = 0; at < blocks.size(); at += kRunBlock) {
    const std::string_view data = std::string_view(blocks).substr(at + sizeof(uint32_t), kRunBlockData);
    if (Crc32c(data) != LoadRaw<uint32_t>(&blocks[at]))
      return DataLoss("a temporary file in ", directory_.string(), " is damaged");
    run->buffer.append(data);
  }
  return absl::OkStatus();
}

absl::Status EntrySorter::Advance(Run* run) const {
  run->record = {};
  const auto buffered = [run] { return run->buffer.size() - run->taken; };
  if (buffered() == 0 && run->offset == run->end) return absl::OkStatus();
  if (buffered() < sizeof(uint32_t)) TERRANE_RETURN_IF_ERROR(Fill(run, sizeof(uint32_t)));
  const size_t size = LoadRaw<uint32_t>(&run->buffer[run->taken]);
  run->taken += sizeof(uint32_t);
  if (buffered() < size) TERRANE_RETURN_IF_ERROR(Fill(run, size));
  run->record = {&run->buffer[run->taken], size};
  run->taken += size;
  return absl::OkStatus();
}

absl::Status EntrySorter::Finish() {
  if (runs_.empty()) {
    Sort();
    return Next();
  }
  TERRANE_RETURN_IF_ERROR(Spill());
  arena_.clear();
  arena_.shrink_to_fit();
  references_.shrink_to_fit();
  for (Run& run : runs_) {
    TERRANE_RETURN_IF_ERROR(Advance(&run));
    heap_.push_back(&run);
  }
  std::ranges::make_heap(heap_, kRunIsLater);
  current_ = heap_.front()->record;
  return absl::OkStatus();
}

absl::Status EntrySorter::Next() {
  current_ = {};
  if (runs_.empty()) {
    if (next_ == references_.size()) return absl::OkStatus();
    PrefetchAfter(references_[next_]);
    current_ = RecordOf(references_[next_++]);
    return absl::OkStatus();
  }
  TERRANE_RETURN_IF_ERROR(Advance(heap_.front()));
  if (heap_.front()->record.empty()) {
    heap_.front() = heap_.back();
    heap_.pop_back();
  }
  // The same run often stays in front. pop_heap and push_heap would move it down and up again.
  for (size_t at = 0, child = 1; child < heap_.size(); at = child, child = 2 * at + 1) {
    if (child + 1 < heap_.size() && kRunIsLater(heap_[child], heap_[child + 1])) ++child;
    if (!kRunIsLater(heap_[at], heap_[child])) break;
    std::swap(heap_[at], heap_[child]);
  }
  if (!heap_.empty()) current_ = heap_.front()->record;
  return absl::OkStatus();
}

EntrySorter::Entry EntrySorter::entry() const {
  const std::string_view parts = current_.substr(1, current_.size() - 1 - kSizesOfRecord);
  const size_t values = LoadRaw<uint16_t>(&current_[current_.size() - kSizesOfRecord]);
  const size_t shard_key = LoadRaw<uint32_t>(&current_[current_.size() - sizeof(uint32_t)]);
  return {static_cast<uint8_t>(current_[0]), parts.substr(0, values), parts.substr(values, shard_key),
          parts.substr(values + shard_key)};
}

}  // namespace terrane::storage
