// How long a call to the source may last, with a source that answers what the test wants, over gRPC.
#include "migration/transfer/import_source.h"

#include <grpcpp/grpcpp.h>
#include <gtest/gtest.h>

#include <atomic>
#include <memory>
#include <thread>

#include "net/rpc/channel.h"
#include "net/rpc/server.h"
#include "support/await.h"
#include "terrane/v1/shard.stubs.h"

namespace terrane::shard {
namespace {

namespace v1 = terrane::v1;
using std::chrono::milliseconds;

class SlowExport final : public v1::ShardExport::Service {
 public:
  grpc::Status HashRange(grpc::ServerContext* context, const v1::HashRangeRequest*,
                         grpc::ServerWriter<v1::RangeDigest>* writer) override {
    v1::RangeDigest digest;
    digest.set_repeats_position(repeats_position);
    for (int sent = 0; sent < messages; ++sent) {
      if (sent > 0) std::this_thread::sleep_for(between);
      writer->Write(digest);
      digest.clear_repeats_position();
    }
    if (hangs) testing::Await([&] { return context->IsCancelled(); }, std::chrono::seconds(60));
    return grpc::Status::OK;
  }

  int messages = 1;
  milliseconds between{0};
  bool repeats_position = true;
  bool hangs = false;
};

class ImportSourceTest : public ::testing::Test {
 protected:
  ImportSourceTest() {
    auto server = rpc::Server::Start({}, {&export_});
    EXPECT_TRUE(server.ok()) << server.status();
    server_ = *std::move(server);
  }
  ~ImportSourceTest() override { server_->Shutdown(milliseconds(200)); }

  absl::Status Hash(const SourcePatience& patience) {
    return MakeGrpcImportSource(&pool_, {server_->address()}, patience)->HashRange({}, [this](const v1::RangeDigest&) {
      ++received_;
      return absl::OkStatus();
    });
  }

  SlowExport export_;
  rpc::ChannelPool pool_;
  std::unique_ptr<rpc::Server> server_;
  int received_ = 0;
};

TEST_F(ImportSourceTest, ACallLastsAsLongAsMessagesArrive) {
  export_.messages = 10;
  export_.between = milliseconds(100);
  const absl::Status status = Hash({.first = std::chrono::seconds(10), .next = milliseconds(700)});
  EXPECT_TRUE(status.ok()) << status;
  EXPECT_EQ(received_, 10);
}

TEST_F(ImportSourceTest, EndsACallWhenTheSourceFallsSilent) {
  export_.hangs = true;
  const absl::Status status = Hash({.first = std::chrono::seconds(50), .next = milliseconds(50)});
  EXPECT_TRUE(absl::IsUnavailable(status)) << status;
  EXPECT_EQ(status.message(), "the source has sent nothing for 50 ms");
  EXPECT_EQ(received_, 1);
}

// It sends nothing while it hashes a long sub-range.
TEST_F(ImportSourceTest, ASourceOfAnOlderVersionMayBeSilentForLonger) {
  export_.messages = 3;
  export_.between = milliseconds(100);
  export_.repeats_position = false;
  const absl::Status status = Hash({.first = std::chrono::seconds(10), .next = milliseconds(5)});
  EXPECT_TRUE(status.ok()) << status;
  EXPECT_EQ(received_, 3);
}

}  // namespace
}  // namespace terrane::shard
