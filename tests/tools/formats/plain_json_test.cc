// The fast reader against document::DocumentFromJson, on generated and damaged documents.
#include "tools/formats/plain_json.h"

#include <gtest/gtest.h>

#include <cstdlib>
#include <random>

#include "common/base/status.h"
#include "document/extended_json.h"

namespace terrane::formats {
namespace {

uint64_t Seed() {
  const char* given = std::getenv("TERRANE_SEED");
  const uint64_t seed = given != nullptr ? std::strtoull(given, nullptr, 10) : std::random_device()();
  std::printf("seed %llu (again: TERRANE_SEED=%llu)\n", static_cast<unsigned long long>(seed),
              static_cast<unsigned long long>(seed));
  return seed;
}

// Writes random documents. About one in three has something unusual.
class Generator {
 public:
  explicit Generator(uint64_t seed) : random_(seed) {}

  std::string Next() {
    unusual_ = Below(3) == 0;
    return Document(1);
  }
  size_t Below(size_t n) { return random_() % n; }

 private:
  template <size_t n>
  std::string OneOf(const char* const (&texts)[n]) {
    return texts[Below(n)];
  }

  std::string Space() { return Below(4) == 0 ? OneOf({" ", "  ", "\n", "\t", "\r\n "}) : ""; }

  std::string Name() {
    if (unusual_ && Below(12) == 0) {
      return OneOf({"$oid", "$date", "$numberLong", "$numberInt", "$numberDecimal", "$x", "$", "$regex", "\\u0024oid",
                    "a\\u0000b", "_id", "a"});
    }
    return OneOf({"a", "name", "_id", "", "a.b", "ä", "x\\ny", "\\u00e4", "a$"}) + std::to_string(Below(40));
  }

  std::string Text() {
    if (unusual_ && Below(8) == 0) {
      return OneOf({"\\ud83d\\ude00", "\\ud83d", "\\ude00", "\\uD800\\u0041", "\\x", "\t", "\xff", "\xc0\x80",
                    "\xed\xa0\x80", "0123456789abcdef01234567", "2024-01-31T12:00:00Z", "17", "1.5"});
    }
    std::string text;
    for (size_t n = Below(8); n > 0; --n) {
      text += OneOf(
          {"x", "word ", "\\\"", "\\\\", "\\/", "\\b\\f\\n\\r\\t", "\\u0000", "\\u20AC", "€", "😀", "\x7f", "{", "],"});
    }
    return text;
  }

  std::string Number() {
    if (Below(4) != 0) return std::to_string(static_cast<int64_t>(random_() >> Below(64)) * (Below(2) == 0 ? 1 : -1));
    if (unusual_ && Below(3) == 0) {
      return OneOf({"01", "+1", "1.", ".5", "1e", "1e400", "-1e400", "1e-400", "NaN", "-", "0x1",
                    "18446744073709551615", "18446744073709551616", "-9223372036854775809",
                    "123456789012345678901234567890"});
    }
    return OneOf({"0",
                  "-0",
                  "-0.0",
                  "0e3",
                  "0.0e400",
                  "1.0",
                  "0.1",
                  "1e3",
                  "1E+3",
                  "-2.5e-3",
                  "5e-324",
                  "2.2250738585072011e-308",
                  "1.7976931348623157e308",
                  "2147483647",
                  "2147483648",
                  "-2147483648",
                  "-2147483649",
                  "9223372036854775807",
                  "9223372036854775808",
                  "-9223372036854775808",
                  "0.30000000000000004",
                  "9007199254740993.0",
                  "1.00000000000000011102230246251565404236316680908203125"});
  }

  std::string Value(int level) {
    switch (Below(level < 5 ? 9 : 7)) {
      case 0:
        return OneOf({"null", "true", "false"});
      case 1:
      case 2:
      case 3:
        return Number();
      case 7:
        return Document(level + 1);
      case 8:
        return Array(level + 1);
      default:
        return "\"" + Text() + "\"";
    }
  }

  std::string Array(int level) {
    std::string text = "[";
    for (size_t n = Below(14), i = 0; i < n; ++i) text += (i > 0 ? "," : "") + Space() + Value(level);
    return text + Space() + "]";
  }

  std::string Document(int level) {
    std::string text = "{";
    for (size_t n = Below(20) == 0 ? 30 : Below(6), i = 0; i < n; ++i) {
      text += (i > 0 ? "," : "") + Space() + "\"" + Name() + "\"" + Space() + ":" + Space() + Value(level);
    }
    return text + Space() + "}";
  }

  std::mt19937_64 random_;
  bool unusual_ = false;
};

// Returns whether the fast reader has read it.
bool Same(const std::string& json) {
  const std::optional<std::string> plain = PlainDocumentFromJson(json);
  if (!plain) return false;
  const absl::StatusOr<std::string> exact = document::DocumentFromJson(json);
  EXPECT_TRUE(exact.ok()) << json << ": " << exact.status();
  if (exact.ok()) {
    EXPECT_EQ(*plain, *exact) << json;
  }
  return true;
}

TEST(PlainJsonTest, ReadsNothingInAnotherWayThanTheReaderOfExtendedJson) {
  Generator generator(Seed());
  constexpr int kDocuments = 30'000;
  int plain = 0, damaged = 0;
  for (int i = 0; i < kDocuments && !HasFailure(); ++i) {
    std::string json = generator.Next();
    plain += Same(json) ? 1 : 0;
    for (size_t n = 1 + generator.Below(3); n > 0; --n) {
      const size_t at = generator.Below(json.size());
      constexpr std::string_view kBytes = "{}[]\",:\\$0-.eu \n\0\xc3";
      if (generator.Below(3) == 0) {
        json.erase(at, 1 + generator.Below(4));
      } else {
        json[at] =
            generator.Below(2) == 0 ? kBytes[generator.Below(kBytes.size())] : json[generator.Below(json.size())];
      }
      if (json.empty()) break;
    }
    damaged += Same(json) ? 1 : 0;
  }
  EXPECT_GT(plain, kDocuments / 3);
  EXPECT_GT(damaged, kDocuments / 50);
}

std::string Nested(int levels) {
  std::string text;
  for (int i = 0; i < levels; ++i) text += "{\"a\":";
  return text + "1" + std::string(levels, '}');
}

TEST(PlainJsonTest, LeavesLimitsAndDoubledNamesToTheReaderOfExtendedJson) {
  EXPECT_TRUE(Same(Nested(100)));
  EXPECT_FALSE(Same(Nested(101)));
  EXPECT_FALSE(Same(Nested(2000)));
  EXPECT_TRUE(Same("{\"a\": \"" + std::string((16 << 20) - 13, 'x') + "\"}"));
  EXPECT_FALSE(Same("{\"a\": \"" + std::string((16 << 20) - 12, 'x') + "\"}"));
  std::string many = "{";
  for (int i = 0; i < 100; ++i) many += "\"" + std::to_string(i) + "\": {\"a\": 1, \"a\": 2}, ";
  EXPECT_TRUE(Same(many + "\"x\": 1}"));
  EXPECT_FALSE(Same(many + "\"17\": 1}"));
  EXPECT_FALSE(Same(R"({"a": 1, "a": 2})"));
  EXPECT_FALSE(Same(R"({"_id": []})"));
  EXPECT_FALSE(Same(""));
  EXPECT_FALSE(Same("[]"));
}

}  // namespace
}  // namespace terrane::formats
