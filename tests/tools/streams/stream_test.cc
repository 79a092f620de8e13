// The parts of `terrane stream` that need no cluster. tests/production/streams.py has the rest.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <fstream>

#include "common/base/status.h"
#include "common/runtime/process.h"
#include "document/builder.h"
#include "document/extended_json.h"
#include "support/temp_directory.h"
#include "tools/streams/kafka_settings.h"
#include "tools/streams/stream_address.h"
#include "tools/streams/stream_file.h"
#include "tools/streams/stream_message.h"
#include "tools/streams/stream_record.h"

namespace terrane::tools {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;

std::string EventLine(std::string_view token, std::string_view text = "") {
  return StrCat(R"({"_id": {"_data": ")", token, R"("}, "documentKey": {"_id": 7}, "text": ")", text, "\"}");
}

std::string EventOfJson(std::string_view json) {
  return document::DocumentFromJson(json).value();
}

TEST(StreamAddressTest, ReadsFilesAndTopics) {
  EXPECT_EQ(ParseStreamAddress("./out/a.ndjson", "/home")->Text(), "/home/out/a.ndjson");
  EXPECT_EQ(ParseStreamAddress("/out/a.ndjson", "/home")->DefaultName(), "a.ndjson");
  const StreamAddress address = ParseStreamAddress("kafka://a-1.example:9092,[::1]:9093/shop.orders", "/").value();
  EXPECT_EQ(address.brokers, "a-1.example:9092,[::1]:9093");
  EXPECT_EQ(address.DefaultName(), "shop.orders");
}

TEST(StreamAddressTest, RefusesOtherTextWithoutQuotingIt) {
  for (const char* text :
       {"", "-", "out/", "kafka://", "kafka://a:1", "kafka:///t", "kafka://a:1,/t", "kafka://a:1/t/u", "kafka:/a:1/t",
        "kafka://me:secret@a:1/t", "kafka://me:secret/t", "https://me:secret@a/t"}) {
    const absl::Status status = ParseStreamAddress(text, "/").status();
    EXPECT_TRUE(absl::IsInvalidArgument(status)) << text;
    EXPECT_THAT(status.ToString(), Not(HasSubstr("secret")));
  }
}

TEST(StreamMessageTest, PutsTheTokenFirstWhenAPipelineHasMovedIt) {
  const std::string event = EventOfJson(R"({"a": 1, "_id": {"_data": "01ab"}})");
  EXPECT_EQ(LineOfEvent(event, /*canonical=*/false), R"({"_id": {"_data": "01ab"}, "a": 1})");
  EXPECT_EQ(TokenOfLine(LineOfEvent(event, /*canonical=*/true)), "01ab");
}

TEST(StreamMessageTest, ShortensOnlyMessagesAboveTheLimit) {
  const std::string line = EventLine("01", "text");
  const std::string key = R"({"_id": 7})";
  EXPECT_EQ(MessageOfEvent(EventOfJson(line), false, key.size() + line.size())->value, line);
  EXPECT_EQ(MessageOfEvent(EventOfJson(line), false, key.size() + line.size() - 1)->value,
            R"({"_id": {"_data": "01"}, "documentKey": {"_id": 7}, "tooLarge": true})");
  EXPECT_EQ(MessageOfEvent(EventOfJson(line), /*canonical=*/true, 1000)->key, key);
}

TEST(StreamRecordTest, ContinuesAtTheLaterOfStoredPositionAndLastLine) {
  StreamRecord stored;
  stored.token = "05";
  stored.last_event = "03";
  stored = StreamOfDocument(DocumentOfStream(stored)).value();
  EXPECT_EQ(ContinueStream({}, false, stored, "")->token, "05");
  EXPECT_EQ(ContinueStream({}, false, stored, "03")->token, "05");
  EXPECT_EQ(ContinueStream({}, false, stored, "07")->token, "07");
  EXPECT_EQ(ContinueStream({}, false, std::nullopt, "02")->token, "02");
  EXPECT_TRUE(absl::IsFailedPrecondition(ContinueStream({}, false, stored, "02").status()));
}

TEST(StreamRecordTest, ChangesItsTargetOnlyWhenNamed) {
  StreamRecord stored;
  stored.target = "/other/a.ndjson";
  EXPECT_TRUE(absl::IsFailedPrecondition(ContinueStream({}, /*is_named=*/false, stored, "").status()));
  EXPECT_TRUE(ContinueStream({}, /*is_named=*/true, stored, "").ok());
}

TEST(StreamRecordTest, TakesTheTimeLeftFromTheShardThatForgetsFirst) {
  using std::chrono::minutes;
  const std::vector<std::chrono::milliseconds> kept = {minutes(60), minutes(1), minutes(40)};
  EXPECT_EQ(TimeLeftOfStream(minutes(10), kept), minutes(30));
  EXPECT_EQ(TimeLeftOfStream(minutes(61), kept), minutes(0));
}

