// A cluster whose processes have certificates of a private CA, and its clients.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <stdlib.h>

#include "real_cluster/detached_cluster.h"
#include "support/certificates.h"
#include "support/temp_directory.h"

namespace terrane::testing {
namespace {

using ::testing::HasSubstr;

class TlsCluster : public DetachedCluster {
 protected:
  // Options of the CLI.
  static std::string Options(const Certificates::Pair& pair) {
    return " --tls-certificate " + pair.certificate + " --tls-key " + pair.key;
  }
  std::string Ca() const { return " --tls-ca " + ca_.file(); }
  std::string Proxy() const { return local_cluster::LocalCluster::Open(directory_).value()->ProxyEndpoints().front(); }

  const TempDirectory files_{"tls"};
  const Certificates ca_{files_ / "ca"};
  const Certificates::Pair server_ = ca_.Issue("server");
  const Certificates::Pair client_ = ca_.Issue("client", {.names = "DNS:client"});
};

TEST_F(TlsCluster, ServesTheCliTheClientLibraryAndPython) {
  CliResult result = Terrane("cluster start --shards 1" + Options(server_) + Ca());
  ASSERT_EQ(result.exit, 0) << result.err;
  // The directory knows the certificates.
  result = Terrane("collection create shop.orders");
  ASSERT_EQ(result.exit, 0) << result.err;
  EXPECT_EQ(Terrane("insert shop.orders '[{\"_id\": 1}, {\"_id\": 2}]'").out, "inserted 2 documents\n");

  const std::string proxy = Proxy();
  const std::string count = "count shop.orders --deadline 1m --proxy " + proxy;
  EXPECT_EQ(Terrane(count + Options(client_) + Ca()).out, "2\n");
  const std::string environment = "TERRANE_TLS_CERTIFICATE=" + client_.certificate + " TERRANE_TLS_KEY=" + client_.key +
                                  " TERRANE_TLS_CA=" + ca_.file();
  EXPECT_EQ(Terrane(count, environment).out, "2\n");
  EXPECT_THAT(Terrane(count + Ca()).err,
              HasSubstr("it requires a client certificate (settings tls-certificate, tls-key)"));
  EXPECT_THAT(Terrane(count).err, HasSubstr("it uses TLS, but this process does not"));

  const auto client = client::Client::Connect({.proxies = {proxy},
                                               .deadline = std::chrono::seconds(30),
                                               .tls_ca_file = ca_.file(),
                                               .tls_certificate_file = client_.certificate,
                                               .tls_key_file = client_.key});
  ASSERT_TRUE(client.ok()) << client.status();
  const absl::StatusOr<int64_t> counted = (*client)->Count("shop.orders");
  ASSERT_TRUE(counted.ok()) << counted.status();
  EXPECT_EQ(*counted, 2);

  const std::string python =
      "/usr/bin/python3 " TERRANE_SOURCE_DIR "/tests/real_cluster/tls_client.py " TERRANE_SOURCE_DIR "/proto " +
      (files_ / "stubs").native() + " " + proxy + " " + ca_.file() + " " + client_.certificate + " " + client_.key;
  EXPECT_EQ(system(python.c_str()), 0);
}

TEST_F(TlsCluster, AcceptsClientsWithoutCertificatesIfConfigured) {
  local_cluster::LocalClusterOptions options;
  options.directory = directory_;
  options.programs = std::filesystem::path(TERRANE_BINARY_DIR) / "bin";
  options.shards = 1;
  options.tls = {server_.certificate, server_.key, ca_.file()};
  options.flags[local_cluster::Role::kProxy] = {"--tls-auth-clients=optional"};
  const auto cluster = local_cluster::LocalCluster::Start(options);
  ASSERT_TRUE(cluster.ok()) << cluster.status();
  const CliResult result = Terrane("status --proxy " + Proxy() + Ca());
  EXPECT_EQ(result.exit, 0) << result.err;
}

TEST_F(TlsCluster, NamesWrongFilesBeforeStartingProcesses) {
  EXPECT_THAT(Terrane("cluster start" + Options(client_) + Ca()).err,
              HasSubstr("the certificate " + client_.certificate + " is not for 127.0.0.1"));
  EXPECT_THAT(Terrane("cluster start" + Ca()).err, HasSubstr("needs --tls-certificate, --tls-key and --tls-ca"));
  EXPECT_THAT(Terrane("cluster start" + Options({server_.certificate, client_.key}) + Ca()).err,
              HasSubstr("the key " + client_.key + " does not belong to the certificate " + server_.certificate));
  EXPECT_TRUE(std::filesystem::is_empty(directory_));
  // What is set for another cluster.
  const CliResult plain = Terrane("cluster start --shards 1", "TERRANE_TLS_CA=" + ca_.file());
  EXPECT_EQ(plain.exit, 0) << plain.err;
}

}  // namespace
}  // namespace terrane::testing
