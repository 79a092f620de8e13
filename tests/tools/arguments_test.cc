// Which command lines are understood, and what is said about the others.
#include "tools/arguments.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "common/base/status.h"
#include "tools/help_text.h"

namespace terrane::tools {
namespace {

using std::chrono::milliseconds;
using testing::ElementsAre;
using testing::EndsWith;
using testing::HasSubstr;
using testing::Not;
using testing::StartsWith;

class ArgumentsTest : public testing::Test {
 protected:
  ArgumentsTest() {
    root_.Add("--json", &json_, "JSON");
    root_.Add("--dir", &directory_, "Directory").Type("DIR");
    Command& find = root_.AddCommand("find", "Print documents").Example("terrane find shop.orders");
    find.Add("collection", &collection_, "DATABASE.COLLECTION").Required();
    find.Add("filter", &filter_, "Which documents");
    find.Add("--limit", &limit_, 0, "At most this many").Alias("--max");
    find.Add("--read", &read_, "Where to read").OneOf({"leader", "follower"});
    find.Add("--deadline", &deadline_, "How long");
    find.AddBytes("--memory", &bytes_, "Memory");
    Command& chunk = root_.AddCommand("chunk", "Chunks").Hint("To move a chunk: terrane chunk move");
    Command& move = chunk.AddCommand("move", "Move a chunk").Alias("migrate");
    move.Add("collection", &collection_, "DATABASE.COLLECTION").Required();
    move.Add("--to", &shard_, "Shard").Type("SHARD").Required();
    move.Add("--wait", &wait_, "Wait for the end");
    move.Add("--secret", &json_, "Not shown").Hidden();
    root_.AddCommand("delete", "Delete files").Add("files", &files_, "Files");
    root_.AddCommand("index", "").Hidden().TakeAnything();
  }

  // The words of the command that is reached, or what is wrong.
  std::string Read(std::vector<std::string> words) {
    const absl::StatusOr<Request> request = Parse(root_, std::move(words));
    if (!request.ok()) return std::string(MessageOf(request.status()));
    return request->command->Words() + (request->help ? " help" : "") + (request->version ? " version" : "");
  }

