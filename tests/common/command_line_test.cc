#include "common/runtime/command_line.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <stdlib.h>

#include <filesystem>

#include "common/base/strings.h"
#include "common/runtime/process.h"
#include "support/temp_directory.h"

namespace terrane {
namespace {

using std::chrono::milliseconds;
using testing::ElementsAre;
using testing::HasSubstr;

struct Settings {
  std::string dir;
  int64_t replica = 1;
  bool tls = false;
  milliseconds hold{2000};
  std::vector<std::string> metadata;
  int64_t reserve = 1 << 30;
  double rate = 1;
};

std::optional<int> Parse(Settings* settings, std::vector<const char*> arguments) {
  CommandLine line("test", "A test", "test 1");
  line.Add("dir", &settings->dir, "Directory");
  line.Add("replica", &settings->replica, 1, 5, "Replica");
  line.Add("tls", &settings->tls, "TLS");
  line.Add("max-hold", &settings->hold, "Hold");
  line.Add("metadata", &settings->metadata, "Endpoints");
  line.AddBytes("reserve", &settings->reserve, "Reserve");
  line.Add("rate", &settings->rate, "Rate");
  line.Require("dir");
  arguments.insert(arguments.begin(), "test");
  return line.Parse(static_cast<int>(arguments.size()), arguments.data());
}

TEST(CommandLineTest, FlagsOfEveryType) {
  Settings s;
  ASSERT_FALSE(Parse(&s, {"--dir", "/d", "--replica=3", "--tls", "--max-hold", "1m30s", "--metadata", "a:1,b:2",
                          "--reserve", "16MiB"}));
  EXPECT_EQ(s.dir, "/d");
  EXPECT_EQ(s.replica, 3);
  EXPECT_TRUE(s.tls);
  EXPECT_EQ(s.hold, milliseconds(90'000));
  EXPECT_THAT(s.metadata, ElementsAre("a:1", "b:2"));
  EXPECT_EQ(s.reserve, 16 << 20);
}

TEST(CommandLineTest, FlagBeatsEnvironmentBeatsFileBeatsDefault) {
  const TempDirectory directory("command-line");
  const std::filesystem::path file = directory / "settings.toml";
  ASSERT_TRUE(WriteFileAtomically(file,
                                  "# comment\nreplica = 2\nmax-hold = \"2s\"\ndir = \"/from/file\"\n"
                                  "tls = true\nmetadata = \"a:1,b:2\"\n")
                  .ok());
  setenv("TERRANE_REPLICA", "3", 1);
  setenv("TERRANE_MAX_HOLD", "3s", 1);
  Settings s;
  const auto exit = Parse(&s, {"--config", file.c_str(), "--max-hold", "4s"});
  unsetenv("TERRANE_REPLICA");
  unsetenv("TERRANE_MAX_HOLD");
  ASSERT_FALSE(exit);
  EXPECT_EQ(s.hold, milliseconds(4000));
  EXPECT_EQ(s.replica, 3);
  EXPECT_EQ(s.dir, "/from/file");
  EXPECT_TRUE(s.tls);
  EXPECT_THAT(s.metadata, ElementsAre("a:1", "b:2"));
  EXPECT_EQ(s.reserve, 1 << 30);
}

TEST(CommandLineTest, TheEnvironmentNamesTheFileUnlessAFlagDoes) {
  const TempDirectory directory("command-line");
  const std::filesystem::path first = directory / "first.toml", second = directory / "second.toml";
  ASSERT_TRUE(WriteFileAtomically(first, "dir = \"/first\"\nreplica = 2\n").ok());
  ASSERT_TRUE(WriteFileAtomically(second, "dir = \"/second\"\n").ok());
  setenv("TERRANE_CONFIG", first.c_str(), 1);
  Settings by_variable, by_flag;
  EXPECT_FALSE(Parse(&by_variable, {}));
  EXPECT_FALSE(Parse(&by_flag, {"--config", second.c_str()}));
  unsetenv("TERRANE_CONFIG");
  EXPECT_EQ(by_variable.dir, "/first");
  EXPECT_EQ(by_flag.dir, "/second");
  EXPECT_EQ(by_flag.replica, Settings().replica);
}

TEST(CommandLineTest, AnEmptyVariableOfTheEnvironmentIsNone) {
  setenv("TERRANE_DIR", "", 1);
  Settings s;
  const auto exit = Parse(&s, {"--dir=/d", "--replica=3"});
  unsetenv("TERRANE_DIR");
  ASSERT_FALSE(exit);
  EXPECT_EQ(s.dir, "/d");
  EXPECT_EQ(s.replica, 3);
}

TEST(CommandLineTest, BadValuesNameTheSetting) {
  for (const auto& [argument, message] : std::vector<std::pair<const char*, const char*>>{
           {"--replica=six", "--replica: \"six\" is not a whole number from 1 to 5"},
           {"--replica=6", "--replica: \"6\" is not a whole number from 1 to 5"},
           {"--max-hold=5", "--max-hold: \"5\" is not a duration"},
           {"--reserve=lots", "--reserve: \"lots\" is not a size"},
           {"--max-hodl=5s", "--max-hodl"}}) {
    Settings s;
    testing::internal::CaptureStderr();
    EXPECT_EQ(Parse(&s, {"--dir=/d", argument}), kExitUsage) << argument;
    EXPECT_THAT(testing::internal::GetCapturedStderr(), HasSubstr(message));
  }
}

// Reads a settings file of this text.
class SettingsFileTest : public testing::Test {
 protected:
  std::optional<int> Read(const std::string& text) {
    EXPECT_TRUE(WriteFileAtomically(file_, text).ok());
    settings_ = Settings();
    testing::internal::CaptureStderr();
    const std::optional<int> exit = Parse(&settings_, {"--config", file_.c_str()});
    error_ = testing::internal::GetCapturedStderr();
    return exit;
  }

  const TempDirectory directory_{"command-line"};
  const std::filesystem::path file_ = directory_ / "settings.toml";
  Settings settings_;
  std::string error_;
};

TEST_F(SettingsFileTest, ReadsEveryElementOfAList) {
  for (const char* list : {
           "[\"a:1\", \"b:2\", \"c:3\"]",
           "['a:1', 'b:2', 'c:3',]",
           "[\n  \"a:1\",  # the first\n\n  \"b:2\",\n  \"c:3\",\n]",
           "[\"a:1, b:2\", \"c:3\"]",
           "\"a:1, b:2,c:3\"",
           "a:1,b:2,c:3",
           "a:1, b:2, c:3  # bare",
       }) {
    EXPECT_FALSE(Read(StrCat("metadata = ", list, "\ndir = \"/d\"\n"))) << list << error_;
    EXPECT_THAT(settings_.metadata, ElementsAre("a:1", "b:2", "c:3")) << list;
    EXPECT_EQ(settings_.dir, "/d") << list;
  }
  EXPECT_FALSE(Read("metadata = []\ndir = '/d'")) << error_;
  EXPECT_THAT(settings_.metadata, ElementsAre());
}

TEST_F(SettingsFileTest, ReadsFilesOfAllEditorsAndEarlierVersions) {
  for (const char* text : {
           "\xEF\xBB\xBF"
           "dir = \"/d\"\nreplica = 3\ntls = true\nreserve = 10_000\n",
           "dir = \"/d\"\r\nreplica = 3\r\ntls = true\r\nreserve = 10000\r\n",
           "\"dir\" = '/d'\n'replica' = 3\ntls=true\nreserve = 0x2710",
           "; as earlier versions took them\n[default]\ndir = /d\nreplica = '3'\ntls\nreserve = 10000 # bytes\n",
       }) {
    EXPECT_FALSE(Read(text)) << text << error_;
    EXPECT_EQ(settings_.dir, "/d") << text;
    EXPECT_EQ(settings_.replica, 3) << text;
    EXPECT_TRUE(settings_.tls) << text;
    EXPECT_EQ(settings_.reserve, 10'000) << text;
  }
  EXPECT_FALSE(Read("dir = 2026-01-02\nrate = 1.50\nmax-hold = 1m30s")) << error_;
  EXPECT_EQ(settings_.dir, "2026-01-02");
  EXPECT_EQ(settings_.rate, 1.5);
  EXPECT_EQ(settings_.hold, milliseconds(90'000));
}

TEST_F(SettingsFileTest, NamesFileAndLineOfErrors) {
  for (const auto& [text, message] : std::vector<std::pair<std::string, std::string>>{
           {"replcia = 2", "line 2: no setting replcia. Did you mean replica?"},
           {"\nreplica = 6", "line 3: replica: \"6\" is not a whole number from 1 to 5"},
           {"max-hold = 5", "line 2: max-hold: \"5\" is not a duration"},
           {"max-hold = ['1s', '2s']", "line 2: max-hold takes one value, not a list"},
           {"tls = maybe", "line 2: tls: \"maybe\" is not true or false"},
           {"[network]\nreplica = 2", "line 2: there is no section network"},
           {"network.replica = 2", "line 2: there is no section network"},
           {"replica = 2\nreplica = 3", "line 3: "},
           {"dir = /e", "line 2: "},
           {"metadata = \"a:1\", \"b:2\"", "line 2: "},
           {"metadata = [\"a:1\"\n  \"b:2\"]", "line 3: "},
           {"metadata = [\"a:1\",\n  [\"b:2\"]]", "line 3: an element of metadata is neither text nor a number"},
           {"metadata = [\"a:1\",", "line 2: "},
           {"metadata = \"a:1", "line 2: "},
           {std::string("r\0e\0", 4), "save it as UTF-8"},
       }) {
    EXPECT_EQ(Read("dir = \"/d\"\n" + text), kExitUsage) << text;
    EXPECT_THAT(error_, HasSubstr("error: " + file_.native() + ": ")) << text;
    EXPECT_THAT(error_, HasSubstr(message)) << text;
  }
}

TEST(CommandLineTest, WhatIsRequiredAndMissingIsNamed) {
  Settings s;
  testing::internal::CaptureStderr();
  EXPECT_EQ(Parse(&s, {}), kExitUsage);
  EXPECT_THAT(testing::internal::GetCapturedStderr(), HasSubstr("--dir is required"));
}

}  // namespace
}  // namespace terrane
