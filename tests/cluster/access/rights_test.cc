#include "cluster/access/rights.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "common/base/status.h"
#include "terrane/v1/access.pb.h"
#include "terrane/v1/backup.pb.h"
#include "terrane/v1/transactions.pb.h"
#include "terrane/v1/workload.pb.h"
#include "users_fixture.h"

namespace terrane::access {
namespace {

// The custom role `clerk` has these privileges.
absl::Status AuthorizeUser(const v1::User& user, const google::protobuf::Message& request,
                           std::initializer_list<std::string_view> privileges = {}) {
  v1::WatchEvent event =
      SnapshotWith(1, {user, UserWith("local", {"read:shop"}), UserWith("wide", {"read:shop", "read:bank"})});
  v1::CustomRole& clerk = *event.mutable_users()->add_roles();
  clerk.set_name("clerk");
  for (const std::string_view text : privileges) *clerk.add_privileges() = ParsePrivilege(text).value();
  UserDirectory users;
  users.Apply(event);
  return Authorize(*users.Find(user.name()), users, request);
}

TEST(RightsTest, HasARuleForEachPublicMethod) {
  for (const auto* message :
       {v1::FindRequest::descriptor(), v1::CommitRequest::descriptor(), v1::StatusRequest::descriptor(),
        v1::WhoAmIRequest::descriptor(), v1::Catalog::descriptor(), v1::QueryShape::descriptor()}) {
    for (int s = 0; s < message->file()->service_count(); ++s) {
      const google::protobuf::ServiceDescriptor& service = *message->file()->service(s);
      for (int m = 0;
           m < service.method_count() && service.name() != "ShardBackup" && service.name() != "WorkloadReports"; ++m)
        EXPECT_NE(RuleFor(service.method(m)->input_type()).name, "Unknown") << service.method(m)->full_name();
    }
  }
  EXPECT_TRUE(absl::IsPermissionDenied(AuthorizeUser(UserWith("ann", {"readWrite"}), v1::ShardBackupRequest())));
}

TEST(RightsTest, ChecksEveryDatabaseThatARequestNames) {
  const v1::User ann = UserWith("ann", {"readWrite:shop", "read:bank"});
  v1::ApplyRequest apply;
  apply.add_operations()->set_collection("shop.a");
  EXPECT_TRUE(AuthorizeUser(ann, apply).ok());
  apply.add_operations()->set_collection("bank.a");
  EXPECT_EQ(MessageOf(AuthorizeUser(ann, apply)),
            "user ann may not run Apply: it needs the role readWrite:bank, and the user has readWrite:shop, read:bank; "
            "the action insert on bank.a is missing");
  v1::RenameCollectionRequest rename;
  rename.set_name("shop.a");
  rename.set_to("bank.a");
  EXPECT_FALSE(AuthorizeUser(ann, rename).ok());
  rename.mutable_name()->swap(*rename.mutable_to());
  EXPECT_FALSE(AuthorizeUser(ann, rename).ok());
  v1::StatementRequest statement;
  statement.mutable_count()->set_collection("bank.a");
  EXPECT_TRUE(AuthorizeUser(ann, statement).ok());
  statement.mutable_remove()->set_collection("bank.a");
  EXPECT_FALSE(AuthorizeUser(ann, statement).ok());
  for (const char* collection : {"shopping.a", "sho.p", ".shop", "", "Shop.a"}) {
    statement.mutable_count()->set_collection(collection);
    EXPECT_FALSE(AuthorizeUser(ann, statement).ok()) << collection;
  }
}

TEST(RightsTest, LetsUsersChangeOnlyTheirOwnPassword) {
  const v1::User ann = UserWith("ann", {"admin:shop"});
  v1::UpdateUserRequest update;
  update.set_name("ann");
  update.set_password("new");
  EXPECT_TRUE(AuthorizeUser(ann, update).ok());
  *update.add_grant() = ParseRole("admin").value();
  EXPECT_FALSE(AuthorizeUser(ann, update).ok());
  update.clear_grant();
  update.set_name("bob");
  EXPECT_FALSE(AuthorizeUser(ann, update).ok());
}

TEST(RightsTest, RefusesRolesThatDoNotExist) {
  for (const char* text : {"", "root", "read:", ":shop", "read:shop.orders", "read:*", "read:a\nb"})
    EXPECT_TRUE(absl::IsInvalidArgument(ParseRole(text).status())) << text;
}

TEST(RightsTest, KeepsAPrivilegeToItsCollection) {
  const v1::User ann = UserWith("ann", {"clerk"});
  v1::UpdateRequest update;
  update.set_collection("shop.orders");
  EXPECT_TRUE(AuthorizeUser(ann, update, {"update:shop.orders"}).ok());
  EXPECT_TRUE(AuthorizeUser(ann, update, {"update:*.orders"}).ok());
  EXPECT_FALSE(AuthorizeUser(ann, update, {"update:shop.order", "update:shop.orders.old", "find,insert:shop"}).ok());
  update.set_upsert(true);
  EXPECT_FALSE(AuthorizeUser(ann, update, {"update:shop.orders"}).ok());
  EXPECT_TRUE(AuthorizeUser(ann, update, {"update:shop.orders", "insert:shop"}).ok());
}

TEST(RightsTest, LetsNoUserReadMoreThroughAJoinAViewOrANewName) {
  const v1::User ann = UserWith("ann", {"clerk"});
  const auto allows = [&ann](const google::protobuf::Message& request, bool sees_secrets) {
    return AuthorizeUser(ann, request,
                         {"find:shop.orders", "createCollection,dropCollection,renameCollectionSameDB:shop",
                          sees_secrets ? "find:shop.secrets" : "find:bank.secrets"})
        .ok();
  };
  v1::AggregateRequest join;
  join.set_collection("shop.orders");
  join.set_format(v1::EXTENDED_JSON);
  join.set_pipeline(R"([{"$facet": {"a": [{"$unionWith": "secrets"}]}}])");
  v1::ConfigureCollectionRequest view;
  view.set_name("shop.orders");
  view.set_create(true);
  view.mutable_options()->set_view_on("secrets");
  v1::RenameCollectionRequest rename;
  rename.set_name("shop.secrets");
  rename.set_to("shop.orders");
  for (const google::protobuf::Message* request :
       std::initializer_list<const google::protobuf::Message*>{&join, &view, &rename}) {
    EXPECT_FALSE(allows(*request, false)) << request->GetTypeName();
    EXPECT_TRUE(allows(*request, true)) << request->GetTypeName();
  }
}

TEST(RightsTest, KeepsAnAdministratorOfUsersToItsDatabase) {
  const v1::User ann = UserWith("ann", {"userAdmin:shop"});
  v1::UpdateUserRequest update;
  update.set_password("new");
  for (const auto& [name, is_allowed] : {std::pair("local", true), {"wide", false}}) {
    update.set_name(name);
    EXPECT_EQ(AuthorizeUser(ann, update).ok(), is_allowed) << name;
  }
  update.set_name("ann");
  *update.add_grant() = ParseRole("readWrite:shop").value();
  EXPECT_TRUE(AuthorizeUser(ann, update).ok());
  *update.add_grant() = ParseRole("read").value();
  EXPECT_FALSE(AuthorizeUser(ann, update).ok());
}

}  // namespace
}  // namespace terrane::access
