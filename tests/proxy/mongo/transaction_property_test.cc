// A transaction must answer like a private copy of its collection that has no index but the unique one.
#include "absl/strings/str_replace.h"
#include "common/base/random.h"
#include "transaction_fixture.h"

namespace terrane::mongo {
namespace {

// Makes commands for the collection @. Documents with even ids belong to the transaction, the others to a second writer.
class RandomCommands {
 public:
  explicit RandomCommands(uint64_t seed) : random_(seed) {}

  std::string Write(int side, bool arrays) {
    const std::string by_id = StrCat("{'_id': ", 2 * random_.Below(12) + side, "}");
    const std::string search = StrCat("{'$and': [", Filter(), "], 'side': ", side, "}");
    const std::string a = arrays && random_.Below(3) == 0 ? StrCat("[", Number(), ", ", Number(), "]") : Number();
    const std::string set =
        StrCat("{'$set': {'a': ", a, ", 'b': ", Number(), ", 'side': ", side, "}, '$inc': {'n': 1}}");
    const std::string upsert = StrCat("{'q': ", by_id, ", 'u': ", set, ", 'upsert': true}");
    switch (random_.Below(8)) {
      case 0:  // the first match would depend on the indexes
        if (random_.Below(3) == 0)
          return StrCat("{'findAndModify': '@', 'query': ", search, ", 'sort': {'_id': 1}, 'remove': true}");
        return StrCat("{'delete': '@', 'deletes': [{'q': ", by_id, ", 'limit': 1}]}");
      case 1:
        return StrCat("{'update': '@', 'updates': [{'q': ", search, ", 'u': {'$inc': {'b': 1}}, 'multi': true}]}");
      case 2:
        return StrCat("{'findAndModify': '@', 'query': ", search, ", 'sort': {'b': -1, '_id': -1}, 'update': ", set,
                      "}");
      case 3:
        return StrCat("{'update': '@', 'updates': [", upsert, ", {'q': ", by_id, ", 'u': {'$max': {'b': 3}}}]}");
      case 4:
        return StrCat("{'update': '@', 'updates': [{'q': ", by_id,
                      ", 'u': {'$set': {'u': ", 2 * random_.Below(6) + side, "}}}]}");
      default:
        return StrCat("{'update': '@', 'updates': [", upsert, "]}");
    }
  }

  std::string Read() {
    constexpr std::array kSorts = {"{'_id': 1}", "{'_id': -1}", "{'b': 1, '_id': 1}", "{'b': -1, '_id': -1}",
                                   "{'a': 1, '_id': 1}"};
    if (random_.Below(4) == 0) {
      return StrCat("{'aggregate': '@', 'cursor': {}, 'pipeline': [{'$match': ", Filter(),
                    "}, {'$group': {'_id': 1, 'n': {'$sum': 1}}}]}");
    }
    return StrCat("{'find': '@', 'filter': ", Filter(), ", 'sort': ", kSorts[random_.Below(kSorts.size())],
                  ", 'limit': ", Number(), "}");
  }

 private:
  std::string Number() { return StrCat(random_.Below(8)); }
  std::string Filter() {
    switch (random_.Below(6)) {
      case 0:
        return "{}";
      case 1:
        return StrCat("{'a': ", Number(), "}");
      case 2:
        return StrCat("{'a': {'$gt': ", Number(), ", '$lt': ", Number(), "}}");
      case 3:
        return StrCat("{'b': {'$gte': ", Number(), "}}");
      case 4:
        return StrCat("{'_id': {'$in': [", Number(), ", 1", Number(), "]}}");
      default:
        return StrCat("{'_id': ", Number(), "}");
    }
  }

  Random random_;
};

std::string ResultsOf(std::string_view answer) {
  Builder results = Object("failed", FindDirect(answer, "writeErrors").has_value());
  for (const char* path : {"ok", "errmsg", "n", "nModified", "value", "cursor.firstBatch"}) {
    if (const auto value = document::FindField(answer, path)) results.Append(path, *value);
  }
  return Json(results.Finish());
}

TEST_F(DriverTransactionsTest, AnswersLikeAPrivateCopyWhileAnotherClientWrites) {
  Start();
  int commits = 0;
  int duplicates = 0;
  for (uint64_t seed = 1; seed <= 16; ++seed) {
    SCOPED_TRACE(seed);
    RandomCommands random(seed);
    const auto shared = [seed](const std::string& command) {
      return absl::StrReplaceAll(command, {{"@", StrCat("shared", seed)}});
    };
    const auto copy = [seed](const std::string& command) {
      return absl::StrReplaceAll(command, {{"@", StrCat("copy", seed)}});
    };
    const std::string unique =
        "{'createIndexes': '@', 'indexes': [{'key': {'u': 1}, 'name': 'u', 'unique': true, 'sparse': true}";
    Do(copy(unique + "]}"));
    Do(shared(unique + ", {'key': {'a': 1, '_id': 1}, 'name': 'a'}, {'key': {'b': 1, '_id': 1}, 'name': 'b'}]}"));
    for (int i = 0; i < 30; ++i) {
      const std::string command = random.Write(i % 2, /*arrays=*/false);
      ASSERT_EQ(ResultsOf(client_->Call(shared(command))), ResultsOf(client_->Call(copy(command))));
    }
    auto transaction = Begin();
    bool open = true;
    for (int i = 0; open && i < 120; ++i) {
      const std::string command = i % 4 == 0 ? random.Write(0, /*arrays=*/true) : random.Read();
      const std::string answer = transaction.Call(shared(command));
      ASSERT_EQ(ResultsOf(answer), ResultsOf(client_->Call(copy(command)))) << command;
      open = !FindDirect(answer, "writeErrors");
      if (i % 4 == 1) client_->Call(shared(random.Write(1, /*arrays=*/false)));
    }
    ASSERT_EQ(transaction.Commit(), open ? "ok" : kAborted);
    ++(open ? commits : duplicates);
    if (!open) continue;
    const std::string own = "{'find': '@', 'filter': {'side': 0}}";
    ASSERT_EQ(ResultsOf(client_->Call(shared(own))), ResultsOf(client_->Call(copy(own))));
  }
  EXPECT_GT(commits, 1);
  EXPECT_GT(duplicates, 1);
  EXPECT_EQ(cluster_->Terrane({"check"}).exit, 0);
}

}  // namespace
}  // namespace terrane::mongo
