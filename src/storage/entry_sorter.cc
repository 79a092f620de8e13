#include "storage/entry_sorter.h"

#include <endian.h>
#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <span>
#include <system_error>

#include "common/crc32c.h"
#include "common/status.h"
#include "storage/views.h"

namespace terrane::storage {
namespace {

// A record is: index (1), values, shard key, id, size of values (2), size of shard key (4).
constexpr size_t kSizesOfRecord = sizeof(uint16_t) + sizeof(uint32_t);
constexpr size_t kRunBlock = size_t{4} << 10;  // begins with the CRC of the rest; the last one of a run is shorter
constexpr size_t kRunBlockData = kRunBlock - sizeof(uint32_t);
constexpr size_t kMostRunBuffer = size_t{128} << 10;

template <typename Number>
void AppendRaw(size_t value, std::string* out) {
  const auto number = static_cast<Number>(value);
  out->append(reinterpret_cast<const char*>(&number), sizeof(number));
}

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

}  // namespace

EntrySorter::~EntrySorter() {
  if (file_ >= 0) close(file_);
}

absl::Status EntrySorter::Add(const Entry& entry) {
  const size_t size = 1 + entry.values.size() + entry.shard_key.size() + entry.id.size() + kSizesOfRecord;
  if (arena_.size() + size + references_.size() * sizeof(Reference) > memory_) TERRANE_RETURN_IF_ERROR(Spill());
  references_.push_back({.offset = static_cast<uint32_t>(arena_.size()), .size = static_cast<uint32_t>(size)});
  arena_.push_back(static_cast<char>(entry.index));
  arena_.append(entry.values).append(entry.shard_key).append(entry.id);
  AppendRaw<uint16_t>(entry.values.size(), &arena_);
  AppendRaw<uint32_t>(entry.shard_key.size(), &arena_);
  return absl::OkStatus();
}

// Sorts by eight bytes, and each group of equal ones by the next eight. So comparisons do not miss the cache.
void EntrySorter::Sort() {
  std::vector<std::pair<std::span<Reference>, size_t>> open;  // sorted by the word at this offset
  const auto sort = [&](std::span<Reference> group, size_t offset) {
    bool any = false;
    for (Reference& one : group) {
      one.word = WordAt(RecordOf(one), offset);
      any = any || one.size > offset;
    }
    if (!std::ranges::is_sorted(group, {}, &Reference::word))
      std::ranges::sort(group, [](const Reference& a, const Reference& b) { return a.word < b.word; });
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
  TERRANE_RETURN_IF_ERROR(check_room_(arena_.size() + references_.size() * sizeof(uint32_t)));
  Sort();
  runs_.emplace_back().offset = file_bytes_;
  std::string records;
  std::string blocks;
  for (const Reference& one : references_) {
    AppendRaw<uint32_t>(one.size, &records);
    records.append(RecordOf(one));
    const bool is_last = &one == &references_.back();
    if (records.size() < kMostRunBuffer && !is_last) continue;
    const size_t end = records.size() - (is_last ? 0 : records.size() % kRunBlockData);
    for (size_t at = 0; at < end; at += kRunBlockData) {
      const std::string_view data = std::string_view(records).substr(at, kRunBlockData);
      AppendRaw<uint32_t>(Crc32c(data), &blocks);
      blocks.append(data);
    }
    TERRANE_RETURN_IF_ERROR(Write(blocks));
    records.erase(0, end);
    blocks.clear();
  }
  runs_.back().end = file_bytes_;
  arena_.clear();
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
    if (next_ < references_.size()) current_ = RecordOf(references_[next_++]);
    return absl::OkStatus();
  }
  std::ranges::pop_heap(heap_, kRunIsLater);
  TERRANE_RETURN_IF_ERROR(Advance(heap_.back()));
  if (heap_.back()->record.empty()) {
    heap_.pop_back();
  } else {
    std::ranges::push_heap(heap_, kRunIsLater);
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
