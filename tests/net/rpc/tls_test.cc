// Certificates, and what is said of connections that do not come about.
#include <gmock/gmock.h>
#include <grpcpp/grpcpp.h>
#include <gtest/gtest.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <thread>

#include "common/base/status.h"
#include "common/runtime/process.h"
#include "net/rpc/channel.h"
#include "net/rpc/diagnosis.h"
#include "net/rpc/server.h"
#include "net/rpc/status.h"
#include "support/certificates.h"
#include "support/fault_proxy.h"
#include "support/temp_directory.h"
#include "terrane/v1/metadata.stubs.h"

namespace terrane::rpc {
namespace {

using namespace std::chrono_literals;
using terrane::testing::Certificates;
using terrane::testing::FaultProxy;
using ::testing::HasSubstr;

class NoRoutes : public v1::Metadata::Service {
 public:
  grpc::Status GetRoutes(grpc::ServerContext*, const v1::GetRoutesRequest*, v1::WatchEvent*) override {
    return grpc::Status::OK;
  }
};

class TlsTest : public ::testing::Test {
 protected:
  TlsFiles With(const Certificates::Pair& pair) const { return {pair.certificate, pair.key, ca_.file()}; }
  std::unique_ptr<Server> StartServer(const TlsFiles& tls) {
    auto server = Server::Start({.tls = tls}, {&routes_});
    EXPECT_TRUE(server.ok()) << server.status();
    return *std::move(server);
  }
  static absl::Status Ask(const std::string& endpoint, const TlsFiles& tls) {
    grpc::ClientContext context;
    context.set_deadline(std::chrono::system_clock::now() + 10s);
    v1::WatchEvent response;
    return FromGrpc(v1::Metadata::NewStub(MakeChannel(endpoint, {.tls = tls}))
                        ->GetRoutes(&context, v1::GetRoutesRequest(), &response));
  }
  // Says what is wrong, and gRPC finds something wrong, too.
  static void ExpectHopeless(const std::string& endpoint, const TlsFiles& tls, const std::string& why) {
    const absl::Status found = Diagnose(endpoint, tls, 10s);
    EXPECT_EQ(found.code(), absl::StatusCode::kFailedPrecondition) << found;
    EXPECT_THAT(std::string(MessageOf(found)), HasSubstr(why));
    EXPECT_FALSE(Ask(endpoint, tls).ok()) << why;
  }

