#include "tools/importer/importer.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>

#include "support/fake_client.h"

namespace terrane::tools {
namespace {

using testing::HasSubstr;

struct Outcome {
  absl::Status status;
  ImportProgress last;
  std::map<int64_t, std::string> refused;  // number -> why
};

Outcome RunImport(FakeClient& client, const std::string& text, ImportOptions options = {}) {
  const auto reader = formats::ReadJson(std::make_unique<TextSource>(text));
  Outcome outcome;
  outcome.status = Import(
      client, *reader, options, [](const ImportProgress&) {},
      [&](const RefusedDocument& document) { outcome.refused[document.place.line] = document.why; }, &outcome.last);
  return outcome;
}

std::string Lines(int from, int to) {
  std::string text;
  for (int i = from; i < to; ++i) text += "{\"_id\": " + std::to_string(i) + "}\n";
  return text;
}

TEST(ImporterTest, EverythingIsInOnceInBatches) {
  FakeClient client;
  const Outcome outcome = RunImport(client, Lines(0, 2345));
  EXPECT_TRUE(outcome.status.ok());
  EXPECT_EQ(client.stored(), 2345u);
  EXPECT_EQ(outcome.last.documents, 2345);
  EXPECT_EQ(outcome.last.bytes, 2345 * 14);
  EXPECT_EQ(client.calls(), 3);
}

TEST(ImporterTest, BatchesAreBoundedInBytesToo) {
  FakeClient client;
  ImportOptions options;
  options.batch_bytes = 100;
  EXPECT_TRUE(RunImport(client, Lines(10, 105), options).status.ok());
  EXPECT_EQ(client.calls(), 10);
}

TEST(ImporterTest, RefusedDocumentsAreNamedByLineAndTheRestIsIn) {
  FakeClient client;
  const Outcome outcome = RunImport(client, Lines(0, 3) + "{\"_id\": NaN}\n" + Lines(1, 2) + Lines(3, 5));
  EXPECT_TRUE(outcome.status.ok());
  EXPECT_EQ(client.stored(), 5u);
  EXPECT_EQ(outcome.last.refused, 2);
  EXPECT_THAT(outcome.refused.at(4), HasSubstr("not JSON"));
  EXPECT_EQ(outcome.refused.at(5), "line 5: _id is there already");
}

TEST(ImporterTest, AFailedCallEndsTheImportAndWhatIsInIsCounted) {
  FakeClient client;
  client.fail_at = 1000;
  ImportOptions options;
  options.workers = 1;
  const Outcome outcome = RunImport(client, Lines(0, 100'000), options);
  EXPECT_EQ(outcome.status.code(), absl::StatusCode::kNotFound);
  EXPECT_EQ(outcome.last.documents, 1000);
  EXPECT_EQ(client.stored(), 1000u);
}

TEST(ImporterTest, AnInterruptEndsItBehindWhatIsUnderWay) {
  FakeClient client;
  ImportOptions options;
  options.batch_documents = 10;
  int asked = 0;
  options.interrupted = [&] { return ++asked > 105; };
  const Outcome outcome = RunImport(client, Lines(0, 1000), options);
  EXPECT_TRUE(absl::IsCancelled(outcome.status)) << outcome.status;
  EXPECT_EQ(outcome.last.documents, 100) << "the batch that was not full was not sent";
  EXPECT_EQ(client.stored(), 100u);
}

std::string Numbers(int from, int to) {
  std::string text;
  for (int i = from; i < to; ++i) text += "{\"n\": " + std::to_string(i) + "}\n";
  return text;
}

TEST(ImporterTest, RefusesToResumeWithAShorterFile) {
  FakeClient client;
  ImportOptions options;
  options.point.done = 7;
  const Outcome outcome = RunImport(client, Lines(0, 5), options);
  EXPECT_EQ(outcome.status.message(),
            "there are only 5 documents, but the import that is resumed has read 7. Is this the same file?");
}

TEST(ImporterTest, AResumedImportStoresNoDocumentTwice) {
  FakeClient client;
  ImportOptions options;
  options.point = ImportPoint::New(WallTime(1'706'702'400'000));
  options.batch_documents = 100;
  client.fail_at = 700;
  const std::string file = Numbers(0, 500) + "broken\n" + Lines(0, 500);
  const Outcome first = RunImport(client, file, options);
  EXPECT_FALSE(first.status.ok());
  EXPECT_EQ(first.last.done % 100, 0);
  EXPECT_LT(first.last.done, 1001);

  client.fail_at = INT64_MAX;
  options.resumed = true;
  options.point.done = first.last.done;
  const Outcome rest = RunImport(client, file, options);
  EXPECT_TRUE(rest.status.ok()) << rest.status;
  EXPECT_EQ(client.stored(), 1000u);
  EXPECT_EQ(first.refused.size() + rest.refused.size(), 1u);
  EXPECT_EQ(rest.last.done, 1001);

  // Start from the beginning, because a crashed import does not say how far it came.
  options.point.done = 0;
  const Outcome again = RunImport(client, file, options);
  EXPECT_EQ(client.stored(), 1000u);
  EXPECT_EQ(again.last.documents, 1000);
  EXPECT_EQ(again.last.unchanged, 1000);
  EXPECT_EQ(again.refused.size(), 1u);
}

TEST(ImporterTest, AResumedImportStillRefusesOtherDocumentsWithAnIdThatIsThere) {
  FakeClient client;
  ImportOptions options;
  options.resumed = true;
  ASSERT_TRUE(RunImport(client, "{\"_id\": 1, \"a\": 1}{\"_id\": 2}").status.ok());
  const Outcome outcome = RunImport(client, "{\"_id\": 1, \"a\": 2}\n{\"_id\": 2}\n{\"_id\": 2}", options);
  EXPECT_EQ(outcome.last.unchanged, 2);
  EXPECT_EQ(outcome.refused.at(1), "line 1: another document with this _id is there already");
}

TEST(ImporterTest, ALostAnswerChangesNothing) {
  FakeClient client;
  client.loses_answers = true;
  ASSERT_TRUE(RunImport(client, "{\"_id\": 1, \"a\": 1}").status.ok());
  ImportOptions options;
  options.point = ImportPoint::New(WallTime(1'706'702'400'000));
  const std::string file = "{\"_id\": 1, \"a\": 2}\n{\"_id\": 2}\n{\"n\": 3}\n{\"_id\": 2}\n{\"n\": 3}";
  const Outcome outcome = RunImport(client, file, options);
  EXPECT_TRUE(outcome.status.ok()) << outcome.status;
  EXPECT_EQ(client.stored(), 4u);
  EXPECT_EQ(outcome.last.documents, 3);
  EXPECT_EQ(outcome.last.unchanged, 0);
  EXPECT_EQ(outcome.refused.at(1), "line 1: another document with this _id is there already");
  EXPECT_EQ(outcome.refused.at(4), "line 4: _id is there already");
  EXPECT_EQ(outcome.refused.size(), 2u);
}

TEST(ImporterTest, UpsertReplacesWhatHasChangedOnly) {
  FakeClient client;
  ImportOptions options;
  options.mode = ImportMode::kUpsert;
  ASSERT_TRUE(RunImport(client, Lines(0, 2000), options).status.ok());
  EXPECT_EQ(client.finds(), 0);
  const Outcome outcome = RunImport(client, Lines(0, 1990) + "{\"_id\": 1995, \"a\": 1}{\"_id\": 2000}", options);
  EXPECT_TRUE(outcome.status.ok()) << outcome.status;
  EXPECT_EQ(outcome.last.documents, 1992);
  EXPECT_EQ(outcome.last.unchanged, 1990);
  EXPECT_EQ(client.replaced(), 1);
  EXPECT_EQ(client.stored(), 2001u);
}

TEST(ImporterTest, OfSeveralUpsertsOfOneDocumentTheLastWins) {
  FakeClient client;
  ImportOptions options;
  options.mode = ImportMode::kUpsert;
  options.batch_documents = 7;
  options.workers = 16;
  std::string text;
  for (int i = 0; i < 5000; ++i) text += StrCat("{\"_id\": ", i % 11, ", \"n\": ", i, "}\n");
  const Outcome outcome = RunImport(client, text, options);
  EXPECT_TRUE(outcome.status.ok()) << outcome.status;
  EXPECT_EQ(outcome.last.documents, 5000);
  std::set<int64_t> last;
  for (const auto& [id, document] : client.documents()) last.insert(document::FindDirect(document, "n")->AsInt64());
  EXPECT_EQ(last.size(), 11u);
  EXPECT_EQ(*last.begin(), 4989);
}

TEST(ImportPointTest, IsReadAsItWasPrinted) {
  ImportPoint point = ImportPoint::New(WallTime(1'706'702'400'000));
  point.done = 250'000;
  EXPECT_THAT(point.ToString(), testing::MatchesRegex("65ba3640[0-9a-f]{10}-250000"));
  EXPECT_EQ(ImportPoint::Parse(point.ToString())->id, point.id);
  for (const char* wrong : {"", "-1", "65ba3640", "65ba3640aabbccddee", "65ba3640aabbccddee-", "65ba3640aabbccddee--1",
                            "65ba3640aabbccddee-x", "xyba3640aabbccddee-1"}) {
    EXPECT_FALSE(ImportPoint::Parse(wrong).ok()) << wrong;
  }
}

TEST(ImportPointTest, ObjectIdsAscendInTheOrderOfTheFile) {
  const ImportPoint point = ImportPoint::New(WallTime(1'706'702'400'000));
  std::string before;
  for (const int64_t number : {1LL, 2LL, 300LL, (1LL << 24) - 1, 1LL << 24, 1LL << 40}) {
    const std::string id = point.ObjectIdOf(number);
    EXPECT_EQ(id.size(), 12u);
    EXPECT_LT(before, id) << number;
    before = id;
  }
}

TEST(ImporterTest, NothingToDo) {
  FakeClient client;
  EXPECT_TRUE(RunImport(client, "\n\n").status.ok());
  EXPECT_EQ(client.calls(), 0);
}

}  // namespace
}  // namespace terrane::tools
