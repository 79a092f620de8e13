// What stands between a file and its text: packing and encodings.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <zlib.h>
#include <zstd.h>

#include "common/base/status.h"
#include "cut_source.h"
#include "tools/formats/decompression.h"
#include "tools/formats/text_encoding.h"

namespace terrane::formats {
namespace {

using namespace std::string_literals;
using testing::HasSubstr;

std::string Gzip(const std::string& text) {
  z_stream stream = {};
  EXPECT_EQ(deflateInit2(&stream, 6, Z_DEFLATED, 15 + 16, 8, Z_DEFAULT_STRATEGY), Z_OK);
  std::string packed(deflateBound(&stream, text.size()) + 32, '\0');
  stream.next_in = reinterpret_cast<Bytef*>(const_cast<char*>(text.data()));
  stream.avail_in = static_cast<uInt>(text.size());
  stream.next_out = reinterpret_cast<Bytef*>(packed.data());
  stream.avail_out = static_cast<uInt>(packed.size());
  EXPECT_EQ(deflate(&stream, Z_FINISH), Z_STREAM_END);
  packed.resize(stream.total_out);
  deflateEnd(&stream);
  return packed;
}

std::string Zstd(const std::string& text) {
  std::string packed(ZSTD_compressBound(text.size()), '\0');
  packed.resize(ZSTD_compress(packed.data(), packed.size(), text.data(), text.size(), 3));
  return packed;
}

std::string Lines(int count) {
  std::string text;
  for (int i = 0; i < count; ++i) text += "{\"_id\": " + std::to_string(i * 7919 % 1000) + "}\n";
  return text;
}

absl::StatusOr<std::string> Unpacked(const std::string& packed, size_t most = 0, size_t step = 1000) {
  return ReadAll(*Decompress(std::make_unique<CutSource>(packed, most, 7)), step);
}

TEST(DecompressionTest, RecognizesPackedFilesByTheirFirstBytes) {
  const std::string text = Lines(20000);
  for (const std::string& packed : {text, Gzip(text), Zstd(text)}) {
    for (const size_t most : {0, 1, 5000}) EXPECT_EQ(Unpacked(packed, most).value(), text);
    EXPECT_EQ(Unpacked(packed, 0, 1 << 20).value(), text);
  }
  for (const std::string& packed : {""s, Gzip(""), Zstd("")}) EXPECT_EQ(Unpacked(packed).value(), "");
}

TEST(DecompressionTest, JoinedFilesAreOneFile) {
  const std::string first = Lines(10), second = Lines(3000);
  for (const size_t most : {0, 1, 100}) {
    EXPECT_EQ(Unpacked(Gzip(first) + Gzip(second), most).value(), first + second);
    EXPECT_EQ(Unpacked(Zstd(first) + Zstd(second), most).value(), first + second);
    EXPECT_EQ(Unpacked(Gzip(first) + std::string(700, '\0'), most).value(), first);
  }
}

TEST(DecompressionTest, DamageIsAnErrorAfterWhatCouldBeRead) {
  const std::string text = Lines(20000);
  for (std::string packed : {Gzip(text), Zstd(text)}) {
    EXPECT_THAT(Unpacked(packed.substr(0, packed.size() - 5)).status().ToString(), HasSubstr("cut off"));
    packed[packed.size() / 2] ^= 0x55;
    packed[packed.size() / 2 + 1] ^= 0x55;
    EXPECT_TRUE(absl::IsDataLoss(Unpacked(packed).status()));
  }
  EXPECT_THAT(Unpacked(Gzip(text) + "more").status().ToString(), HasSubstr("not gzip"));
}

TEST(DecompressionTest, OtherPackingsAreRefusedWithTheWayOut) {
  EXPECT_THAT(Unpacked("\xfd"
                       "7zXZ\0\0\0\0"s)
                  .status()
                  .ToString(),
              HasSubstr("unxz FILE"));
  EXPECT_THAT(Unpacked("PK\x03\x04...").status().ToString(), HasSubstr("save the workbook as CSV"));
}

// The length of its first document, 559,903 bytes, is the mark of gzip.
TEST(DecompressionTest, BsonIsNotTakenForGzip) {
  const std::string bson = "\x1f\x8b\x08\0\x10_id\0\1\0\0\0"s;
  EXPECT_EQ(Unpacked(bson).value(), bson);
}

absl::StatusOr<std::string> Decoded(const std::string& bytes, const std::string& encoding = "", size_t most = 0) {
  auto text = ToUtf8(std::make_unique<CutSource>(bytes, most, 3), encoding);
  if (!text.ok()) return text.status();
  return ReadAll(**text);
}

// Each character as a unit of so many bytes.
std::string Wide(std::u32string_view text, size_t unit, bool little) {
  std::string out;
  for (const char32_t c : text) {
    for (size_t i = 0; i < unit; ++i) {
      out += static_cast<char>(c >> (8 * (little ? i : unit - 1 - i)));
    }
  }
  return out;
}

TEST(TextEncodingTest, ByteOrderMarksDecide) {
  constexpr std::u32string_view kText = U"{\"city\": \"Łódź 東京\"}\n";
  const std::string utf8 = "{\"city\": \"Łódź 東京\"}\n";
  const std::u32string marked = U"\ufeff" + std::u32string(kText);
  for (const size_t most : {0, 1, 3}) {
    for (const std::string encoding : {"", "windows-1252"}) {
      EXPECT_EQ(Decoded("\xef\xbb\xbf" + utf8, encoding, most).value(), utf8);
      for (const size_t unit : {2, 4}) {
        for (const bool little : {true, false}) {
          EXPECT_EQ(Decoded(Wide(marked, unit, little), encoding, most).value(), utf8) << unit << little;
        }
      }
    }
    for (const size_t unit : {2, 4}) {
      for (const bool little : {true, false}) {
        EXPECT_EQ(Decoded(Wide(kText, unit, little), "", most).value(), utf8) << "without a mark " << unit << little;
      }
    }
    EXPECT_EQ(Decoded(utf8, "", most).value(), utf8);
  }
  EXPECT_EQ(Decoded("").value(), "");
}

TEST(TextEncodingTest, NamedEncodingsAreRead) {
  for (const char* name : {"windows-1252", "cp1252", "latin1", "ISO-8859-1", "latin-1", "ANSI"}) {
    EXPECT_EQ(Decoded("K\xf6ln", name).value(), "Köln") << name;
  }
  EXPECT_EQ(Decoded("\x93\x8c\x8b\x9e", "shift_jis", 1).value(), "東京");
  EXPECT_EQ(Decoded("Köln", "utf8").value(), "Köln");
  EXPECT_THAT(Decoded("", "klingon").status().ToString(), HasSubstr("no encoding klingon"));
}

TEST(TextEncodingTest, WhatTheEncodingDoesNotKnowIsNotUtf8Afterwards) {
  EXPECT_EQ(Decoded("a\x81z", "windows-1252").value(), "a\xc0\x80z");
  // Half of a pair, and half of a character at the end.
  EXPECT_EQ(Decoded("\xff\xfe"
                    "a\0"
                    "\x00\xd8"
                    "z\0"
                    "\x01"s)
                .value(),
            "a\xc0\x80z\xc0\x80");
}

TEST(TextEncodingTest, BinaryFilesAreRefused) {
  EXPECT_THAT(Decoded("\x7f"
                      "ELF\2\1\1\0"s)
                  .status()
                  .ToString(),
              HasSubstr("this is not text: byte 8 is NUL"));
}

TEST(TextEncodingTest, TheFirstWrongByteIsNamed) {
  EXPECT_TRUE(CheckUtf8("Łódź\n東京 \U0001F680", 1, 1).ok());
  EXPECT_THAT(CheckUtf8("a\nŁK\xf6ln", 7, 5).ToString(), HasSubstr("line 8 column 3: the byte F6 is not UTF-8"));
  EXPECT_THAT(CheckUtf8("ab\xc0\x80", 7, 5).ToString(), HasSubstr("line 7 column 7: unreadable"));
  for (const char* wrong : {"\xed\xa0\x80", "\xf4\x90\x80\x80", "\xc1\xbf", "\xe0\x80\x80", "\xe6\x9d"}) {
    EXPECT_FALSE(CheckUtf8(wrong, 1, 1).ok());
  }
}

TEST(TextEncodingTest, GuessesForAPerson) {
  EXPECT_EQ(GuessText("K\xf6ln Łódź \x80 \x81"), "Köln Łódź € \xef\xbf\xbd");
  EXPECT_EQ(GuessText("a\xc0\x80z"), "a\xef\xbf\xbdz");
}

}  // namespace
}  // namespace terrane::formats
