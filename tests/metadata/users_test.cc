#include <gtest/gtest.h>

#include "cluster/access/roles.h"
#include "metadata/state/command_level.h"
#include "state_fixture.h"

namespace terrane::metadata {
namespace {

class UsersTest : public StateFixture {
 protected:
  static v1::MetadataCommand NewUser(const std::string& name, std::string_view role) {
    v1::MetadataCommand command;
    command.mutable_create_user()->mutable_user()->set_name(name);
    *command.mutable_create_user()->mutable_user()->add_roles() = access::ParseRole(role).value();
    return command;
  }
  static v1::MetadataCommand Exchange(const std::string& name, std::string_view revoked, std::string_view granted) {
    v1::MetadataCommand command;
    command.mutable_update_user()->set_name(name);
    *command.mutable_update_user()->add_revoke() = access::ParseRole(revoked).value();
    *command.mutable_update_user()->add_grant() = access::ParseRole(granted).value();
    return command;
  }
  static v1::MetadataCommand Removal(const std::string& name) {
    v1::MetadataCommand command;
    command.mutable_drop_user()->set_name(name);
    return command;
  }
};

TEST_F(UsersTest, AlwaysKeepsAnAdministratorOfTheCluster) {
  using Code = absl::StatusCode;
  EXPECT_EQ(this->Code(NewUser("ann", "admin:shop")), Code::kFailedPrecondition);
  EXPECT_EQ(this->Code(NewUser("root", "admin")), Code::kOk);
  EXPECT_EQ(this->Code(NewUser("root", "admin")), Code::kAlreadyExists);
  EXPECT_EQ(this->Code(NewUser("ann", "admin:shop")), Code::kOk);
  EXPECT_EQ(this->Code(Removal("root")), Code::kFailedPrecondition);
  EXPECT_EQ(this->Code(Exchange("root", "admin", "read")), Code::kFailedPrecondition);
  EXPECT_EQ(this->Code(Exchange("ann", "read:shop", "admin")), Code::kFailedPrecondition) << "ann lacks that role";
  EXPECT_EQ(this->Code(Exchange("ann", "admin:shop", "admin")), Code::kOk);
  EXPECT_EQ(this->Code(Removal("root")), Code::kOk);
  EXPECT_EQ(this->Code(Removal("root")), Code::kNotFound);
  EXPECT_EQ(access::RolesText(state_.users().at("ann").roles()), "admin");
}

TEST_F(UsersTest, TellsProxiesAndSurvivesASnapshot) {
  Do(NewUser("root", "admin"));
  const Applied applied = Do(NewUser("ann", "read"));
  EXPECT_TRUE(applied.HasRoutes());
  EXPECT_EQ(applied.delta.users().users_size(), 2);
  EXPECT_EQ(State::FromProto(state_.ToProto()).value().Routes().users().users_size(), 2);
  EXPECT_EQ(LevelOf(Removal("ann")), kUsersLevel);
}

}  // namespace
}  // namespace terrane::metadata
