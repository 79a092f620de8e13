#include "storage/keys.h"

#include <endian.h>

#include <cstring>

#include "storage/joined.h"

namespace terrane::storage {
namespace {

constexpr char kFirstOrder = 0;
constexpr char kSecondOrder = 1;

std::array<char, 4> Big32(uint64_t value) {
  return NativeBytes<uint32_t>(htobe32(static_cast<uint32_t>(value)));
}

std::array<char, 8> Big64(uint64_t value) {
  return NativeBytes<uint64_t>(htobe64(value));
}

uint32_t Load32(const char* bytes) {
  uint32_t value;
  std::memcpy(&value, bytes, sizeof(value));
  return __builtin_bswap32(value);
}

uint64_t Load(std::string_view bytes) {
  uint64_t value = 0;
  if (bytes.size() == 4) return Load32(bytes.data());
  for (char c : bytes) value = value << 8 | static_cast<uint8_t>(c);
  return value;
}

// Removes fields from both ends of a key.
class Taker {
 public:
  explicit Taker(std::string_view key) : rest_(key) {}
  std::string_view Front(size_t n) {
    if (n > rest_.size()) return Fail();
    std::string_view taken = rest_.substr(0, n);
    rest_.remove_prefix(n);
    return taken;
  }
  std::string_view Back(size_t n) {
    if (n > rest_.size()) return Fail();
    std::string_view taken = rest_.substr(rest_.size() - n);
    rest_.remove_suffix(n);
    return taken;
  }
  uint64_t FrontNumber(size_t n) { return Load(Front(n)); }
  uint64_t BackNumber(size_t n) { return Load(Back(n)); }
  std::string_view rest() const { return rest_; }
  bool ok() const { return ok_; }

