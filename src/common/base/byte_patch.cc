#include "common/base/byte_patch.h"

#include <xxhash.h>

#include <algorithm>
#include <bit>
#include <cstdint>
#include <cstring>

namespace terrane {
namespace {

static_assert(std::endian::native == std::endian::little);

// So many equal bytes count as a match. Shorter ones occur by chance in arrays of similar objects.
constexpr size_t kProbeBytes = 64;
constexpr size_t kNearBytes = 2048;

template <typename Number>
void AppendToPatch(size_t value, std::string* patch) {
  const auto number = static_cast<Number>(value);
  patch->append(reinterpret_cast<const char*>(&number), sizeof number);
}

template <typename Number>
bool TakeFromPatch(std::string_view* patch, Number* number) {
  if (patch->size() < sizeof *number) return false;
  std::memcpy(number, patch->data(), sizeof *number);
  patch->remove_prefix(sizeof *number);
  return true;
}

size_t EqualBytes(std::string_view a, std::string_view b) {
  constexpr size_t kBlock = 256;
  const size_t most = std::min(a.size(), b.size());
  size_t at = 0;
  while (at + kBlock <= most && std::memcmp(a.data() + at, b.data() + at, kBlock) == 0) at += kBlock;
  while (at < most && a[at] == b[at]) ++at;
  return at;
}

class PatchMaker {
 public:
  PatchMaker(std::string_view base, std::string_view result) : base_(base), result_(result) {}

  std::optional<std::string> Make(size_t most_bytes) {
    std::string patch(sizeof(uint64_t), '\0');
    AppendToPatch<uint32_t>(result_.size(), &patch);
    while (done_.result < result_.size()) {
      const Places match = NextMatch(most_bytes).value_or(Places{0, result_.size()});
      const std::string_view added = result_.substr(done_.result, match.result - done_.result);
      if (patch.size() + added.size() + 3 * sizeof(uint32_t) > most_bytes) return std::nullopt;
      const size_t length = EqualBytes(base_.substr(match.base), result_.substr(match.result));
      AppendToPatch<uint32_t>(added.size(), &patch);
      patch.append(added);
      AppendToPatch<uint32_t>(match.base, &patch);
      AppendToPatch<uint32_t>(length, &patch);
      done_ = {match.base + length, match.result + length};
    }
    if (patch.size() > most_bytes) return std::nullopt;
    const uint64_t hash = XXH3_64bits(base_.data(), base_.size());
    std::memcpy(patch.data(), &hash, sizeof hash);
    return patch;
  }

 private:
  struct Places {
    size_t base = 0;
    size_t result = 0;
  };

  // Looks at ever greater distances, and then goes back to where the match begins.
  std::optional<Places> NextMatch(size_t most_added) {
    const size_t left = result_.size() - done_.result;
    for (size_t skip = 0; skip + kProbeBytes <= left && skip / 2 <= most_added; skip = std::max<size_t>(8, 2 * skip)) {
      const std::optional<size_t> found = FindProbe(skip);
      if (!found) continue;
      Places match{*found, done_.result + skip};
      while (match.base > 0 && match.result > done_.result && base_[match.base - 1] == result_[match.result - 1])
        match = {match.base - 1, match.result - 1};
      return match;
    }
    return std::nullopt;
  }

  // First the places where the probe is if this change has kept the size, or if no later one changes it. Then their
  // surroundings.
  std::optional<size_t> FindProbe(size_t skip) {
    const std::string_view probe = result_.substr(done_.result + skip, kProbeBytes);
    const size_t from_begin = std::min(done_.base + skip, base_.size());
    const size_t from_end = base_.size() - std::min(base_.size(), result_.size() - done_.result - skip);
    for (const size_t place : {from_begin, from_end}) {
      if (base_.substr(place).starts_with(probe)) return place;
    }
    if (skip == 0) return std::nullopt;
    const size_t begin = done_.base - std::min(done_.base, kNearBytes);
    const std::string_view window = base_.substr(begin, std::max(from_begin, from_end) + skip + kNearBytes - begin);
    if (window.size() < probe.size() || window.size() > may_search_) return std::nullopt;
    may_search_ -= window.size();
    const void* const found = memmem(window.data(), window.size(), probe.data(), probe.size());
    if (found == nullptr) return std::nullopt;
    return static_cast<size_t>(static_cast<const char*>(found) - base_.data());
  }

  const std::string_view base_;
  const std::string_view result_;
  Places done_;  // the end of the last match
  size_t may_search_ = 4 * base_.size() + 32 * kNearBytes;
};

}  // namespace

std::optional<std::string> MakePatch(std::string_view base, std::string_view result, size_t most_bytes) {
  return PatchMaker(base, result).Make(most_bytes);
}

std::optional<std::string> ApplyPatch(std::string_view base, std::string_view patch) {
  uint64_t hash = 0;
  uint32_t size = 0;
  if (!TakeFromPatch(&patch, &hash) || !TakeFromPatch(&patch, &size)) return std::nullopt;
  if (hash != XXH3_64bits(base.data(), base.size())) return std::nullopt;
  std::string result;
  result.reserve(std::min<size_t>(size, base.size() + patch.size()));
  while (!patch.empty()) {
    uint32_t added = 0;
    uint32_t offset = 0;
    uint32_t length = 0;
    if (!TakeFromPatch(&patch, &added) || added > patch.size()) return std::nullopt;
    result.append(patch.substr(0, added));
    patch.remove_prefix(added);
    if (!TakeFromPatch(&patch, &offset) || !TakeFromPatch(&patch, &length)) return std::nullopt;
    if (size_t{offset} + length > base.size() || result.size() + length > size) return std::nullopt;
    result.append(base.substr(offset, length));
  }
  if (result.size() != size) return std::nullopt;
  return result;
}

}  // namespace terrane
