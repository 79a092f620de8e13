#include "common/base/utf8.h"

#include <gtest/gtest.h>

#include "common/base/status.h"

namespace terrane {
namespace {

TEST(Utf8Test, MendsOnlyBytesThatBelongToNoCharacter) {
  EXPECT_EQ(EscapeBrokenUtf8("\u00e4\xc3 \xed\xa0\x80\u20ac\xe2\x82"), "\u00e4\\xc3 \\xed\\xa0\\x80\u20ac\\xe2\\x82");
  EXPECT_EQ(ReplaceBrokenUtf8("12345678\xff\U0001F680"), "12345678\uFFFD\U0001F680");
  EXPECT_EQ(ReplaceBrokenUtf8("K\u00f6ln"), "K\u00f6ln");
}

TEST(Utf8Test, MessagesOfErrorsAreUtf8) {
  EXPECT_EQ(MessageOf(InvalidArgument("field '", "\xff", "'")), "field '\\xff'");
  EXPECT_EQ(MessageOf(Annotate(absl::AbortedError("\xfe"), "\xc3")), "\\xc3: \\xfe");
}

}  // namespace
}  // namespace terrane
