#include "common/base/escaped_output.h"

#include <gtest/gtest.h>

#include <sstream>

#include "common/base/progress.h"

namespace terrane::tools {
namespace {

TEST(EscapedOutputTest, EscapesControlsAndKeepsCharactersAndLayout) {
  std::ostringstream target;
  EscapedOutput out(target);
  out << "a\x1b[2J" << '\a' << "\xc2\x9b|\x9b|\x7f|\rb|\xc3\x9b\xe2\x82\xac\xe9\t" << 5 << "\r\n";
  EXPECT_EQ(target.str(), "a\\u001b[2J\\u0007\\u009b|\\u009b|\\u007f|\\u000db|\xc3\x9b\xe2\x82\xac\xe9\t5\r\n");
  EXPECT_EQ(EscapeControls("a\r\nb\t"), "a\\u000d\\u000ab\\u0009");
  target.str("");
  out.StopEscaping();
  out << "\x1b\r";
  EXPECT_EQ(target.str(), "\x1b\r");
}

TEST(EscapedOutputTest, LetsOnlyTheProgressLineReturnToItsStart) {
  std::ostringstream target;
  EscapedOutput out(target);
  ProgressLine line(out, /*terminal=*/true);
  line.Update("a\rb");
  line.Erase();
  EXPECT_EQ(target.str(), "\ra\\u000db\r        \r");
}

}  // namespace
}  // namespace terrane::tools