  Command root_{"terrane", "Runs a cluster"};
  bool json_ = false;
  std::string directory_, collection_, filter_, read_, shard_;
  int limit_ = -1;
  int64_t bytes_ = 0;
  std::optional<milliseconds> deadline_;
  Wait wait_;
  std::vector<std::string> files_;
};

TEST_F(ArgumentsTest, AcceptsOptionsAnywhere) {
  EXPECT_EQ(Read({"--dir", "/d", "find", "--limit=5", "a.b", "--json", "{}", "--deadline", "2s"}), "terrane find");
  EXPECT_EQ(directory_, "/d");
  EXPECT_EQ(limit_, 5);
  EXPECT_EQ(collection_, "a.b");
  EXPECT_EQ(filter_, "{}");
  EXPECT_TRUE(json_);
  EXPECT_EQ(deadline_, milliseconds(2000));
  EXPECT_EQ(Read({"find", "a.b", "--json=false"}), "terrane find");
  EXPECT_FALSE(json_);
}

TEST_F(ArgumentsTest, AcceptsPositionalArgumentsByName) {
  EXPECT_EQ(Read({"find", "{}", "--collection", "a.b"}), "terrane find");
  EXPECT_EQ(collection_, "a.b");
  EXPECT_EQ(filter_, "{}");
  EXPECT_EQ(Read({"find", "c.d", "--filter={\"a\": 1}"}), "terrane find");
  EXPECT_EQ(collection_, "c.d");
  EXPECT_EQ(filter_, "{\"a\": 1}");
}

TEST_F(ArgumentsTest, AcceptsOldSpellingsWithoutShowingThem) {
  EXPECT_EQ(Read({"find", "a.b", "--max", "3"}), "terrane find");
  EXPECT_EQ(limit_, 3);
  EXPECT_EQ(Read({"chunk", "migrate", "a.b", "--to", "s2"}), "terrane chunk move");
  EXPECT_THAT(HelpText(*root_.Find("find")), Not(HasSubstr("--max")));
  EXPECT_THAT(HelpText(*root_.Find("chunk")), Not(HasSubstr("migrate")));
}

TEST_F(ArgumentsTest, WaitTakesOnlyADuration) {
  EXPECT_EQ(Read({"chunk", "move", "--wait", "a.b", "--to", "s2"}), "terrane chunk move");
  EXPECT_TRUE(wait_.wanted);
  EXPECT_EQ(wait_.limit, std::nullopt);
  EXPECT_EQ(collection_, "a.b");
  EXPECT_EQ(Read({"chunk", "move", "--wait", "30s", "a.b", "--to", "s2"}), "terrane chunk move");
  EXPECT_EQ(wait_.limit, milliseconds(30'000));
  EXPECT_EQ(Read({"chunk", "move", "a.b", "--to", "s2", "--wait=false"}), "terrane chunk move");
  EXPECT_FALSE(wait_.wanted);
  EXPECT_THAT(Read({"chunk", "move", "a.b", "--to", "s2", "--wait=long"}),
              "--wait: \"long\" is not a duration (write 50ms, 2s, 10m or 1h)");
}

// A variable of the shell was empty.
TEST_F(ArgumentsTest, KeepsEmptyValuesEmpty) {
  EXPECT_EQ(Read({"find", "--filter=", "a.b"}), "terrane find");
  EXPECT_EQ(collection_, "a.b");
  EXPECT_EQ(filter_, "");
}

TEST_F(ArgumentsTest, AcceptsWordsThatLookLikeOptions) {
  EXPECT_EQ(Read({"delete", "-", "-5", "--", "--json", "--"}), "terrane delete");
  EXPECT_THAT(files_, ElementsAre("-", "-5", "--json", "--"));
  EXPECT_FALSE(json_);
}

TEST_F(ArgumentsTest, AcceptsArgumentsNamedLikeCommands) {
  EXPECT_EQ(Read({"find", "chunk", "delete"}), "terrane find");
  EXPECT_EQ(collection_, "chunk");
  EXPECT_EQ(filter_, "delete");
}

TEST_F(ArgumentsTest, FindsHelpAndVersionInEveryForm) {
  EXPECT_EQ(Read({"help"}), "terrane help");
  EXPECT_EQ(Read({"-h"}), "terrane help");
  EXPECT_EQ(Read({"help", "chunk", "move"}), "terrane chunk move help");
  EXPECT_EQ(Read({"chunk", "help"}), "terrane chunk help");
  EXPECT_EQ(Read({"chunk", "move", "--help"}), "terrane chunk move help");
  EXPECT_EQ(Read({"version"}), "terrane version");
  EXPECT_EQ(Read({"find", "--version"}), "terrane find version");
}

TEST_F(ArgumentsTest, ErrorsSayWhatToType) {
  EXPECT_EQ(Read({}), "terrane needs a command: find, chunk, delete");
  EXPECT_EQ(Read({"move", "a.b"}), "no command terrane move. Did you mean terrane chunk move?");
  EXPECT_EQ(Read({"chunk", "start", "a.b"}), "no command terrane chunk start. To move a chunk: terrane chunk move");
  EXPECT_EQ(Read({"fnd", "--help"}), "no command terrane fnd. Did you mean find?");
  EXPECT_EQ(Read({"help", "chunk", "mve"}), "no command terrane chunk mve. Did you mean move?");
  EXPECT_EQ(Read({"find", "a.b", "--limt", "5"}), "terrane find has no option --limt. Did you mean --limit?");
  EXPECT_EQ(Read({"find", "a.b", "-x"}), "terrane find has no option -x. See terrane find --help");
  EXPECT_EQ(Read({"find"}), "COLLECTION is missing. Usage: terrane find COLLECTION [FILTER]");
  EXPECT_EQ(Read({"chunk", "move", "a.b"}), "--to is missing. Usage: terrane chunk move COLLECTION --to SHARD");
  EXPECT_EQ(Read({"find", "a.b", "--limit"}), "--limit needs a value. See terrane find --help");
  EXPECT_EQ(Read({"find", "a.b", "--limit", "many"}), "--limit: \"many\" is not a whole number");
  EXPECT_EQ(Read({"find", "a.b", "--limit", "-1"}), "--limit: -1 is negative");
  EXPECT_EQ(Read({"find", "a.b", "--limit", "3000000000"}), "--limit: at most 2147483647, not 3000000000");
  EXPECT_EQ(Read({"find", "a.b", "--read", "x"}), "--read: \"x\" is none of leader, follower");
  EXPECT_EQ(Read({"find", "a.b", "{}", "c"}), "\"c\" is one word too many. Usage: terrane find COLLECTION [FILTER]");
  EXPECT_EQ(Read({"find", "a.b", "{a:", "1}"}),
            "\"1}\" is one word too many: put JSON in single quotes, or the shell splits it at its spaces");
}

// Otherwise the error would not be JSON.
TEST_F(ArgumentsTest, ReadsOptionsDespiteWrongOnes) {
  EXPECT_THAT(Read({"find", "a.b", "--limit", "x", "--json"}), HasSubstr("not a whole number"));
  EXPECT_TRUE(json_);
}

TEST_F(ArgumentsTest, RefusedCommandsReadNoArguments) {
  EXPECT_EQ(Read({"index", "create", "--unique", "a.b"}), "terrane index");
}

TEST_F(ArgumentsTest, HelpShowsUsageOptionsAndExamples) {
  const std::string help = HelpText(*root_.Find("find"));
  EXPECT_THAT(help, StartsWith("Print documents\nUsage: terrane find COLLECTION [FILTER] [OPTIONS]\n\n"));
  EXPECT_THAT(help, HasSubstr("\n  COLLECTION           DATABASE.COLLECTION\n"));
  EXPECT_THAT(help, HasSubstr("\n  --limit NUMBER       At most this many\n"));
  EXPECT_THAT(help, HasSubstr("\nWith every command:\n  --json     JSON\n  --dir DIR  Directory\n"));
  EXPECT_THAT(help, EndsWith("\nExample:\n  terrane find shop.orders\n"));
  EXPECT_THAT(HelpText(*root_.Find("chunk")->Find("move")), Not(HasSubstr("--secret")));
  EXPECT_EQ(HelpText(*root_.Find("chunk")),
            "Chunks\nUsage: terrane chunk COMMAND [OPTIONS]\n  move  Move a chunk\n\n"
            "terrane chunk COMMAND --help tells more. To move a chunk: terrane chunk move\n");
}

}  // namespace
}  // namespace terrane::tools