 private:
  std::string_view Fail() {
    ok_ = false;
    return {};
  }
  std::string_view rest_;
  bool ok_ = true;
};

// The least string that is greater than all strings with the prefix, which contains another byte than 0xFF.
std::string AfterPrefix(std::string prefix) {
  while (static_cast<uint8_t>(prefix.back()) == 0xFF) prefix.pop_back();
  ++prefix.back();
  return prefix;
}

RawRange Within(CopyId copy, std::string_view tag, const KeyRange& range) {
  RawRange raw;
  raw.min = CopyPrefix(copy);
  raw.min.append(tag);
  if (range.max) {
    raw.max = raw.min + *range.max;
  } else if (tag.empty()) {
    raw.max = CopyEnd(copy);
  } else {
    raw.max = CopyPrefix(copy);
    raw.max->push_back(static_cast<char>(tag[0] + 1));
  }
  raw.min.append(range.min);
  return raw;
}

}  // namespace

std::string CopyPrefix(CopyId copy) {
  return Joined(Big32(copy.value()));
}

std::optional<std::string> CopyEnd(CopyId copy) {
  if (copy.value() == UINT32_MAX) return std::nullopt;
  return CopyPrefix(CopyId(copy.value() + 1));
}

std::optional<CopyId> CopyOfKey(std::string_view key) {
  if (key.size() < 4) return std::nullopt;
  return CopyId(static_cast<uint32_t>(Load(key.substr(0, 4))));
}

RawRange CopyRange(CopyId copy) {
  return {CopyPrefix(copy), CopyEnd(copy)};
}

RawRange DocumentRange(CopyId copy, const KeyRange& range) {
  return Within(copy, {}, range);
}

RawRange IndexRange(CopyId copy, uint32_t index, const KeyRange& values) {
  // Ids of indexes are small numbers, so there is always a next one.
  return {Joined(Big32(copy.value()), Big32(index), values.min),
          Joined(Big32(copy.value()), Big32(values.max ? index : index + 1), values.max.value_or(""))};
}

RawRange IndexPoint(CopyId copy, uint32_t index, std::string_view values) {
  const std::string prefix = Joined(Big32(copy.value()), Big32(index), values);
  return {prefix, AfterPrefix(prefix)};
}

RawRange RetryRange(CopyId copy, const KeyRange& range) {
  return Within(copy, {&kFirstOrder, 1}, range);
}

RawRange RetrySecondRange(CopyId copy) {
  return Within(copy, {&kSecondOrder, 1}, KeyRange{});
}

RawRange RetrySecondRange(CopyId copy, std::string_view session) {
  const std::string prefix = RetrySecondRange(copy).min.append(session);
  return {prefix, AfterPrefix(prefix)};
}

RawRange RetrySecondRange(CopyId copy, std::string_view session, int64_t statement, const KeyRange& range) {
  RawRange raw;
  raw.min = Joined(Big32(copy.value()), std::array{kSecondOrder}, session, Big64(static_cast<uint64_t>(statement)));
  raw.max = range.max ? raw.min + *range.max : AfterPrefix(raw.min);
  raw.min.append(range.min);
  return raw;
}

std::string DocumentKey(CopyId copy, std::string_view shard_key, std::string_view id) {
  return Joined(Big32(copy.value()), shard_key, id, Big32(shard_key.size()));
}

std::string DocumentBound(CopyId copy, std::string_view shard_key, std::string_view id) {
  return Joined(Big32(copy.value()), shard_key, id);
}

std::string IndexBound(CopyId copy, uint32_t index, std::string_view values, std::string_view shard_key) {
  return Joined(Big32(copy.value()), Big32(index), values, shard_key);
}

std::string RetryKey(CopyId copy, std::string_view shard_key, std::string_view id, std::string_view session,
                     int64_t statement) {
  return Joined(Big32(copy.value()), std::array{kFirstOrder}, shard_key, id, session,
                Big64(static_cast<uint64_t>(statement)), Big32(shard_key.size()), Big32(session.size()));
}

std::string RetrySecondKey(CopyId copy, std::string_view shard_key, std::string_view id, std::string_view session,
                           int64_t statement) {
  return Joined(Big32(copy.value()), std::array{kSecondOrder}, session, Big64(static_cast<uint64_t>(statement)),
                shard_key, id, Big32(session.size()), Big32(shard_key.size()));
}

std::string IndexKey(CopyId copy, uint32_t index, std::string_view values, std::string_view shard_key,
                     std::string_view id) {
  return Joined(Big32(copy.value()), Big32(index), values, shard_key, id, Big32(values.size()),
                Big32(shard_key.size()));
}

std::string OplogKey(Position position) {
  return Joined(Big64(position.value()));
}

// Scans call this for each document.
std::optional<DocumentKeyParts> ParseDocumentKey(std::string_view key) {
  if (key.size() < 8) return std::nullopt;
  const std::string_view rest = key.substr(4, key.size() - 8);
  const size_t shard_key_size = Load32(key.data() + key.size() - 4);
  if (shard_key_size > rest.size()) return std::nullopt;
  return DocumentKeyParts{.copy = CopyId(Load32(key.data())),
                          .shard_key = rest.substr(0, shard_key_size),
                          .id = rest.substr(shard_key_size)};
}

std::optional<RetryKeyParts> ParseRetryKey(std::string_view key) {
  Taker taker(key);
  RetryKeyParts parts;
  parts.copy = CopyId(static_cast<uint32_t>(taker.FrontNumber(4)));
  uint64_t order = taker.FrontNumber(1);
  size_t session_size = taker.BackNumber(4);
  size_t shard_key_size = taker.BackNumber(4);
  parts.statement = static_cast<int64_t>(taker.BackNumber(8));
  parts.session = taker.Back(session_size);
  parts.shard_key = taker.Front(shard_key_size);
  parts.id = taker.rest();
  if (!taker.ok() || order != static_cast<uint64_t>(kFirstOrder)) return std::nullopt;
  return parts;
}

std::optional<RetryKeyParts> ParseRetrySecondKey(std::string_view key) {
  Taker taker(key);
  RetryKeyParts parts;
  parts.copy = CopyId(static_cast<uint32_t>(taker.FrontNumber(4)));
  uint64_t order = taker.FrontNumber(1);
  size_t shard_key_size = taker.BackNumber(4);
  size_t session_size = taker.BackNumber(4);
  parts.session = taker.Front(session_size);
  parts.statement = static_cast<int64_t>(taker.FrontNumber(8));
  parts.shard_key = taker.Front(shard_key_size);
  parts.id = taker.rest();
  if (!taker.ok() || order != static_cast<uint64_t>(kSecondOrder)) return std::nullopt;
  return parts;
}

std::optional<IndexKeyParts> ParseIndexKey(std::string_view key) {
  Taker taker(key);
  IndexKeyParts parts;
  parts.copy = CopyId(static_cast<uint32_t>(taker.FrontNumber(4)));
  parts.index = static_cast<uint32_t>(taker.FrontNumber(4));
  size_t shard_key_size = taker.BackNumber(4);
  size_t values_size = taker.BackNumber(4);
  parts.values = taker.Front(values_size);
  parts.shard_key = taker.Front(shard_key_size);
  parts.id = taker.rest();
  if (!taker.ok()) return std::nullopt;
  return parts;
}

std::optional<Position> ParseOplogKey(std::string_view key) {
  if (key.size() != 8) return std::nullopt;
  return Position(Load(key));
}

}  // namespace terrane::storage
