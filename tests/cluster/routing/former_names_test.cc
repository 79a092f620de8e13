#include "cluster/routing/former_names.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "cluster/routing/retry_records.h"

namespace terrane::routing {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

class FormerNamesTest : public ::testing::Test {
 protected:
  void Lose(std::string name, uint32_t collection, int64_t until_ms, v1::FormerName::Ending ending) {
    v1::WatchEvent event;
    v1::FormerName& former = *event.add_former_names();
    former.set_name(std::move(name));
    former.set_collection_id(collection);
    former.set_revision(static_cast<uint64_t>(until_ms));
    former.set_until_ms(until_ms);
    former.set_ending(ending);
    names_.Add(event);
  }
  std::vector<FormerNames::Shared> Formers(std::string session, int64_t number, int64_t now_ms) {
    v1::RetryId id;
    id.set_session(std::move(session));
    id.set_statement(number);
    return names_.ToSearch("a.b", id, WallTime(now_ms));
  }
  std::vector<uint32_t> Searched(std::string session, int64_t number, int64_t now_ms = 0) {
    std::vector<uint32_t> ids;
    for (const auto& former : Formers(std::move(session), number, now_ms))
      ids.push_back(former->record.collection_id());
    return ids;
  }
  static v1::SessionList ListOf(std::string_view session, int64_t last) {
    v1::SessionList list;
    list.add_names(NameOfSession(session));
    list.add_last_numbers(last);
    return list;
  }

  FormerNames names_;
};

TEST_F(FormerNamesTest, SparesTheSearchOnlyForStatementsThatTheListsRuleOut) {
  Lose("a.b", 1, 100, v1::FormerName::DROPPED);
  Lose("a.other", 2, 100, v1::FormerName::DROPPED);
  EXPECT_THAT(Searched("new", 0), ElementsAre(1));
  names_.SetSessions(Formers("new", 0, 0)[0], {ListOf("old", 7), ListOf("old", 4)});
  Lose("a.b", 1, 100, v1::FormerName::DROPPED);  // as a snapshot repeats it
  EXPECT_THAT(Searched("new", 0), IsEmpty());
  EXPECT_THAT(Searched("old", 7), ElementsAre(1));
  EXPECT_THAT(Searched("old", 8), IsEmpty());
  Lose("a.b", 3, 200, v1::FormerName::RENAMED);
  EXPECT_THAT(Searched("old", 7), ElementsAre(3, 1));
  EXPECT_THAT(Searched("old", 8), ElementsAre(3));
}

TEST_F(FormerNamesTest, ForgetsEachCollectionWhenItsRecordsHaveExpired) {
  Lose("a.b", 1, 100, v1::FormerName::RENAMED);
  EXPECT_EQ(names_.EndOf(CollectionId(1)), nullptr);
  names_.SetSessions(Formers("old", 0, 0)[0], {ListOf("old", 7)});
  Lose("a.b", 2, 200, v1::FormerName::RESHARDED);
  Lose("a.renamed", 1, 300, v1::FormerName::DROPPED);
  EXPECT_THAT(Searched("old", 7, 101), ElementsAre(2));
  EXPECT_NE(names_.EndOf(CollectionId(1)), nullptr);
  EXPECT_THAT(Searched("old", 7, 201), IsEmpty());
  EXPECT_FALSE(names_.Has("a.b", WallTime(201)));
  EXPECT_TRUE(names_.Has("a.renamed", WallTime(201)));
}

}  // namespace
}  // namespace terrane::routing