class StreamFileTest : public ::testing::Test {
 protected:
  absl::StatusOr<std::unique_ptr<StreamTarget>> OpenWith(const std::string& content) {
    std::ofstream(path_, std::ios::binary) << content;
    return OpenStreamFile(path_, /*canonical=*/false);
  }

  const TempDirectory directory_{"stream-file"};
  const std::filesystem::path path_ = directory_.path() / "events";
};

TEST_F(StreamFileTest, CutsOffAnUnfinishedLine) {
  const std::string whole = EventLine("01") + "\n" + EventLine("02", std::string(200'000, 'x')) + "\n";
  const std::string next = EventLine("03", std::string(100'000, 'y'));
  const std::string event = EventOfJson(next);
  const std::string all = StrCat(whole, next, "\n");
  for (const std::string& rest : {std::string(), next.substr(0, 1), next.substr(0, 20), next, std::string(9, '\0')}) {
    const auto file = OpenWith(whole + rest).value();
    EXPECT_EQ(file->LastToken(), "02");
    ASSERT_TRUE(file->Deliver(std::vector<std::string_view>{event}).ok());
    EXPECT_TRUE(ReadWholeFile(path_).value() == all) << rest.size();
  }
}

TEST_F(StreamFileTest, LeavesOtherFilesAsTheyAre) {
  for (const std::string& content : {std::string("notes"), std::string("notes\n"), std::string("{\"_id\": 1}\n{"),
                                     std::string(1000, '\0'), EventLine("01") + "\nnotes"}) {
    EXPECT_TRUE(absl::IsFailedPrecondition(OpenWith(content).status())) << content;
    EXPECT_EQ(ReadWholeFile(path_).value(), content);
  }
}

TEST(KafkaSettingsTest, ReadsLinesAndComments) {
  const auto settings =
      MakeKafkaSettings("127.0.0.1:1", "# limits\r\n\n message.max.bytes = 5200\r\nsasl.password=a=b");
  ASSERT_TRUE(settings.ok()) << settings.status();
  EXPECT_EQ(MostKafkaBytes(*settings), 5000u);
}

TEST(KafkaSettingsTest, NamesTheWrongLineButNoValue) {
  for (const char* line : {"secret", "secret=", "security.protocol=secret", "acks=1", "topic.acks=1",
                           "enable.idempotence=false", "partitioner=random"}) {
    const std::string error = MakeKafkaSettings("127.0.0.1:1", StrCat("linger.ms=1\n", line)).status().ToString();
    EXPECT_THAT(error, HasSubstr("line 2")) << line;
    EXPECT_THAT(error, Not(HasSubstr("secret")));
  }
}

TEST(StreamMessageTest, KeysDifferIfIdsDifferOnlyInBrokenBytes) {
  const auto key_of = [](std::string_view id) {
    const auto event =
        document::Builder().Append("_id", 1).Append("documentKey", document::Builder().Append("_id", id));
    return MessageOfEvent(event.Finish(), /*canonical=*/false, 1000, /*key_with_collection=*/false)->key;
  };
  EXPECT_EQ(key_of("caf"), R"({"_id": "caf"})");
  EXPECT_THAT(key_of("caf\xe8"), testing::StartsWith("{\"_id\": \"caf\uFFFD\", \"bson\": "));
  EXPECT_NE(key_of("caf\xe8"), key_of("caf\xe9"));
}

TEST(StreamMessageTest, PutsTheCollectionIntoTheKeyOnRequest) {
  const std::string key = R"("ns": {"db": "a", "coll": "b"}, "documentKey": {"_id": 7}})";
  const std::string event = EventOfJson(R"({"_id": {"_data": "01"}, )" + key);
  EXPECT_EQ(MessageOfEvent(event, false, 1000, /*key_with_collection=*/true)->key, "{" + key);
  EXPECT_FALSE(MessageOfEvent(EventOfJson(EventLine("01", "text")), false, 1000, true).ok());
}

TEST(KafkaSettingsTest, NamesTheVersionThatASettingNeeds) {
  EXPECT_EQ(LimitsOfKafkaLibrary(0x020002ff, "sasl.mechanism=SCRAM-SHA-512"),
            ". SCRAM with Kafka 4 needs librdkafka 2.6.1. This machine has 2.0.2");
  EXPECT_EQ(LimitsOfKafkaLibrary(0x020601ff, "sasl.mechanism=SCRAM-SHA-512"), "");
  EXPECT_EQ(LimitsOfKafkaLibrary(0x020002ff, "security.protocol=SSL"), "");
}

}  // namespace
}  // namespace terrane::tools
