// Writes of the CLI whose outcome is unknown, against a proxy that takes them and says that it could not tell.
#include <gmock/gmock.h>
#include <grpcpp/grpcpp.h>
#include <gtest/gtest.h>

#include <set>
#include <sstream>
#include <utility>

#include "common/base/mutex.h"
#include "common/base/status.h"
#include "net/rpc/server.h"
#include "net/rpc/status.h"
#include "terrane/v1/documents.stubs.h"
#include "tools/cli.h"

namespace terrane::tools {
namespace {

using testing::ContainsRegex;
using testing::HasSubstr;
using testing::Not;

class FakeDocuments final : public v1::Documents::Service {
 public:
  grpc::Status Insert(grpc::ServerContext*, const v1::InsertRequest* request, v1::InsertResponse* response) override {
    response->set_inserted(1);
    return Note(request->retry());
  }
  grpc::Status Update(grpc::ServerContext*, const v1::UpdateRequest* request, v1::UpdateResponse*) override {
    return Note(request->retry());
  }
  grpc::Status Replace(grpc::ServerContext*, const v1::ReplaceRequest* request, v1::UpdateResponse*) override {
    return Note(request->retry());
  }
  grpc::Status Delete(grpc::ServerContext*, const v1::DeleteRequest* request, v1::DeleteResponse*) override {
    return Note(request->retry());
  }

  // Two documents a step, four in all.
  grpc::Status DeleteMany(grpc::ServerContext*, const v1::DeleteManyRequest* request,
                          v1::DeleteManyResponse* response) override {
    const bool resumed = !request->resume_token().empty();
    response->set_deleted(resumed ? 4 : 2);
    if (!resumed) response->set_resume_token("half");
    return resumed ? Note(request->retry()) : grpc::Status::OK;
  }

  // Not for the first step of DeleteMany.
  void AnswerWith(absl::Status answer) {
    const MutexLock lock(mutex_);
    answer_ = std::move(answer);
  }
  // The RetryIds that were sent since the last call.
  std::set<std::string> TakeStatements() {
    const MutexLock lock(mutex_);
    return std::exchange(statements_, {});
  }

 private:
  grpc::Status Note(const v1::RetryId& retry) {
    MutexLock lock(mutex_);
    statements_.insert(retry.SerializeAsString());
    return rpc::ToGrpc(answer_);
  }

  Mutex mutex_;
  absl::Status answer_ ABSL_GUARDED_BY(mutex_);
  std::set<std::string> statements_ ABSL_GUARDED_BY(mutex_);
};

struct WriteResult {
  int exit = 0;
  std::string out, err;
};

class CliWriteTest : public testing::Test {
 protected:
  WriteResult Terrane(std::vector<std::string> words) {
    words.insert(words.begin(), "terrane");
    words.insert(words.end(), {"--proxy", server_->address(), "--deadline", "100ms"});
    std::vector<const char*> argv;
    argv.reserve(words.size());
    for (const std::string& word : words) argv.push_back(word.c_str());
    std::ostringstream out, err;
    const int exit = RunCli(static_cast<int>(argv.size()), argv.data(), out, err);
    return {exit, out.str(), err.str()};
  }

  FakeDocuments documents_;
  std::unique_ptr<rpc::Server> server_ = *rpc::Server::Start({}, {&documents_});
};

TEST_F(CliWriteTest, PrintsHowToRepeatAWriteWithUnknownOutcome) {
  for (const std::vector<std::string>& write :
       std::vector<std::vector<std::string>>{{"insert", "c.c", "{\"_id\": 1}"},
                                             {"update", "c.c", "{\"_id\": 1}", "{\"$inc\": {\"n\": 1}}"},
                                             {"replace", "c.c", "{\"_id\": 1}", "{\"n\": 1}"},
                                             {"delete", "c.c", "{\"_id\": 1}"}}) {
    documents_.AnswerWith(Unavailable("shard s1 has no leader"));
    const WriteResult unknown = Terrane(write);
    EXPECT_EQ(unknown.exit, 1);
    EXPECT_THAT(unknown.err,
                ContainsRegex("^error: shard s1 has no leader.*\nIt may have happened. To repeat it safely "
                              "within 20 minutes:\n  terrane " +
                              write[0] + " c.c .*--proxy .* --retry-id [-0-9a-f]+\n$"));
    // The words of the printed command.
    std::vector<std::string> again = write;
    again.insert(again.end(), {"--retry-id", unknown.err.substr(unknown.err.size() - 37, 36)});
    documents_.AnswerWith(absl::OkStatus());
    const WriteResult repeated = Terrane(again);
    EXPECT_EQ(repeated.exit, 0) << repeated.err;
    EXPECT_EQ(documents_.TakeStatements().size(), 1u) << write[0] << " was sent as another statement";
  }
}

TEST_F(CliWriteTest, ReportsUnknownOutcomesInJson) {
  documents_.AnswerWith(Unavailable("shard s1 has no leader"));
  const WriteResult unknown = Terrane({"delete", "c.c", "{}", "--json"});
  EXPECT_EQ(unknown.exit, 1);
  EXPECT_THAT(unknown.err,
              ContainsRegex("^\\{\"error\": \"shard s1 .*\", \"code\": \"UNAVAILABLE\", \"may_have_happened\": "
                            "true, \"repeat\": \"terrane delete c.c .*\"\\}\n$"));
}

TEST_F(CliWriteTest, PrintsProgressAndResumeCommandWhenADeleteEndsEarly) {
  documents_.AnswerWith(FailedPrecondition("no"));
  const WriteResult refused = Terrane({"delete", "c.c", "{}", "--multi"});
  EXPECT_EQ(refused.exit, 1);
  EXPECT_THAT(refused.err, ContainsRegex("^error: no\n2 documents were deleted. To do the rest, within 20 minutes:\n"
                                         "  terrane delete c.c '\\{\\}' --multi .*--resume aGFsZg\nLater, "));
  documents_.AnswerWith(Unavailable("shard s1 has no leader"));
  const WriteResult lost = Terrane({"delete", "c.c", "{}", "--multi", "--json"});
  EXPECT_THAT(lost.err, HasSubstr("\"deleted\": 2, \"may_have_happened\": true, \"repeat\": \"terrane delete"));
  documents_.AnswerWith(absl::OkStatus());
  const WriteResult resumed = Terrane({"delete", "c.c", "{}", "--multi", "--resume", "aGFsZg"});
  EXPECT_EQ(resumed.exit, 0) << resumed.err;
  EXPECT_EQ(resumed.out, "deleted 4 documents\n");
}

TEST_F(CliWriteTest, DoesNotOfferToRepeatARefusedWrite) {
  documents_.AnswerWith(FailedPrecondition("no"));
  const WriteResult refused = Terrane({"delete", "c.c", "{}"});
  EXPECT_EQ(refused.err, "error: no\n");
  server_->Shutdown(std::chrono::milliseconds(0));
  EXPECT_THAT(Terrane({"delete", "c.c", "{}"}).err, Not(HasSubstr("may have happened")));
}

}  // namespace
}  // namespace terrane::tools
