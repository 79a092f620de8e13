// Projections and $$NOW in reads of a shard.
#include "net/rpc/status.h"
#include "shard/shard_fixture.h"

namespace terrane::shard {
namespace {

namespace v1 = terrane::v1;

constexpr int64_t kRequestTime = 1'700'000'000'123;

class ReturnedFieldsTest : public ShardFixture {
 protected:
  void SetUp() override {
    ShardFixture::SetUp();
    CreateWholeChunk();
    ASSERT_TRUE(Insert(R"({"_id": 1, "k": "a", "n": 2, "tags": ["x", "y"]})").ok());
    ASSERT_TRUE(Insert(R"({"_id": 2, "k": "b", "n": 0, "tags": ["y", "z"]})").ok());
  }

  // The documents as JSON, or the message of the error.
  std::string Scan(std::string_view filter, std::string_view projection, int64_t now_ms = 0) {
    v1::ShardScanRequest request;
    *request.mutable_route() = RouteTo();
    request.set_filter(Json(filter));
    request.set_projection(Json(projection));
    request.set_now_ms(now_ms);
    v1::ShardScanResponse response;
    const absl::Status status = Read(&ReadPath::Scan, request, &response);
    if (!status.ok()) {
      EXPECT_EQ(rpc::ReasonOf(status), v1::ErrorDetail::BAD_FILTER);
      return std::string(MessageOf(status));
    }
    std::string all;
    for (const std::string& document : response.documents()) all += ToJson(document);
    return all;
  }
  // The same for the document with the id 1.
  std::string GetFirst(std::string_view filter, std::string_view projection, int64_t now_ms = 0) {
    v1::ShardGetRequest request;
    *request.mutable_route() = RouteTo();
    request.mutable_key()->set_shard_key(KeyOf("a"));
    request.mutable_key()->set_id(IdOf(1));
    if (!filter.empty()) request.set_filter(Json(filter));
    request.set_projection(Json(projection));
    request.set_now_ms(now_ms);
    v1::ShardGetResponse response;
    const absl::Status status = Read(&ReadPath::Get, request, &response);
    return status.ok() ? ToJson(response.document()) : std::string(MessageOf(status));
  }
};

TEST_F(ReturnedFieldsTest, TheShardAppliesEveryProjection) {
  EXPECT_EQ(Scan(R"({"tags": "y"})", R"({"tags.$": 1})"), R"({"_id":1,"tags":["y"]}{"_id":2,"tags":["y"]})");
  EXPECT_EQ(Scan("{}", R"({"more": {"$add": ["$n", 1]}})"), R"({"_id":1,"more":3}{"_id":2,"more":1})");
  EXPECT_EQ(GetFirst(R"({"tags": "y"})", R"({"tags.$": 1, "more": {"$add": ["$n", 1]}})"),
            R"({"_id":1,"tags":["y"],"more":3})");
  EXPECT_EQ(GetFirst("", R"({"more": {"$add": ["$n", 1]}})"), R"({"_id":1,"more":3})");
}

TEST_F(ReturnedFieldsTest, AFailingExpressionEndsTheRequest) {
  EXPECT_EQ(Scan("{}", R"({"x": {"$divide": [1, "$n"]}})"), "expression operator $divide cannot divide by 0");
  EXPECT_EQ(Scan(R"({"n": 2})", R"({"x": {"$divide": [1, "$n"]}})"), R"({"_id":1,"x":0.5})");
}

TEST_F(ReturnedFieldsTest, TheTimeIsThatOfTheRequest) {
  const std::string_view past = R"({"$expr": {"$eq": [{"$toLong": "$$NOW"}, {"$literal": 1700000000123}]}, "n": 2})";
  EXPECT_EQ(Scan(past, R"({"at": {"$toLong": "$$NOW"}})", kRequestTime), R"({"_id":1,"at":1700000000123})");
  EXPECT_EQ(GetFirst(past, R"({"at": {"$toLong": "$$NOW"}})", kRequestTime), R"({"_id":1,"at":1700000000123})");
  EXPECT_EQ(Scan(past, "{}"), "filter operator $expr does not support $$NOW and $rand here");
  EXPECT_EQ(Scan("{}", R"({"at": "$$NOW"})"), "projection: $$NOW and $rand need the time of the request");
}

}  // namespace
}  // namespace terrane::shard
