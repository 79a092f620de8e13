#include "proxy/mongo/read/cursors.h"

#include <gtest/gtest.h>

#include "proxy/mongo/protocol/errors.h"
#include "wire_client.h"

namespace terrane::mongo {
namespace {

proxy::FoundPage PageOf(int documents) {
  proxy::FoundPage page;
  for (int i = 0; i < documents; ++i) page.documents.Add(Object("_id", i).Finish());
  return page;
}

TEST(CursorsTest, LetsAStatementContinueOnlyWhenItsPageIsFetched) {
  Budget memory(1000);
  CallCounter running{""};
  Results results(&memory, &running);
  std::optional<bool> continues;
  Batch batch{.most_documents = 2};
  results.AskFirstFor(batch);
  results.Write(PageOf(3));
  results.Write(PageOf(1));
  WhenEnded(results.AwaitRoom(), [&](const absl::Status& status) { continues = status.ok(); });
  EXPECT_EQ(*results.Fill(&batch), Results::Filled::kFull);
  EXPECT_EQ(continues, std::nullopt);
  EXPECT_GT(memory.used(), 0);
  batch.most_documents = 4;
  EXPECT_EQ(*results.Fill(&batch), Results::Filled::kWaiting);
  EXPECT_EQ(continues, true);
  results.Finish(absl::OkStatus());
  EXPECT_EQ(*results.Fill(&batch), Results::Filled::kEnded);
  EXPECT_EQ(memory.used(), 0);
}

TEST(CursorsTest, EndsTheStatementOfACursorThatIsIdleForTenMinutes) {
  using std::chrono::minutes;
  Budget memory(1000);
  CallCounter running{""};
  std::optional<bool> continues;
  Cursors cursors;
  auto cursor = std::make_shared<Cursor>();
  cursor->collection = "t.c";
  cursor->results = std::make_shared<Results>(&memory, &running);
  cursor->results->Write(PageOf(3));
  WhenEnded(cursor->results->NextDemand(), [&](const auto& demand) { continues = demand.ok(); });
  const int64_t id = *cursors.Add(std::move(cursor), minutes(0));
  EXPECT_EQ(CodeOf(cursors.Borrow(id, "t.other").status()), Code::kUnauthorized);
  ASSERT_TRUE(cursors.Borrow(id, "t.c").ok());
  EXPECT_EQ(CodeOf(cursors.Borrow(id, "t.c").status()), Code::kCursorInUse);
  cursors.Expire(minutes(60));
  cursors.GiveBack(id, minutes(60));
  cursors.Expire(minutes(69));
  EXPECT_EQ(cursors.Count().open, 1);
  cursors.Expire(minutes(71));
  EXPECT_EQ(CodeOf(cursors.Borrow(id, "t.c").status()), Code::kCursorNotFound);
  EXPECT_EQ(continues, false);
  EXPECT_EQ(memory.used(), 0);
}

}  // namespace

}  // namespace terrane::mongo
