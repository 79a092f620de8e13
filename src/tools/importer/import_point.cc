#include "tools/importer/import_point.h"

#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "common/base/hex.h"
#include "common/base/random.h"
#include "common/base/status.h"

namespace terrane::tools {
namespace {

constexpr size_t kSecondsBytes = 4, kRandomBytes = 5, kCounterBytes = 3;

std::string BigEndian(uint64_t value, size_t bytes) {
  std::string text(bytes, '\0');
  for (size_t i = 0; i < bytes; ++i) text[i] = static_cast<char>(value >> (8 * (bytes - 1 - i)));
  return text;
}

}  // namespace

ImportPoint ImportPoint::New(WallTime now) {
  const auto seconds = std::chrono::duration_cast<std::chrono::seconds>(now).count();
  return {.id = BigEndian(static_cast<uint64_t>(seconds), kSecondsBytes) + NewUniqueBytes().substr(0, kRandomBytes)};
}

absl::StatusOr<ImportPoint> ImportPoint::Parse(std::string_view text) {
  const size_t dash = text.find('-');
  ImportPoint point{.id = BytesOfHex(text.substr(0, dash))};
  if (dash == std::string_view::npos || !absl::SimpleAtoi(ToAbsl(text.substr(dash + 1)), &point.done) ||
      point.done < 0 || point.id.size() != kSecondsBytes + kRandomBytes || point.ToString() != text) {
    return InvalidArgument("\"", text,
                           "\" was not printed by an import; expected a value such as 65ba3c1e8f2a9b0c1d-250000");
  }
  return point;
}

std::string ImportPoint::ToString() const {
  return StrCat(FromAbsl(absl::BytesToHexString(id)), "-", done);
}

std::string ImportPoint::ObjectIdOf(int64_t number) const {
  uint64_t seconds = 0;
  for (const char c : id.substr(0, kSecondsBytes)) seconds = seconds << 8 | static_cast<unsigned char>(c);
  // What does not fit into the counter is added to the time.
  seconds += static_cast<uint64_t>(number) >> (8 * kCounterBytes);
  return StrCat(BigEndian(seconds, kSecondsBytes), id.substr(kSecondsBytes),
                BigEndian(static_cast<uint64_t>(number), kCounterBytes));
}

}  // namespace terrane::tools
