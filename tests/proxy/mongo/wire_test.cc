#include "proxy/mongo/protocol/wire.h"

#include <gtest/gtest.h>

#include "common/base/crc32c.h"
#include "proxy/mongo/protocol/errors.h"
#include "wire_client.h"

namespace terrane::mongo {
namespace {

TEST(WireTest, ReadsSequencesBeforeAndAfterTheCommand) {
  const std::string message = OpMsg(SequenceSection("a", Bson("{'x': 1}") + Bson("{'x': 2}")) +
                                    CommandSection(Bson("{'insert': 'c'}")) + SequenceSection("b", ""));
  const auto request = ParseRequest(message);
  ASSERT_TRUE(request.ok()) << request.status();
  EXPECT_EQ(request->database, "t");
  ASSERT_EQ(request->sequences.size(), 2);
  EXPECT_EQ(Json(request->sequences[0].documents.at(1)), "{'x': 2}");
  EXPECT_EQ(request->sequences[1].name, "b");
}

TEST(WireTest, ChecksTheChecksum) {
  std::string message = OpMsg(CommandSection(Bson("{'ping': 1}")) + "....", /*flags=*/1);
  EXPECT_FALSE(ParseRequest(message).ok());
  message.resize(message.size() - 4);
  message += Int32Bytes(Crc32c(message));
  EXPECT_TRUE(ParseRequest(message).ok());
}

TEST(WireTest, RefusesBrokenFraming) {
  const std::string ping = CommandSection(Bson("{'ping': 1}"));
  for (const std::string& message :
       {OpMsg(ping + ping), OpMsg(ping, 1 << 2), OpMsg("\2" + ping.substr(1)), OpMsg(SequenceSection("a", "")),
        OpMsg(ping + SequenceSection("a", "xyz")), OpMsg(ping.substr(0, 20)), WithHeader(2002, ping)}) {
    EXPECT_FALSE(ParseRequest(message).ok()) << ::testing::PrintToString(message);
  }
  EXPECT_TRUE(ParseRequest(OpMsg(ping, 1 << 16 | 1 << 20)).ok());
  EXPECT_FALSE(MessageSize(Int32Bytes(kMaxMessageBytes + 1) + OpMsg(ping).substr(4)).ok());
}

TEST(WireTest, KeepsTheConnectionWhenOnlyTheContentIsWrong) {
  std::string damaged = CommandSection(Bson("{'ping': 1}"));
  damaged[5] = 0x55;  // the type of the first field
  EXPECT_EQ(CodeOf(ParseRequest(OpMsg(damaged))->problem), Code::kInvalidBson);
  EXPECT_EQ(CodeOf(ParseRequest(OpMsg('\0' + Bson("{'ping': 1}")))->problem), Code::kMissingField);
  EXPECT_EQ(CodeOf(ParseRequest(OpQuery("t.c", Bson("{}")))->problem), Code::kUnsupportedOpQueryCommand);
}

TEST(WireTest, NeedsUtf8InNamesButNotInData) {
  const auto problem = [](Builder command, const std::string& sequence = "") {
    return ParseRequest(OpMsg('\0' + command.Append("$db", "t").Finish() + sequence))->problem;
  };
  const Builder broken = Object("\xff", "\xfe");
  EXPECT_TRUE(problem(Object("find", "c").Append("filter", broken)).ok());
  EXPECT_TRUE(problem(Object("insert", "c"), SequenceSection("documents", broken.Finish())).ok());
  EXPECT_TRUE(problem(Object("update", "c"), SequenceSection("updates", Object("u", broken).Finish())).ok());
  EXPECT_EQ(MessageOf(problem(Object("update", "\xff"))), "field 'update' is not UTF-8");
  EXPECT_EQ(MessageOf(problem(Object("update", "c"), SequenceSection("updates", Object("hint", "\xff").Finish()))),
            "field 'hint' is not UTF-8");
  EXPECT_EQ(MessageOf(problem(Object("shardCollection", "t.c").Append("key", broken))),
            "field 'key.\\xff' is not UTF-8");
}

TEST(WireTest, AnswersAQueryWithAReply) {
  const std::string message = OpQuery("admin.$cmd", Bson("{'$query': {'ismaster': 1}, '$readPreference': {}}"));
  const auto request = ParseRequest(message);
  ASSERT_TRUE(request.ok()) << request.status();
  EXPECT_EQ(Json(request->command), "{'ismaster': 1}");
  EXPECT_EQ(request->database, "admin");
  std::string expected;
  for (const size_t word : {41, 9, 7, 1, 8, 0, 0, 0, 1}) expected += Int32Bytes(word);
  EXPECT_EQ(MakeAnswer(*request, 9, kEmptyDocument), expected + Bson("{}"));
}

}  // namespace

}  // namespace terrane::mongo
