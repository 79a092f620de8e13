#include "server/node/node_file.h"

#include <gtest/gtest.h>

#include <fstream>

#include "support/temp_directory.h"

namespace terrane::node {
namespace {

TEST(NodeFileTest, IsReadAsItWasWritten) {
  const TempDirectory directory("node-file");
  EXPECT_TRUE(absl::IsNotFound(NodeFile::Load(directory.path()).status()));
  const NodeFile written{.cluster = "c1",
                         .number = 4,
                         .address = "db4:7420",
                         .listen = "0.0.0.0:7420",
                         .shard = "s2",
                         .metadata_folder = "metadata",
                         .shard_folder = "s2",
                         .member = false,
                         .metadata_members = {{ReplicaId(1), "db1:7420"}, {ReplicaId(2), "[::1]:7420"}},
                         .shard_members = {},
                         .discarded = "s2",
                         .replaces = 3};
  ASSERT_TRUE(written.Save(directory.path()).ok());
  const auto read = NodeFile::Load(directory.path());
  ASSERT_TRUE(read.ok()) << read.status();
  EXPECT_EQ(read->cluster, "c1");
  EXPECT_EQ(read->number, 4u);
  EXPECT_EQ(read->address, "db4:7420");
  EXPECT_EQ(read->listen, "0.0.0.0:7420");
  EXPECT_EQ(read->metadata_folder, "metadata");
  ASSERT_EQ(read->metadata_members.size(), 2u);
  EXPECT_EQ(read->metadata_members[1].address, "[::1]:7420");
  EXPECT_TRUE(read->shard_members.empty());
  EXPECT_EQ(read->discarded, "s2");
  EXPECT_EQ(read->replaces, 3u);
}

TEST(NodeFileTest, OnlyASpareNeedsTheSecondFormat) {
  const TempDirectory directory("node-file");
  NodeFile file{.cluster = "c1", .shard_folder = "s1", .registered = true, .in_metadata_since = 7, .in_shard_since = 9};
  file.SetAddress("db1:7420");
  EXPECT_TRUE(file.ToText().starts_with("format=1\n"));
  const int64_t version = file.address_version;
  file.SetAddress("db1:7420");
  EXPECT_EQ(file.address_version, version);
  file.SetAddress("db2:7420");
  EXPECT_GT(file.address_version, version);
  file.shard = file.shard_folder = "";
  EXPECT_TRUE(file.ToText().starts_with("format=2\n"));
  ASSERT_TRUE(file.Save(directory.path()).ok());
  EXPECT_EQ(NodeFile::Load(directory.path()).value().ToText(), file.ToText());
}

TEST(NodeFileTest, RefusesWhatItCannotRead) {
  const TempDirectory directory("node-file");
  std::ofstream(directory / "node") << "format=9\n";
  EXPECT_TRUE(absl::IsFailedPrecondition(NodeFile::Load(directory.path()).status()));
  std::ofstream(directory / "node") << "format=1\ncluster=c1\n";
  EXPECT_TRUE(absl::IsDataLoss(NodeFile::Load(directory.path()).status()));
}

}  // namespace
}  // namespace terrane::node
