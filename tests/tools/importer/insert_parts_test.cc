#include "tools/importer/insert_parts.h"

#include <gtest/gtest.h>

#include "support/fake_client.h"

namespace terrane::tools {
namespace {

absl::StatusOr<client::InsertResult> InsertText(FakeClient& client, const std::string& text) {
  const auto reader = formats::ReadJson(std::make_unique<TextSource>(text));
  client::CallOptions call;
  call.retry.emplace().set_session("one command     ");
  return InsertInParts(client, "shop.orders", *reader, call);
}

TEST(InsertPartsTest, GivesEachDocumentOfACommandItsOwnStatement) {
  FakeClient client;
  std::string text;
  for (int i = 0; i < 2500; ++i) text += "{\"n\": " + std::to_string(i) + "}\n";
  const auto result = InsertText(client, text);
  ASSERT_TRUE(result.ok()) << result.status();
  EXPECT_EQ(result->inserted, 2500);
  EXPECT_EQ(client.calls(), 3);
  EXPECT_EQ(client.stored(), 2500u);
  // The whole command again, with the same RetryId.
  EXPECT_EQ(InsertText(client, text)->inserted, 2500);
  EXPECT_EQ(client.stored(), 2500u);
}

}  // namespace
}  // namespace terrane::tools
