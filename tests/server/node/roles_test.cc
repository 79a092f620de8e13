#include "server/node/roles.h"

#include <gtest/gtest.h>

#include "server/node/address_book.h"

namespace terrane::node {
namespace {

void SetView(v1::GroupView* view, const std::string& shard, uint64_t configuration, bool has_node) {
  view->set_shard(shard);
  view->set_configuration(configuration);
  view->set_has_node(has_node);
  view->clear_members();
  view->add_members()->set_replica_id(1);
}

class RolesTest : public ::testing::Test {
 protected:
  RolesTest() { answer_.mutable_node()->set_number(4); }
  const NodeFile& Follow() { return file_ = FollowGroups(file_, answer_); }

  NodeFile file_{.number = 4, .shard = "s1", .metadata_folder = "metadata", .shard_folder = "s1"};
  v1::NodeHeartbeatResponse answer_;
};

TEST_F(RolesTest, KeepsItsDataUntilALaterChangeHasRemovedIt) {
  const auto lists = [&](uint64_t configuration, bool has_node) {
    SetView(answer_.mutable_metadata(), "", configuration, has_node);
    SetView(answer_.mutable_reported_shard(), "s1", configuration, has_node);
    return Follow().discarded;
  };
  EXPECT_EQ(lists(20, false), "") << "the metadata service may not know a new member yet";
  EXPECT_EQ(lists(30, true), "");
  EXPECT_EQ(lists(25, false), "") << "the service was recovered from an older replica";
  EXPECT_EQ(lists(0, false), "") << "the change is not committed";
  EXPECT_EQ(lists(31, false), "metadata,s1");
  EXPECT_EQ(file_.shard, "");
  EXPECT_EQ(file_.metadata_contacts.size(), 1U);
}

TEST_F(RolesTest, DropsTheMetadataOfAServiceThatWasRebuilt) {
  for (const bool has_node : {true, false}) {
    file_ = {.number = 4, .shard = "s1", .metadata_folder = "metadata", .shard_folder = "s1", .in_metadata_since = 900};
    answer_.set_epoch(1);
    SetView(answer_.mutable_metadata(), "", 0, has_node);
    EXPECT_EQ(Follow().epoch, 0U) << "the members are not committed";
    SetView(answer_.mutable_metadata(), "", 3, has_node);
    EXPECT_EQ(Follow().discarded, has_node ? "" : "metadata");
    EXPECT_EQ(file_.epoch, 1U);
    EXPECT_EQ(file_.in_metadata_since, has_node ? 3U : 0U) << "positions of the old log say nothing about the new one";
    EXPECT_FALSE(file_.IsFounder());
  }
}

TEST_F(RolesTest, GoesFromARemovedShardToAnother) {
  answer_.mutable_reported_shard()->set_shard("s1");
  answer_.mutable_reported_shard()->set_removed(true);
  SetView(answer_.mutable_other_shard(), "../log", 7, true);
  const NodeFile before = file_;
  answer_.mutable_node()->set_stage(v1::NodeRecord::RETIRING);
  EXPECT_TRUE(HaveSameRoles(Follow(), before));
  answer_.mutable_node()->set_stage(v1::NodeRecord::ACTIVE);
  EXPECT_EQ(Follow().discarded, "s1");
  EXPECT_EQ(file_.shard, "../log");
  EXPECT_EQ(file_.shard_folder, "shard");
  EXPECT_TRUE(file_.member) << "it must not add itself";
}

TEST_F(RolesTest, BeginsAShardUnlessAnotherNodeHas) {
  for (const bool has_node : {true, false}) {
    file_ = {.number = 4, .shard = ""};
    answer_.clear_reported_shard();
    answer_.mutable_node()->set_begins_shard("s2");
    EXPECT_TRUE(Follow().begins_shard);
    answer_.mutable_node()->clear_begins_shard();
    SetView(answer_.mutable_reported_shard(), "s2", 1, has_node);
    EXPECT_FALSE(Follow().begins_shard);
    EXPECT_EQ(file_.shard, has_node ? "s2" : "");
  }
}

TEST(AddressBookTest, KeepsTheNewestAddressOfEachMember) {
  const auto member = [](uint64_t replica, const std::string& address, int64_t version) {
    v1::MemberAddress one;
    one.set_replica_id(replica);
    one.set_address(address);
    one.set_version(version);
    return one;
  };
  AddressBook book({member(1, "own:1", 5)});
  const auto addresses = [&] {
    std::string all;
    for (const v1::MemberAddress& one : book.All()) all += one.address() + " ";
    return all;
  };
  book.Merge({member(1, "other:1", 9), member(2, "new:1", 7), member(2, "old:1", 6), member(3, "left:1", 1),
              member(4, "no port", 1)});
  EXPECT_EQ(addresses(), "own:1 new:1 left:1 ");
  book.KeepOnly({member(2, "old:1", 6)});
  EXPECT_EQ(addresses(), "own:1 new:1 ");
}

}  // namespace
}  // namespace terrane::node
