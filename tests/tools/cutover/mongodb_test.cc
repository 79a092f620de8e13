// The pure parts of the cutover from MongoDB.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "document/extended_json.h"
#include "tools/cutover/mongodb/copier.h"
#include "tools/cutover/mongodb/pace.h"
#include "tools/cutover/mongodb/schema_mirror.h"
#include "tools/cutover/mongodb/shadow/command.h"
#include "tools/cutover/mongodb/shadow/read.h"
#include "tools/cutover/mongodb/users.h"

namespace terrane::cutover::mongodb {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using namespace std::chrono_literals;

std::string Bson(std::string_view json) {
  return document::DocumentFromJson(json, document::JsonMode::kQuery).value();
}

Documents Bsons(std::string_view json) {
  return document::DocumentsFromJson(json).value();
}

TEST(PlanTest, ReadsWhatItPrints) {
  const Plan plan{.source = "mongodb://a@b/?x=\"y\"",
                  .name = "second",
                  .databases = {"shop", "blog"},
                  .leave_out = {"shop.a index \"b\""},
                  .users = true,
                  .write_block = false,
                  .workers = 9,
                  .slow_ms = 3,
                  .oplog_minutes = 0};
  ASSERT_TRUE(IsPlan(PlanText(plan)));
  EXPECT_EQ(PlanText(ParsePlan(PlanText(plan)).value()), PlanText(plan));
  EXPECT_FALSE(IsPlan(R"({"source": "mysql://a@b/c", "name": "mongodb://"})"));
}

TEST(PlanTest, NamesTheWrongSetting) {
  for (const auto& [setting, message] :
       {std::pair(R"("leave-out": [])", "leave-out: no such setting. Did you mean leave_out"),
        std::pair(R"("workers": 0)", "workers: expected a whole number from 1 to 64"),
        std::pair(R"("users": "yes")", "users: expected true or false"),
        std::pair(R"("databases": [])", "databases: expected at least"),
        std::pair(R"("databases": ["admin"])", "databases: admin is no database"),
        std::pair(R"("leave_out": "blog")", "leave_out: expected a list")}) {
    EXPECT_THAT(ParsePlan(StrCat(R"({"source": "mongodb://a", )", setting, "}")).status().ToString(),
                HasSubstr(message));
  }
}

TEST(PlanTest, CoversOnlyCollectionsOfApplications) {
  const Plan plan{.leave_out = {"blog", "shop.metrics"}};
  for (const char* name : {"shop.orders", "shop.metrics.daily", "shop.system.js"})
    EXPECT_TRUE(plan.Covers(name)) << name;
  for (const char* name : {"blog.posts", "shop.metrics", "admin.x", "shop.system.views", "terrane_cutover.markers"})
    EXPECT_FALSE(plan.Covers(name)) << name;
}

TEST(PlanTest, DoesNotAdviseToDropThePositionsOfStreams) {
  const Catalog terrane = {{"shop.notes", {.name = "shop.notes"}}, {"terrane.streams", {.name = "terrane.streams"}}};
  const std::vector<Finding> findings = FindingsOfTerrane({}, terrane, {});
  ASSERT_EQ(findings.size(), 2);
  EXPECT_EQ(findings[0].remedy, R"(drop it there, or add "shop.notes" to "leave_out" in the plan)");
  EXPECT_EQ(findings[1].remedy, R"(add "terrane.streams" to "leave_out" in the plan; `terrane stream` needs it)");
}

std::vector<std::string> Writes(std::string_view wanted, std::string_view stored, std::string_view shard_key = "{}") {
  const Ids ids = {document::Value::Int32(3), document::Value::Int32(1), document::Value::Int32(2)};
  std::vector<std::string> texts;
  for (const DocumentWrite& write : WritesToEqual(ids, Bsons(wanted), Bsons(stored), Bson(shard_key))) {
    constexpr const char* kKinds[] = {"insert ", "replace ", "delete "};
    texts.push_back(kKinds[static_cast<int>(write.kind)] + document::ToRelaxedJson(FilterOf(write).Finish()));
  }
  return texts;
}

TEST(WritesToEqualTest, WritesOnlyWhatDiffersAndKeepsTheOrderOfTheChanges) {
  EXPECT_THAT(Writes(R"({"_id": 1, "a": 1} {"_id": 2} {"_id": 3})", R"({"_id": 2} {"_id": 1, "a": 1.0})"),
              ElementsAre(R"(insert {"_id": {"$eq": 3}})", R"(replace {"_id": {"$eq": 1}})"));
}

TEST(WritesToEqualTest, DeletesFirstWhenTheIdOrTheShardKeyChanges) {
  EXPECT_THAT(Writes(R"({"_id": 1.0})", R"({"_id": 1})"),
              ElementsAre(R"(delete {"_id": {"$eq": 1}})", R"(insert {"_id": {"$eq": 1.0}})"));
  EXPECT_THAT(Writes(R"({"_id": 1, "k": {"a": 5}} {"_id": 1, "k": {"a": 6}})",
                     R"({"_id": 1} {"_id": 1, "k": {"a": 6}})", R"({"k.a": 1})"),
              ElementsAre(R"(delete {"_id": {"$eq": 1}, "k.a": {"$eq": null}})",
                          R"(insert {"_id": {"$eq": 1}, "k.a": {"$eq": 5}})"));
}

Schema WithIndexes(std::string_view specs) {
  return SchemaOf(MongodbCollection{"shop", Bson(R"({"name": "orders"})"), Bsons(specs)}, Plan{});
}

TEST(SchemaTest, DropsOnlyIndexesThatTheOpenSideHasHad) {
  const Schema wanted =
      WithIndexes(R"({"name": "a", "key": {"a": 1}, "hidden": true} {"name": "b", "key": {"b": 1}, "unique": true})");
  const Schema present = WithIndexes(R"({"name": "a", "key": {"a": 1}} {"name": "b", "key": {"b": 1}}
                                        {"name": "old", "key": {"c": 1}} {"name": "own", "key": {"d": 1}})");
  const IndexSteps steps = StepsToIndexes(wanted, present, {"a", "b", "old"});
  const auto named = [](const char* name) { return ::testing::Property(&v1::Index::name, name); };
  EXPECT_THAT(steps.drops, ElementsAre(named("old"), named("b")));
  EXPECT_THAT(steps.builds, ElementsAre(named("b")));
  EXPECT_THAT(steps.changes, ElementsAre(::testing::Property(&v1::IndexChange::hidden, true)));
  EXPECT_TRUE(StepsToIndexes(wanted, wanted, {}).empty());
}

TEST(SchemaTest, WaitsForABuildOfTheOpenSide) {
  const IndexSteps steps =
      StepsToIndexes(WithIndexes(R"({"spec": {"name": "a", "key": {"a": 1}}})"), WithIndexes(""), {});
  EXPECT_TRUE(steps.waits);
  EXPECT_THAT(steps.builds, IsEmpty());
}

TEST(SchemaTest, LeavesOutAShardKeyOnlyOnTheOperatorsWord) {
  const MongodbCollection orders{
      "shop", Bson(R"({"name": "orders"})"), {}, Bson(R"({"key": {"a": 1, "a.b": 1}})"), true};
  EXPECT_THAT(SchemaOf(orders, Plan{}).lacks, ElementsAre(::testing::Field(&Lack::entry, "shop.orders shard key"),
                                                          ::testing::Field(&Lack::entry, "shop.orders zones")));
  const Schema schema = SchemaOf(orders, Plan{.leave_out = {"shop.orders shard key", "shop.orders zones"}});
  EXPECT_THAT(schema.lacks, IsEmpty());
  EXPECT_EQ(schema.copied_shard_key, "");
  EXPECT_NE(schema.shard_key, "") << "the way back needs it";
}

TEST(PaceTest, HalvesTheWorkWhileTheLatencyIsHighAndNeverStops) {
  Pace pace(4, 20ms);
  pace.Observe({1ms, 20ms, 900ms});
  EXPECT_FALSE(pace.is_slowed()) << "one slow answer is no trend";
  pace.Observe({30ms, 40ms});
  EXPECT_EQ(pace.workers(), 2);
  for (int turn = 0; turn < 50; ++turn) pace.Observe({500ms});
  EXPECT_EQ(pace.workers(), 1);
  EXPECT_EQ(pace.duty(), 0.125);
  for (int turn = 0; turn < 9; ++turn) pace.Observe({2ms});
  EXPECT_EQ(pace.workers(), 4);
}

TEST(CutoverStateTest, KeepsTheFieldsOfMongodbAndAddsNoneForMysql) {
  State state{.source = kMongodb, .source_token = std::string("\xff\0a", 3), .users = {"ann"}};
  state.collections["shop.orders"].ranges = {{document::Value::MinKey(), document::Value::String("m")}, {}};
  const State read = DecodeState(EncodeState(state)).value();
  EXPECT_EQ(read.source_token, state.source_token);
  EXPECT_EQ(read.collections.at("shop.orders").ranges.size(), 2);
  EXPECT_EQ(EncodeState(read), EncodeState(state));
  EXPECT_FALSE(document::FindDirect(EncodeState(State{}), "source"));
  EXPECT_EQ(DecodeState(EncodeState(State{})).value().source, kMysql);
}

TEST(TranslateUsersTest, AsksBeforeItWidensOrMergesALogin) {
  constexpr char kScram[] =
      R"("credentials": {"SCRAM-SHA-256": {"iterationCount": 15000, "salt": "AQI=", "storedKey": "", "serverKey": ""}})";
  const Documents entries =
      Bsons(StrCat(R"({"db": "a", "user": "ann", "roles": [{"role": "read", "db": "a"}], )", kScram, "}",
                   R"({"db": "b", "user": "ann", )", kScram, "}", R"({"db": "a", "user": "old"})",
                   R"({"db": "a", "user": "near", "authenticationRestrictions": [{}], )", kScram, "}"));
  const UserCopies copies = TranslateUsers(entries, Plan{}, "", {.has_databases = false});
  ASSERT_EQ(copies.users.size(), 1);
  EXPECT_EQ(copies.users[0].keys().salt(), "\1\2");
  EXPECT_EQ(copies.users[0].roles(0).database(), "a");
  const auto says = [](const char* text) { return ::testing::Field(&Finding::text, HasSubstr(text)); };
  EXPECT_THAT(copies.findings, ElementsAre(says("user b.ann: Terrane cannot tell it from the user a.ann"),
                                           says("SCRAM-SHA-256"), says("authenticationRestrictions")));
  const auto is = [](const char* name) { return ::testing::Property(&v1::User::name, name); };
  EXPECT_THAT(TranslateUsers(entries, Plan{}, "", {}).users, ElementsAre(is("ann@a"), is("ann@b")));
}

TEST(TranslateUsersTest, SaysWhyItLeavesOutARole) {
  const Documents users = Bsons(R"({"db": "a", "user": "ann",
      "roles": [{"role": "near", "db": "a"}, {"role": "__system", "db": "admin"}],
      "credentials": {"SCRAM-SHA-256": {"iterationCount": 15000, "salt": "AQI=", "storedKey": "", "serverKey": ""}}})");
  const Documents roles =
      Bsons(R"({"db": "a", "role": "near", "privileges": [], "roles": [], "authenticationRestrictions": [{}]})");
  const auto says = [](const char* text) { return ::testing::Field(&Finding::text, HasSubstr(text)); };
  EXPECT_THAT(TranslateUsers(users, Plan{}, "", {}, roles).findings,
              ElementsAre(says("authenticationRestrictions"), says("Terrane has no such role")));
}

TEST(ShadowCommandTest, TakesNothingThatServersSend) {
  for (const char* entry : {R"({"ns": "admin.$cmd", "command": {"replSetHeartbeat": "rs"}})",
                            R"({"ns": "local.oplog.rs", "command": {"find": "oplog.rs", "tailable": true}})",
                            R"({"ns": "shop.a", "command": {"findAndModify": "a", "lsid": {}, "shardVersion": {}}})",
                            R"({"ns": "shop.$cmd", "command": "unrecognized"})", "{}"}) {
    EXPECT_FALSE(ShadowCommand::Of(Bson(entry), Plan())) << entry;
  }
}

TEST(ShadowCommandTest, GivesAnOperationOfBulkWriteItsCommand) {
  const std::string entry = Bson(R"({"ns": "shop.a", "command": {"delete": 3, "filter": {"$expr": "$$x.y"}}})");
  const ShadowCommand rebuilt = ShadowCommand::Of(entry, Plan()).value();
  EXPECT_EQ(rebuilt.database, "admin");
  EXPECT_EQ(rebuilt.shape, R"(shop.a delete {"$expr": ?})");
  EXPECT_EQ(rebuilt.command, Bson(R"({"bulkWrite": 1, "ops": [{"delete": 0, "filter": {"$expr": "$$x.y"}}],
                                      "nsInfo": [{"ns": "shop.a"}], "let": {"x": null}})"));
}

TEST(ShadowReadTest, TakesNothingThatWritesOrWaits) {
  for (const char* command :
       {R"({"insert": "a"})", R"({"findAndModify": "a"})", R"({"find": "a", "tailable": true})",
        R"({"aggregate": "a", "pipeline": [{"$match": {}}, {"$out": "b"}]})",
        R"({"aggregate": "a", "pipeline": [{"$merge": "b"}]})", R"({"aggregate": 1, "pipeline": []})"}) {
    EXPECT_FALSE(ShadowRead::Of("shop", Bson(command))) << command;
  }
  const ShadowRead read =
      ShadowRead::Of("shop", Bson(R"({"find": "a", "filter": {"pin": 1234}, "lsid": {}, "limit": 7})")).value();
  EXPECT_EQ(read.Shape(), R"(shop.a find {"pin": ?} limit)");
  EXPECT_EQ(read.WithTotalOrder().command,
            Bson(R"({"find": "a", "filter": {"pin": 1234}, "limit": 7, "sort": {"_id": 1}})"));
}

TEST(ShadowReadTest, CountsAnOrderOnlyIfTheReadSortsAndATypeAlways) {
  const ShadowRead any = ShadowRead::Of("shop", Bson(R"({"find": "a"})")).value();
  const ShadowRead sorted = ShadowRead::Of("shop", Bson(R"({"find": "a", "sort": {"n": 1}})")).value();
  EXPECT_TRUE(any.AreSame(Bsons(R"({"n": 1} {"n": 0.3})"), Bsons(R"({"n": 0.30000000000000004} {"n": 1})")));
  EXPECT_FALSE(sorted.AreSame(Bsons(R"({"n": 1} {"n": 2})"), Bsons(R"({"n": 2} {"n": 1})")));
  EXPECT_FALSE(any.AreSame(Bsons(R"({"n": 1})"), Bsons(R"({"n": 1.0})")));
  EXPECT_FALSE(any.AreSame(Bsons(R"({"n": [1, 2]})"), Bsons(R"({"n": [2, 1]})")));
}

}  // namespace
}  // namespace terrane::cutover::mongodb
