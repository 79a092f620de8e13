#include "document/shard_key_text.h"

#include <algorithm>
#include <optional>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "common/base/hex.h"
#include "common/base/status.h"
#include "document/extended_json.h"

namespace terrane::document {
namespace {

constexpr std::string_view kHash = "hash:";
constexpr std::string_view kLeast = "-inf";

absl::StatusOr<std::string> ReadHash(const ShardKeyPattern& pattern, std::string_view digits) {
  if (!pattern.hashed_field()) return InvalidArgument("the shard key ", pattern.ToString(), " is not hashed");
  if (!pattern.hashed()) {
    return InvalidArgument("the shard key ", pattern.ToString(), " does not begin with its hash. Write its fields, ",
                           R"(and the hashed one as {"$hash": "8000000000000000"})");
  }
  std::string padded(digits);
  for (const char c : digits) {
    if (!absl::ascii_isxdigit(static_cast<unsigned char>(c))) padded.clear();
  }
  if (padded.empty() || padded.size() > 2 * kHashBytes) {
    return InvalidArgument("\"", kHash, digits, "\": expected 1 to ", 2 * kHashBytes, " hex digits after ", kHash);
  }
  padded.resize(2 * kHashBytes, '0');
  return BytesOfHex(padded);
}

// The key that a bound follows directly (PrefixEnd), as those of a search do. nullopt: the bound is a key itself.
std::optional<std::string> KeyJustBefore(const ShardKeyPattern& pattern, std::string bound) {
  constexpr int kMostCarries = 8;
  if (bound.empty() || bound.back() == 0 || pattern.hashed() || pattern.DescribeKey(bound).starts_with('{'))
    return std::nullopt;
  --bound.back();
  for (int carries = 0; carries <= kMostCarries; ++carries, bound += '\xFF') {
    if (std::string text = pattern.DescribeKey(bound); text.starts_with('{')) return text;
  }
  return std::nullopt;
}

}  // namespace

std::string KeyText(const ShardKeyPattern& pattern, std::string_view encoded) {
  if (encoded.empty()) return std::string(kLeast);
  if (!pattern.hashed() || encoded.size() != kHashBytes) return pattern.DescribeKey(encoded);
  std::string digits = absl::BytesToHexString(ToAbsl(encoded));
  digits.erase(std::max<size_t>(1, digits.find_last_not_of('0') + 1));
  return StrCat(kHash, digits);
}

std::string RangeText(const ShardKeyPattern& pattern, const KeyRange& range) {
  const std::optional<std::string> excluded = KeyJustBefore(pattern, range.min);
  const std::string from = excluded ? "(" + *excluded : "[" + KeyText(pattern, range.min);
  if (!range.max) return from + ", +inf)";
  const std::optional<std::string> last = KeyJustBefore(pattern, *range.max);
  return StrCat(from, ", ", last ? *last + "]" : KeyText(pattern, *range.max) + ")");
}

absl::StatusOr<std::string> ReadKeyText(const ShardKeyPattern& pattern, std::string_view text) {
  if (text == kLeast) return std::string();
  if (text.starts_with(kHash)) return ReadHash(pattern, text.substr(kHash.size()));
  const absl::StatusOr<std::string> document = DocumentFromJson(text, JsonMode::kQuery);
  if (!document.ok()) {
    return InvalidArgument(MessageOf(document.status()), ". The shard key is ", pattern.ToString(),
                           ": write its fields with their values");
  }
  // Try it as a bound first. There {"$hash": ..} is a hash, but in a document it would be a value like any other.
  absl::StatusOr<std::string> bound = pattern.EncodeBound(*document);
  if (bound.ok() && !bound->empty()) return bound;
  absl::StatusOr<std::string> key = pattern.EncodeFromDocument(*document);
  if (key.ok()) return key;
  return InvalidArgument(MessageOf(key.status()), ". The shard key is ", pattern.ToString());
}

}  // namespace terrane::document
