// Clients that misbehave, TLS, and the start and stop of a server.
#include <sys/resource.h>

#include <list>
#include <thread>

#include "gateway_fixture.h"
#include "net/frames/sockets.h"
#include "net/rpc/credentials.h"
#include "support/certificates.h"
#include "support/node_process.h"
#include "support/temp_directory.h"

namespace terrane::mongo {
namespace {

// Sanitizers keep freed memory.
constexpr bool kMeasuresMemory = testing::kSlowness == 1;

TEST_F(GatewayTest, RunsWritesWithoutAnswersOfAClientThatHasGone) {
  Start();
  constexpr uint32_t kMoreToCome = 2;
  std::string messages = OpMsg(CommandSection(Bson("{'wrong': 1}")), kMoreToCome);
  for (int i = 0; i < 50; ++i)
    messages +=
        OpMsg(CommandSection(Bson("{'insert': 'c', 'documents': [{}], 'writeConcern': {'w': 0}}")), kMoreToCome);
  client_->Send(messages);
  EXPECT_EQ(Run("{'count': 'c'}"), "{'n': 50, 'ok': 1.0}");
  WireClient(Address()).Send(messages);
  EXPECT_TRUE(testing::Await([&] { return NumberAt(client_->Call("{'count': 'c'}"), "n") == 100; }));
}

TEST_F(GatewayTest, NeedsLittleMemoryForIdleConnectionsAndHalfMessages) {
  rlimit files{};
  getrlimit(RLIMIT_NOFILE, &files);
  files.rlim_cur = files.rlim_max;
  setrlimit(RLIMIT_NOFILE, &files);
  Start();
  const int64_t before = Status("mem.resident");
  const std::string ping = OpMsg(CommandSection(Bson("{'ping': 1}")));
  std::list<WireClient> clients;
  for (int i = 0; i < 1000; ++i) ASSERT_EQ(clients.emplace_back(Address()).Run("{'ping': 1}"), "{'ok': 1.0}");
  for (int i = 0; i < 100; ++i) clients.emplace_back(Address()).Send(Int32Bytes(48'000'000) + ping.substr(4));
  clients.front().Send(ping.substr(0, 20));
  ASSERT_TRUE(testing::Await([&] { return Status("connections.current") == 1101; }));
  const int64_t grown = Status("mem.resident") - before;
  std::cout << "1,100 connections need " << grown << " MiB\n";
  EXPECT_TRUE(!kMeasuresMemory || grown < 32);
  clients.front().Send(ping.substr(20));
  EXPECT_EQ(Json(clients.front().Receive().value_or("")), "{'ok': 1.0}");
  clients.clear();
  EXPECT_TRUE(testing::Await([&] { return Status("connections.current") == 1; }));
}

TEST_F(GatewayTest, ClosesConnectionsWhenLargeHalfMessagesNeedTooMuchMemory) {
  Start();
  std::string message = OpMsg(CommandSection(Object("ping", std::string(size_t{40} << 20, 'x')).Finish()));
  message.pop_back();
  std::list<WireClient> clients;
  for (int i = 0; i < 16; ++i) clients.emplace_back(Address()).Send(message);
  EXPECT_TRUE(testing::Await([&] { return Status("connections.current") <= 1 + 512 / 40; }));
  clients.front().Send(std::string(1, '\0'));
  EXPECT_EQ(Json(clients.front().Receive().value_or("")), "{'ok': 1.0}");
}

TEST_F(GatewayTest, LimitsTheAnswersThatClientsDoNotRead) {
  Start();
  Fill(150, 100'000);
  const std::string whole = "{'find': 'c', 'limit': 150, 'singleBatch': true}";
  std::list<WireClient> clients;
  while (NumberAt(client_->Call(whole), "code") != 146) {
    ASSERT_LT(clients.size(), 50);
    clients.emplace_back(Address()).Send(OpMsg(CommandSection(Bson(whole))));
  }
  EXPECT_GT(NumberAt(client_->Call("{'find': 'c'}"), "cursor.id"), 0);
  Do(StrCat("{'insert': 'd', 'documents': [{'pad': '", std::string(1'000'000, 'x'), "'}]}"));
  clients.clear();
  EXPECT_TRUE(testing::Await([&] { return NumberAt(client_->Call(whole), "ok") == 1; }));
}

TEST_F(GatewayTest, ClosesTheConnectionOfAnotherProtocol) {
  Start();
  WireClient browser(Address());
  browser.Send("GET / HTTP/1.1\r\nHost: localhost\r\n\r\n");
  EXPECT_EQ(browser.Receive(), std::nullopt);
}

TEST(MongoPortTest, DemandsTheSameCertificatesAsTheOtherPort) {
  const TempDirectory directory("mongo");
  const testing::Certificates ca(directory / "ca");
  const testing::Certificates::Pair pair = ca.Issue("node");
  testing::NodeProcess node(directory / "1", "127.0.0.1:0",
                            {"--mongo-listen=127.0.0.1:0", "--tls-ca", ca.file(), "--tls-certificate", pair.certificate,
                             "--tls-key", pair.key});
  ASSERT_TRUE(node.Start().ok()) << node.Output();
  const std::string address = FirstWordOf(node.directory() / "mongo-endpoint");
  const std::string ping = StrCat("{'ping': '", std::string(100'000, 'x'), "'}");
  EXPECT_EQ(WireClient(address).Run(ping), "{'closed': true}");
  EXPECT_EQ(WireClient(address, rpc::TlsOfClient({.ca = ca.file()})->get()).Run(ping), "{'closed': true}");
  EXPECT_EQ(WireClient(address, rpc::TlsOfClient({pair.certificate, pair.key, ca.file()})->get()).Run(ping),
            "{'ok': 1.0}");
}

TEST(MongoPortTest, StartsWithoutTheUsualPortButNotWithoutAGivenOne) {
  const TempDirectory directory("mongo");
  const absl::StatusOr<frames::OpenPort> taken = frames::Listen("127.0.0.1:27017");  // unless another process has it
  testing::NodeProcess usual(directory / "1", "127.0.0.1:0");
  EXPECT_TRUE(usual.Start().ok());
  EXPECT_TRUE(testing::Await([&] { return usual.Output().find("127.0.0.1:27017 is in use") != std::string::npos; }))
      << usual.Output();
  for (const char* address : {"127.0.0.1:27017", "0.0.0.0:0", "27017"}) {
    testing::NodeProcess given(directory / "2", "127.0.0.1:0", {"--mongo-listen", address});
    EXPECT_THAT(given.Start().ToString(), HasSubstr("error: --mongo-listen"));
  }
  for (const int fd : taken.value_or(frames::OpenPort()).sockets) close(fd);
}

TEST(MongoPortTest, StopsCleanlyWithOpenCursorsAndRunningWrites) {
  const TempDirectory directory("mongo");
  testing::NodeProcess node(directory / "1", "127.0.0.1:0", {"--mongo-listen=127.0.0.1:0"});
  ASSERT_TRUE(node.Start().ok()) << node.Output();
  const auto address = [&] { return FirstWordOf(node.directory() / "mongo-endpoint"); };
  const std::string insert = StrCat("{'insert': 'c', 'documents': [{'pad': '", std::string(100'000, 'x'), "'}]}");
  std::atomic<int> acknowledged{0};
  std::vector<std::jthread> writers(3);
  for (std::jthread& writer : writers) {
    writer = std::jthread([&, client = WireClient(address())]() mutable {
      std::string answer;
      while ((answer = client.Run(insert)) == "{'n': 1, 'ok': 1.0}") {
        ++acknowledged;
        client.Call("{'aggregate': 'c', 'pipeline': [], 'cursor': {'batchSize': 1}}");
      }
      EXPECT_THAT(answer, AnyOf(HasSubstr("'closed'"), HasSubstr("'code': 91,"), HasSubstr("'code': 6,")));
    });
  }
  EXPECT_TRUE(testing::Await([&] { return acknowledged > 50; }));
  EXPECT_TRUE(node.Stop());
  EXPECT_EQ(node.exit_code(), 0) << node.Output();
  node.Kill();
  writers.clear();
  ASSERT_TRUE(node.Start(/*names_address=*/false).ok()) << node.Output();
  EXPECT_GE(NumberAt(WireClient(address()).Call("{'count': 'c'}"), "n"), acknowledged);
}

TEST_F(GatewayTest, LimitsTheSingleDocumentsThatClientsDoNotRead) {
  Start();
  Fill(1, 15'000'000);
  const std::string find = "{'find': 'c', 'filter': {'_id': 0}, 'limit': 1}";
  std::list<WireClient> clients;
  while (NumberAt(client_->Call(find), "code") != 146) {
    ASSERT_LT(clients.size(), 60);
    clients.emplace_back(Address()).Send(OpMsg(CommandSection(Bson(find))));
  }
  clients.clear();
  EXPECT_TRUE(testing::Await([&] { return NumberAt(client_->Call(find), "ok") == 1; }));
}

}  // namespace

}  // namespace terrane::mongo
