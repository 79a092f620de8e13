// A real cluster whose proxies serve drivers.
#pragma once

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <fstream>

#include "proxy/mongo/bson.h"
#include "support/await.h"
#include "support/mini_cluster.h"
#include "wire_client.h"

namespace terrane::mongo {

using ::testing::HasSubstr;

inline std::string FirstWordOf(const std::filesystem::path& file) {
  std::string word;
  std::ifstream(file) >> word;
  return word;
}

// The whole number at a path; -1: there is none.
inline int64_t NumberAt(std::string_view bson, std::string_view path) {
  return document::FindField(bson, path).value_or(ValueView()).ToInt64().value_or(-1);
}

class GatewayTest : public ::testing::Test {
 protected:
  void Start(testing::MiniClusterOptions options = {.shards = 1}) {
    options.flags[local_cluster::Role::kProxy].emplace_back("--mongo-listen=127.0.0.1:0");
    auto cluster = testing::MiniCluster::Start(std::move(options));
    ASSERT_TRUE(cluster.ok()) << cluster.status();
    cluster_ = *std::move(cluster);
    client_.emplace(Address());
  }
  std::string Address(std::string_view proxy = "p1") const {
    return FirstWordOf(cluster_->directory() / proxy / "mongo-endpoint");
  }

  std::string Run(std::string_view command) { return client_->Run(command); }
  void Do(std::string_view command) {
    const std::string answer = client_->Call(command);
    EXPECT_TRUE(NumberAt(answer, "ok") == 1 && !FindDirect(answer, "writeErrors")) << command << "\n" << Json(answer);
  }
  int64_t Status(std::string_view path) { return NumberAt(client_->Call("{'serverStatus': 1}"), path); }
  // Inserts {_id: i, n: -i, pad} into t.c for each i from 0.
  void Fill(int count, size_t pad = 0) {
    std::string documents;
    for (int i = 0; i < count; ++i)
      documents += Object("_id", i).Append("n", -i).Append("pad", std::string(pad, 'x')).Finish();
    client_->Send(
        OpMsg(CommandSection(Bson("{'insert': 'c', 'ordered': false}")) + SequenceSection("documents", documents)));
    EXPECT_EQ(NumberAt(client_->Receive().value_or(""), "n"), count);
  }

  std::unique_ptr<testing::MiniCluster> cluster_;
  std::optional<WireClient> client_;
};

}  // namespace terrane::mongo
