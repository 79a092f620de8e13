#include <grpcpp/grpcpp.h>

#include "child.h"
#include "common/base/status.h"
#include "echo.grpc.pb.h"
#include "echo.h"
#include "net/rpc/channel.h"
#include "net/rpc/status.h"

namespace terrane::bench {
namespace {

class Processes : public EchoPair {
 public:
  Processes(std::unique_ptr<Child> back, std::unique_ptr<Child> front)
      : back_(std::move(back)), front_(std::move(front)) {}
  const std::string& endpoint() const override { return front_->line(); }

 private:
  std::unique_ptr<Child> back_;  // ends after the front
  std::unique_ptr<Child> front_;
};

class StubClient : public EchoClient {
 public:
  explicit StubClient(const std::string& endpoint)
      : stub_(Echo::NewStub(rpc::MakeChannel(endpoint, {.own_connection = true}))) {}
  absl::Status Call(const std::string& payload, bool sync) override {
    EchoRequest request;
    request.set_payload(payload);
    request.set_sync(sync);
    EchoResponse response;
    grpc::ClientContext context;
    return rpc::FromGrpc(stub_->Call(&context, request, &response));
  }

 private:
  std::unique_ptr<Echo::Stub> stub_;
};

}  // namespace

absl::StatusOr<std::unique_ptr<EchoPair>> EchoPair::Start(const std::string& directory,
                                                          std::chrono::milliseconds sync_delay) {
  TERRANE_ASSIGN_OR_RETURN(auto back,
                           Child::Start({"echo-back", directory + "/echo.data", StrCat(sync_delay.count())}));
  TERRANE_ASSIGN_OR_RETURN(auto front, Child::Start({"echo-front", back->line()}));
  return std::make_unique<Processes>(std::move(back), std::move(front));
}

std::unique_ptr<EchoClient> EchoClient::Connect(const std::string& endpoint) {
  return std::make_unique<StubClient>(endpoint);
}

}  // namespace terrane::bench
