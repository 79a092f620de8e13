#include "tools/importer/rejected_file.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>

#include "common/runtime/process.h"
#include "document/extended_json.h"
#include "support/fake_client.h"
#include "support/temp_directory.h"
#include "tools/formats/text_encoding.h"

namespace terrane::tools {
namespace {

using testing::ElementsAre;
using testing::Pair;

class RejectedFileTest : public testing::Test {
 protected:
  // Imports a file as `terrane import` does. Returns the line and the reason of each refused document.
  std::map<int64_t, std::string> ImportFile(const std::string& path, bool append = false) {
    const formats::InputFile input = formats::OpenInput(path, {}).value();
    RejectedFile rejected(path + ".rejected", {.append = append});
    std::map<int64_t, std::string> refused;
    ImportProgress done;
    const absl::Status status = Import(
        client_, *input.documents, {.collection = "c.c"}, [](const ImportProgress&) {},
        [&](const RefusedDocument& document) {
          refused[document.place.line] = document.why;
          rejected.Add(document);
        },
        &done);
    EXPECT_TRUE(status.ok()) << status;
    EXPECT_TRUE(rejected.Finish().ok());
    if (refused.empty()) rejected.RemoveOld();
    return refused;
  }
  std::string Write(const std::string& name, const std::string& text) {
    std::ofstream(directory_.path() / name) << text;
    return (directory_.path() / name).native();
  }
  std::vector<std::string> Stored() const {
    std::vector<std::string> json;
    for (const auto& [id, document] : client_.documents()) json.push_back(document::ToRelaxedJson(document));
    return json;
  }

  TempDirectory directory_{"rejected"};
  FakeClient client_;
};

TEST_F(RejectedFileTest, ACorrectedFileGivesItsDocuments) {
  const std::string path = Write("a.ndjson",
                                 "{\"_id\": 1}\n{\"_id\": 2, \"age\": 27,}\n{\"_id\": 3, \"age\": [1\n{\"_id\": 4, "
                                 "\"city\": \"K\xf6ln\"}\n");
  EXPECT_EQ(ImportFile(path).size(), 3u);
  const std::string rejected = ReadWholeFile(path + ".rejected").value();
  EXPECT_THAT(rejected, testing::StartsWith("\xef\xbb\xbf### not JSON at line 2 column 22: "));
  EXPECT_THAT(rejected,
              testing::HasSubstr("\n{\"_id\": 3, \"age\": [1\n### line 4 column 22: the byte F6 is not UTF-8"));
  EXPECT_TRUE(formats::CheckUtf8(rejected, 1, 1).ok());

  std::string corrected = rejected;
  corrected.replace(corrected.find("27,"), 3, "27");
  Write("a.ndjson.rejected", corrected);
  EXPECT_THAT(ImportFile(path + ".rejected"), ElementsAre(Pair(4, testing::HasSubstr("not JSON"))));
  EXPECT_THAT(Stored(), ElementsAre("{\"_id\": 1}", "{\"_id\": 2, \"age\": 27}", "{\"_id\": 4, \"city\": \"Köln\"}"));
  EXPECT_EQ(ReadWholeFile(path + ".rejected").value(), corrected) << "the input stays as it is";
}

TEST_F(RejectedFileTest, ReadsTheFilesOfVersion01) {
  const std::string path =
      Write("a.rejected", "{\"line\": 7, \"error\": \"line 7: no\", \"text\": \"{\\\"_id\\\": 5}\"}\n{\"_id\": 6}\n");
  EXPECT_TRUE(ImportFile(path).empty());
  EXPECT_THAT(Stored(), ElementsAre("{\"_id\": 5}", "{\"_id\": 6}"));
}

TEST_F(RejectedFileTest, AnImportThatRefusesNothingRemovesTheOldFileOnly) {
  const std::string path = Write("a.ndjson", "{\"_id\": 1\n");
  EXPECT_EQ(ImportFile(path).size(), 1u);
  Write("a.ndjson", "{\"_id\": 1}\n");
  EXPECT_TRUE(ImportFile(path).empty());
  EXPECT_FALSE(std::filesystem::exists(path + ".rejected"));
  Write("a.ndjson.rejected", "a person's own notes\n");
  Write("a.ndjson", "{\"_id\": 2}\n");
  EXPECT_TRUE(ImportFile(path).empty());
  EXPECT_TRUE(std::filesystem::exists(path + ".rejected"));
}

TEST_F(RejectedFileTest, KeepsAnOlderFileThatMayContainCorrections) {
  const std::string path = Write("a.ndjson", "{\"_id\": 1\n");
  ImportFile(path);
  Write("a.ndjson.rejected", "### why\n{\"_id\": 1}\n");
  ImportFile(path);
  EXPECT_EQ(ReadWholeFile(path + ".rejected.old").value(), "### why\n{\"_id\": 1}\n");
  EXPECT_THAT(ReadWholeFile(path + ".rejected").value(), testing::HasSubstr("not JSON"));
}

TEST_F(RejectedFileTest, AResumedImportAddsToTheFile) {
  const std::string path = Write("a.ndjson", "one\n");
  ImportFile(path);
  Write("a.ndjson", "two\n");
  ImportFile(path, /*append=*/true);
  ImportFile(path, /*append=*/true);  // refuses the same document again
  EXPECT_THAT(ReadWholeFile(path + ".rejected").value(),
              testing::MatchesRegex("\xef\xbb\xbf### [^\n]*\none\n### [^\n]*\ntwo\n"));
}

}  // namespace
}  // namespace terrane::tools
