// A copy whose collection is closed to writes.
#include <gtest/gtest.h>

#include "net/rpc/status.h"
#include "shard/indexes_fixture.h"

namespace terrane::shard {
namespace {

class WriteGateTest : public IndexesTest {
 protected:
  void SetUp() override {
    IndexesTest::SetUp();
    CreateWholeChunk();
    RaiseLevel();
  }
  void SetGate(uint64_t number, bool closed) {
    terrane::v1::ShardEntry entry;
    terrane::v1::SetIndexes& set = *entry.mutable_set_indexes();
    set.set_collection_id(kCollection.value());
    set.set_copy_id(kCopy.value());
    set.set_schema_revision(++revision_);
    set.mutable_write_gate()->set_number(number);
    set.mutable_write_gate()->set_closed(closed);
    ASSERT_TRUE(Propose(std::move(entry)).ok());
  }
  static terrane::v1::Route RouteOfWriter(uint64_t writer) {
    terrane::v1::Route route = RouteTo();
    route.set_writer(writer);
    return route;
  }
  static bool IsClosed(const absl::Status& status) {
    return rpc::ReasonOf(status) == terrane::v1::ErrorDetail::WRITES_CLOSED;
  }
};

TEST_F(WriteGateTest, AdmitsOnlyTheWriterWithItsNumberAlsoAfterARestart) {
  SetGate(5, /*closed=*/true);
  Reopen();
  for (const uint64_t other : {0, 4, 6})
    EXPECT_TRUE(IsClosed(Insert(R"({"_id": 1, "k": "a"})", RouteOfWriter(other)))) << other;
  EXPECT_EQ(Get("a", 1), "");
  EXPECT_EQ(Insert(R"({"_id": 1, "k": "a"})", RouteOfWriter(5)), absl::OkStatus());
  SetGate(5, /*closed=*/false);
  EXPECT_TRUE(IsClosed(Insert(R"({"_id": 2, "k": "a"})", RouteOfWriter(5))));
  EXPECT_EQ(Insert(R"({"_id": 2, "k": "a"})"), absl::OkStatus());
  ExpectSoundCopy();
}

TEST_F(WriteGateTest, RefusesAWriteThatWasAdmittedBeforeTheGateClosed) {
  replication::ReplicatedLog* const real = host_->proposer().log();
  FakeLog log;
  log.SetLeader(true, true, real->Leader().term);
  host_->proposer().SetLog(&log);
  const terrane::v1::ShardInsertRequest request = InsertOf({R"({"_id": 1, "k": "a"})"}, RouteTo());
  terrane::v1::ShardInsertResponse response;
  const auto answer = std::make_shared<std::promise<absl::Status>>();
  host_->writes().Insert({}, &request, &response,
                         [answer](absl::Status status) { answer->set_value(std::move(status)); });
  host_->proposer().SetLog(real);
  ASSERT_EQ(log.proposals(), 1);
  const FakeLog::Proposal held = log.Take();
  SetGate(1, /*closed=*/true);
  real->Propose(held.term, held.data, held.done);
  EXPECT_TRUE(IsClosed(answer->get_future().get()));
  EXPECT_EQ(Get("a", 1), "");
}

TEST_F(WriteGateTest, RefusesWritesThatWouldChangeNothing) {
  ASSERT_EQ(Insert(R"({"_id": 1, "k": "a"})"), absl::OkStatus());
  SetGate(1, /*closed=*/true);
  EXPECT_TRUE(IsClosed(Insert(R"({"_id": 1, "k": "a"})")));
  EXPECT_TRUE(IsClosed(Modify(ModifyOf("a", 2, R"({"$set": {"n": 1}})")).status()));
}

}  // namespace
}  // namespace terrane::shard
