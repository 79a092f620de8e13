#include "cluster/access/restrictions.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "common/base/status.h"
#include "document/extended_json.h"

namespace terrane::access {
namespace {

absl::Status AddJson(const std::string& json, Restrictions* restrictions) {
  TERRANE_ASSIGN_OR_RETURN(const document::Value list, document::ValueFromJson(json));
  return restrictions->Add(list.view().AsDocument());
}

bool RangeAllows(const std::string& range, const std::string& client) {
  Restrictions restrictions;
  EXPECT_TRUE(AddJson(StrCat(R"([{"clientSource": [")", range, R"("]}])"), &restrictions).ok()) << range;
  return restrictions.Allow(client, "");
}

TEST(RestrictionsTest, ComparesTheBitsOfARange) {
  EXPECT_TRUE(RangeAllows("192.0.2.128/25", "192.0.2.255:5"));
  EXPECT_FALSE(RangeAllows("192.0.2.128/25", "192.0.2.127:5"));
  EXPECT_TRUE(RangeAllows("192.0.2.7", "[::ffff:192.0.2.7]:5"));
  EXPECT_FALSE(RangeAllows("192.0.2.7", "192.0.2.6:5"));
  EXPECT_TRUE(RangeAllows("0.0.0.0/0", "198.51.100.1:5"));
  EXPECT_FALSE(RangeAllows("0.0.0.0/0", "[2001:db8::1]:5"));
  EXPECT_FALSE(RangeAllows("::/0", "[::ffff:192.0.2.7]:5"));
  EXPECT_TRUE(RangeAllows("fe80::/10", "[febf::1%eth0]:5"));
  EXPECT_FALSE(RangeAllows("fe80::/10", "[fec0::1]:5"));
  for (const char* other : {"", "unknown", "unix:/run/socket"}) EXPECT_FALSE(RangeAllows("::/0", other));
}

TEST(RestrictionsTest, NeedsOneRuleOfEachList) {
  Restrictions restrictions;
  ASSERT_TRUE(AddJson("[]", &restrictions).ok());
  EXPECT_TRUE(restrictions.empty());
  ASSERT_TRUE(AddJson(R"([{"clientSource": ["192.0.2.1"], "serverAddress": ["192.0.2.9"]},
                          {"clientSource": ["192.0.2.2", "192.0.2.3"]}])",
                      &restrictions)
                  .ok());
  EXPECT_TRUE(restrictions.Allow("192.0.2.1:5", "192.0.2.9:27017"));
  EXPECT_FALSE(restrictions.Allow("192.0.2.1:5", ""));
  EXPECT_TRUE(restrictions.Allow("192.0.2.2:5", ""));
  ASSERT_TRUE(AddJson(R"([{"clientSource": ["192.0.2.3"]}])", &restrictions).ok());
  EXPECT_FALSE(restrictions.Allow("192.0.2.2:5", ""));
  EXPECT_TRUE(restrictions.Allow("192.0.2.3:5", ""));
}

TEST(RestrictionsTest, AWrongListIsNamedAndAllowsNothing) {
  for (const char* rule : {"1", "{}", R"({"client": []})", R"({"clientSource": "::1"})", R"({"clientSource": [1]})",
                           R"({"clientSource": ["localhost"]})", R"({"clientSource": ["1"]})",
                           R"({"clientSource": ["192.0.2.1/33"]})", R"({"serverAddress": ["::1/"]})"}) {
    Restrictions restrictions;
    const absl::Status status = AddJson(StrCat(R"([{"clientSource": ["::1"]}, )", rule, "]"), &restrictions);
    EXPECT_THAT(std::string(MessageOf(status)), ::testing::HasSubstr("authenticationRestrictions.1")) << rule;
    EXPECT_FALSE(restrictions.Allow("[::1]:5", "[::1]:27017"));
  }
}

}  // namespace
}  // namespace terrane::access
