#include "metadata/old_disk.h"

#include <gtest/gtest.h>

#include "server_fixture.h"
#include "support/await.h"
#include "terrane/v1/backup.stubs.h"

namespace terrane::metadata {
namespace {

TEST(OldDiskTest, AnIdThatWasNeverIssuedProvesThatTheStateIsOld) {
  v1::MetadataState proto;
  proto.set_next_copy_id(10);
  proto.set_next_migration_id(5);
  proto.set_dead_below(3);
  const auto state = State::FromProto(proto);
  ASSERT_TRUE(state.ok()) << state.status();

  v1::DescribeResponse report;
  v1::OwnershipState* owned = report.mutable_ownership();
  owned->set_dead_below(3);
  owned->add_dead()->set_migration_id(4);
  v1::OwnedChunk* chunk = owned->add_chunks();
  chunk->set_copy_id(9);
  chunk->mutable_move()->set_migration_id(4);
  EXPECT_EQ(ProofOfNewerState(*state, report), "");

  v1::DescribeResponse newer = report;
  newer.mutable_ownership()->mutable_chunks(0)->set_copy_id(10);
  EXPECT_NE(ProofOfNewerState(*state, newer), "");
  newer = report;
  newer.mutable_ownership()->mutable_chunks(0)->mutable_move()->set_migration_id(5);
  EXPECT_EQ(ProofOfNewerState(*state, newer), "it has taken part in move 5");
  newer = report;
  newer.mutable_ownership()->mutable_dead(0)->set_migration_id(7);
  EXPECT_EQ(ProofOfNewerState(*state, newer), "it has taken part in move 7");
  newer = report;
  newer.mutable_ownership()->set_dead_below(4);
  EXPECT_EQ(ProofOfNewerState(*state, newer), "it knows that move 3 has ended");
}

TEST_F(ServerTest, GivesNoCatalogBeforeItHasAskedEachShardAboutItsDisk) {
  Register("s1", s1_.address());
  Register("s2", s2_.address());
  server_.reset();
  // The node asks s2 only after it has waited for s1 in vain.
  s1_.Hold("Describe");
  const int asked_before = s2_.described();
  Start();
  const auto backups = v1::Backups::NewStub(channel_);
  grpc::Status status;
  // The node needs a moment to become the leader.
  testing::Await([&] {
    grpc::ClientContext context;
    v1::Catalog catalog;
    status = backups->GetCatalog(&context, v1::GetCatalogRequest(), &catalog);
    return status.error_message().find("not the leader") == std::string::npos;
  });
  EXPECT_TRUE(status.ok()) << status.error_message();
  EXPECT_GT(s2_.described(), asked_before);
  s1_.Release();
}

}  // namespace
}  // namespace terrane::metadata