  NoRoutes routes_;
  const TempDirectory directory_{"tls"};
  const Certificates ca_{directory_ / "ca"};
  const Certificates other_ca_{directory_ / "other"};
  const Certificates::Pair server_pair_ = ca_.Issue("server");
  const Certificates::Pair client_pair_ = ca_.Issue("client");
};

TEST_F(TlsTest, RequiresClientCertificatesUnlessConfiguredOtherwise) {
  const TlsFiles nothing = {.ca = ca_.file()};
  const TlsFiles good = With(client_pair_);
  const Certificates::Pair other = other_ca_.Issue("client");
  const TlsFiles bad = With(other);
  TlsFiles tls = With(server_pair_);
  {
    const auto server = StartServer(tls);
    EXPECT_TRUE(Ask(server->address(), good).ok());
    EXPECT_TRUE(Diagnose(server->address(), good, 10s).ok());
    ExpectHopeless(server->address(), nothing, "it requires a client certificate");
    ExpectHopeless(server->address(), bad, "it does not accept the certificate " + other.certificate);
  }
  tls.clients = ClientCertificates::kOptional;
  {
    const auto server = StartServer(tls);
    EXPECT_TRUE(Ask(server->address(), good).ok());
    EXPECT_TRUE(Ask(server->address(), nothing).ok());
    EXPECT_TRUE(Diagnose(server->address(), nothing, 10s).ok());
    ExpectHopeless(server->address(), bad, "it does not accept the certificate " + other.certificate);
  }
  tls.clients = ClientCertificates::kIgnored;
  const auto server = StartServer(tls);
  EXPECT_TRUE(Ask(server->address(), nothing).ok());
  EXPECT_TRUE(Ask(server->address(), bad).ok());
}

TEST_F(TlsTest, ReportsTlsOnOneSideOnly) {
  const auto with = StartServer(With(server_pair_));
  ExpectHopeless(with->address(), {}, "it uses TLS, but this process does not");
  const auto without = StartServer({});
  ExpectHopeless(without->address(), With(client_pair_), "it does not use TLS");
  EXPECT_TRUE(Diagnose(without->address(), {}, 10s).ok());
}

TEST_F(TlsTest, ReportsWhatIsWrongWithAServersCertificate) {
  const auto elsewhere = StartServer(With(ca_.Issue("elsewhere", {.names = "DNS:db1.example,IP:10.0.0.1"})));
  ExpectHopeless(elsewhere->address(), With(client_pair_),
                 "its certificate is for db1.example, 10.0.0.1, not for 127.0.0.1");
  const auto server = StartServer(With(server_pair_));
  ExpectHopeless(server->address(), {.ca = other_ca_.file()},
                 "its certificate is not signed by the CA of " + other_ca_.file());

  // One of ours would not start with it.
  const Certificates::Pair old = ca_.Issue("old", {.until = -60s});
  grpc::SslServerCredentialsOptions options;
  options.pem_key_cert_pairs.push_back({ReadWholeFile(old.key).value(), ReadWholeFile(old.certificate).value()});
  int port = 0;
  grpc::ServerBuilder builder;
  builder.AddListeningPort("127.0.0.1:0", grpc::SslServerCredentials(options), &port);
  builder.RegisterService(&routes_);
  const auto expired = builder.BuildAndStart();
  ExpectHopeless("127.0.0.1:" + std::to_string(port), {.ca = ca_.file()}, "its certificate expired on ");
}

TEST_F(TlsTest, ConnectsToAFarMachineWithTls) {
  const auto server = StartServer(With(server_pair_));
  const auto proxy = FaultProxy::Start().value();
  const FaultProxy::LinkId link = proxy->AddLink(server->address()).value();
  proxy->SetFaults(link, {.there = {.delay = 200ms}, .back = {.delay = 200ms}});
  const absl::Status status = Ask(proxy->Endpoint(link), With(client_pair_));
  EXPECT_TRUE(status.ok()) << status;
}

TEST_F(TlsTest, ChecksFilesBeforeUsingThem) {
  const auto refused = [](const TlsFiles& files) {
    const absl::Status status = ReadTls(files).status();
    EXPECT_EQ(status.code(), absl::StatusCode::kInvalidArgument);
    return std::string(MessageOf(status));
  };
  const std::string missing = (directory_ / "missing.pem").native();
  const std::string text = (directory_ / "text.pem").native();
  ASSERT_TRUE(WriteFileAtomically(text, "no certificate\n").ok());
  const auto& [certificate, key] = client_pair_;
  EXPECT_TRUE(ReadTls(With(client_pair_)).ok());
  EXPECT_THAT(refused({.ca = missing}), HasSubstr(missing + ": No such file"));
  EXPECT_THAT(refused({certificate, missing, ""}), HasSubstr("cannot read the key " + missing));
  EXPECT_THAT(refused({.ca = text}), HasSubstr(text + " contains no certificate"));
  EXPECT_THAT(refused({text, key, ""}), HasSubstr(text + " contains no certificate"));
  EXPECT_THAT(refused({certificate, text, ""}), HasSubstr(text + " contains no private key"));
  EXPECT_THAT(refused({certificate, "", ca_.file()}), HasSubstr("the key of " + certificate + " is missing"));
  EXPECT_THAT(refused({certificate, server_pair_.key, ""}),
              HasSubstr("does not belong to the certificate " + certificate));
  const Certificates::Pair old = ca_.Issue("old", {.until = -60s});
  EXPECT_THAT(refused(With(old)), HasSubstr("the certificate " + old.certificate + " expired on "));
  const Certificates::Pair future = ca_.Issue("future", {.from = 3600s});
  EXPECT_THAT(refused(With(future)), HasSubstr("the certificate " + future.certificate + " is not valid before "));
}

// Accepts one connection after the other, and answers the first bytes with `answer`.
class OtherServer {
 public:
  explicit OtherServer(std::string answer) : answer_(std::move(answer)), listener_(socket(AF_INET, SOCK_STREAM, 0)) {
    sockaddr_in address = {};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    socklen_t size = sizeof address;
    EXPECT_EQ(bind(listener_, reinterpret_cast<sockaddr*>(&address), size), 0);
    EXPECT_EQ(listen(listener_, 5), 0);
    EXPECT_EQ(getsockname(listener_, reinterpret_cast<sockaddr*>(&address), &size), 0);
    port_ = ntohs(address.sin_port);
    thread_ = std::thread([this] {
      for (int connection = accept(listener_, nullptr, nullptr); connection >= 0;
           connection = accept(listener_, nullptr, nullptr)) {
        char bytes[1024];
        if (recv(connection, bytes, sizeof bytes, 0) > 0)
          send(connection, answer_.data(), answer_.size(), MSG_NOSIGNAL);
        close(connection);
      }
    });
  }
  ~OtherServer() {
    shutdown(listener_, SHUT_RDWR);
    thread_.join();
    close(listener_);
  }
  std::string endpoint() const { return "127.0.0.1:" + std::to_string(port_); }

 private:
  const std::string answer_;
  const int listener_;
  int port_ = 0;
  std::thread thread_;
};

TEST(DiagnosisTest, ReportsWhetherWaitingCanHelp) {
  const auto find = [](const std::string& endpoint) { return Diagnose(endpoint, {}, 200ms); };
  const absl::Status refused = find("127.0.0.1:1");
  EXPECT_EQ(refused.code(), absl::StatusCode::kUnavailable);
  EXPECT_THAT(std::string(MessageOf(refused)), HasSubstr("connection refused"));
  const absl::Status unknown = find(std::string(64, 'a') + ".example:1");  // too long a name to be looked up anywhere
  EXPECT_EQ(unknown.code(), absl::StatusCode::kFailedPrecondition) << unknown;
  EXPECT_THAT(std::string(MessageOf(unknown)), HasSubstr(".example does not resolve"));
  const absl::Status web = find(OtherServer("HTTP/1.1 400 Bad Request\r\n\r\n").endpoint());
  EXPECT_EQ(web.code(), absl::StatusCode::kFailedPrecondition) << web;
  EXPECT_THAT(std::string(MessageOf(web)), HasSubstr("it is a web server"));
  const absl::Status silent = find(OtherServer("").endpoint());
  EXPECT_EQ(silent.code(), absl::StatusCode::kUnavailable) << silent;
  EXPECT_THAT(std::string(MessageOf(silent)), HasSubstr("silent"));
}

}  // namespace
}  // namespace terrane::rpc
