#include "cluster/access/login.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <fstream>

#include "common/base/random.h"
#include "common/base/status.h"
#include "support/clocks.h"
#include "support/temp_directory.h"
#include "users_fixture.h"

namespace terrane::access {
namespace {

using ::testing::HasSubstr;

class LoginTest : public ::testing::Test {
 protected:
  LoginTest() {
    clock_.Advance(std::chrono::hours(1000));
    users_.Apply(SnapshotWith(
        1, {UserWith("ann", {"admin"}, "secret"), UserWith("a,b=c", {"read"}, "other"), UserWith("app", {"read"})}));
  }

  absl::StatusOr<Logins::Success> LogIn(const std::string& user, const std::string& password) {
    rpc::ScramClient client(user, password, "nonce");
    TERRANE_ASSIGN_OR_RETURN(const Logins::Challenge challenge, logins_.Start(client.First()));
    TERRANE_ASSIGN_OR_RETURN(const std::string last, client.Final(challenge.message));
    std::string named;
    TERRANE_ASSIGN_OR_RETURN(Logins::Success success, logins_.Finish(challenge.conversation, last, &named));
    TERRANE_RETURN_IF_ERROR(client.Check(success.message));
    return success;
  }
  // The name of the user, or the error.
  std::string Identify(frames::Origin origin) const {
    const absl::StatusOr<SharedAccount> account = users_.Identify(&origin);
    return account.ok() ? (*account)->user.name() : std::string(MessageOf(account.status()));
  }

  testing::HandClock clock_;
  UserDirectory users_{false, &clock_};
  Logins logins_{&users_, &clock_};
};

TEST(ScramClientTest, ComputesTheExampleOfRfc7677) {
  rpc::ScramClient client("user", "pencil", "rOprNGfwEbeRWgbNEkqO");
  EXPECT_EQ(client.First(), "n,,n=user,r=rOprNGfwEbeRWgbNEkqO");
  EXPECT_EQ(
      client.Final("r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096").value(),
      "c=biws,r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=");
  EXPECT_TRUE(client.Check("v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=").ok());
  EXPECT_FALSE(client.Check("v=7rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=").ok());
}

TEST(ScramClientTest, RefusesServerThatWeakensTheLogin) {
  for (const char* first : {"r=nonce1,s=AAAA,i=1", "r=other,s=AAAA,i=4096", "r=nonce1,s=AAAA,i=2000000000", ""})
    EXPECT_FALSE(rpc::ScramClient("ann", "secret", "nonce").Final(first).ok()) << first;
}

TEST_F(LoginTest, GivesTokenThatNamesTheUser) {
  EXPECT_EQ(Identify({.token = LogIn("ann", "secret").value().token}), "ann");
  EXPECT_EQ(Identify({.token = LogIn("a,b=c", "other").value().token}), "a,b=c");
}

TEST_F(LoginTest, AnswersAlikeWhetherTheUserExistsOrNot) {
  const absl::Status wrong = LogIn("ann", "guess").status();
  EXPECT_TRUE(absl::IsUnauthenticated(wrong));
  EXPECT_EQ(LogIn("bob", "guess").status(), wrong);
  EXPECT_EQ(LogIn("app", "guess").status(), wrong) << "a user without a password";
  const auto salt = [&](const std::string& user) {
    const std::string message = logins_.Start("n,,n=" + user + ",r=x").value().message;
    return std::string(rpc::ScramAttribute(message, 's').value());
  };
  EXPECT_EQ(salt("bob"), salt("bob"));
  EXPECT_NE(salt("bob"), salt("eve"));
  EXPECT_EQ(salt("bob").size(), salt("ann").size());
}

TEST_F(LoginTest, RefusesConversationThatIsOldOrOfAnotherProxy) {
  rpc::ScramClient client("ann", "secret", "nonce");
  const Logins::Challenge challenge = logins_.Start(client.First()).value();
  const std::string last = client.Final(challenge.message).value();
  std::string user;
  EXPECT_FALSE(Logins(&users_, &clock_).Finish(challenge.conversation, last, &user).ok());
  EXPECT_FALSE(logins_.Finish(logins_.Start(client.First()).value().conversation, last, &user).ok());
  clock_.Advance(std::chrono::seconds(61));
  EXPECT_FALSE(logins_.Finish(challenge.conversation, last, &user).ok());
}

TEST_F(LoginTest, LetsNoDamagedMessageOrTokenIn) {
  rpc::ScramClient client("ann", "secret", "nonce");
  const Logins::Challenge challenge = logins_.Start(client.First()).value();
  const std::string last = client.Final(challenge.message).value();
  const std::string token = LogIn("ann", "secret").value().token;
  Random random(17);
  // The last characters of base64 have bits without a meaning, so they are left alone.
  const auto damage = [&](std::string text) {
    const size_t place = random.Next() % (text.size() - 2);
    if (random.Next() % 4 == 0) return text.substr(0, place);
    text[place] = static_cast<char>(text[place] ^ static_cast<char>(1 + random.Next() % 255));
    return text;
  };
  for (int round = 0; round < 2000; ++round) {
    std::string user;
    logins_.Start(damage(client.First())).IgnoreError();
    ASSERT_FALSE(logins_.Finish(damage(challenge.conversation), last, &user).ok());
    ASSERT_FALSE(logins_.Finish(challenge.conversation, damage(last), &user).ok());
    const std::string damaged = damage(token);
    ASSERT_NE(Identify({.token = damaged}), "ann") << damaged;
  }
}

TEST_F(LoginTest, StoredKeysAreNotEnoughToMakeAToken) {
  const v1::PasswordKeys keys = users_.Find("ann")->user.keys();
  for (const std::string& key : {keys.stored_key(), keys.server_key()})
    EXPECT_THAT(Identify({.token = MakeToken("ann", key, clock_.Wall() + kTokenLifetime)}), HasSubstr("not valid"));
}

TEST_F(LoginTest, EndsLoginsWhenThePasswordChanges) {
  const Logins::Success before = LogIn("ann", "secret").value();
  users_.Apply(SnapshotWith(2, {UserWith("ann", {"admin"}, "secret")}));  // with another salt
  EXPECT_THAT(Identify({.token = before.token}), HasSubstr("log in again"));
  EXPECT_THAT(Identify({.proof = before.proof}), HasSubstr("log in again"));
}

TEST_F(LoginTest, NamesTheClockWhenTokenIsTooOldOrTooNew) {
  const Logins::Success success = LogIn("ann", "secret").value();
  clock_.Advance(kTokenLifetime + std::chrono::seconds(1));
  EXPECT_THAT(Identify({.token = success.token}),
              HasSubstr("expired on 1970-02-12 04:01:40 UTC, and the clock of this proxy says"));
  EXPECT_EQ(Identify({.proof = success.proof}), "ann") << "the login of a connection does not expire";
  clock_.Advance(-3 * kTokenLifetime);
  EXPECT_THAT(Identify({.token = success.token}), HasSubstr("the clocks of the proxies differ"));
}

TEST_F(LoginTest, KeepsUsersWhenAnOlderSnapshotArrives) {
  users_.Apply(SnapshotWith(0, {}));
  EXPECT_TRUE(users_.HasUsers());
}

TEST_F(LoginTest, IdentifiesByCertificateWhenThereIsNoToken) {
  using frames::Holder;
  EXPECT_EQ(Identify({.certificate = {{"app", Holder::kClient}}}), "app");
  EXPECT_EQ(Identify({.certificate = {{"app", Holder::kUnnamed}}}), "app");
  EXPECT_EQ(Identify({.certificate = {{"app", Holder::kClient}}, .token = LogIn("ann", "secret").value().token}),
            "ann");
  EXPECT_EQ(Identify({.certificate = {{"db1", Holder::kNode}}}), "(node db1)");
  EXPECT_THAT(Identify({.certificate = {{"ann", Holder::kShard}}}), HasSubstr("is no login"));
  EXPECT_THAT(Identify({.certificate = {{"bob", Holder::kClient}}}), HasSubstr("no user of this name"));
  EXPECT_THAT(Identify({}), HasSubstr("needs a login"));
}

TEST_F(LoginTest, OpensAUserOfADatabaseOnlyToACertificateWithItsFullName) {
  v1::User app = UserWith("app@shop", {"read"});
  app.set_database("shop");
  users_.Apply(SnapshotWith(2, {app, UserWith("app@bank", {"read"})}));
  EXPECT_THAT(Identify({.certificate = {{"app", frames::Holder::kClient}}}), HasSubstr("no user of this name"));
  EXPECT_EQ(Identify({.certificate = {{"app@shop", frames::Holder::kClient}}}), "app@shop");
  EXPECT_EQ(users_.FindIn("app", "bank"), nullptr) << "app@bank is a user of the cluster";
}

TEST(LoginModeTest, LetsOnlyLoopbackCreateOnlyTheFirstUser) {
  UserDirectory users(false, Clock::System(), LoginMode::kRequired);
  users.Apply(SnapshotWith(1, {}));
  frames::Origin near{.address = "127.0.0.1:5"};
  frames::Origin far{.address = "192.0.2.1:5"};
  EXPECT_FALSE(users.Identify(&far).ok());
  const Grants grants = users.Identify(&near).value()->grants;
  EXPECT_TRUE(grants.Allow({action::kCreateUser, "admin"}));
  EXPECT_FALSE(grants.Allow({action::kCreateUser, "shop"}));
  EXPECT_FALSE(grants.Allow({action::kFind | action::kWrites, "", "", Need::Kind::kSomewhere}));
  users.Apply(SnapshotWith(2, {UserWith("ann", {"admin"})}));
  EXPECT_FALSE(users.Identify(&near).ok());
  users.Apply(SnapshotWith(3, {}));
  EXPECT_FALSE(users.Identify(&near).ok());
}

TEST(LoginModeTest, LimitsNoClientWhileLoginsAreOptional) {
  UserDirectory users(false, Clock::System(), LoginMode::kOptional);
  users.Apply(SnapshotWith(1, {UserWith("ann", {"read:shop"})}));
  frames::Origin stranger;
  frames::Origin dropped{.proof = {{"bob", "key"}}};
  EXPECT_TRUE(users.Identify(&stranger).value()->grants.AllowAll());
  EXPECT_TRUE(users.Identify(&dropped).value()->grants.AllowAll());
  EXPECT_TRUE(users.Find("ann")->grants.AllowAll());
}

TEST(PasswordTest, IsTheSameHoweverItIsComposed) {
  EXPECT_EQ(PreparePassword("I\u00adX").value(), "IX");
  EXPECT_EQ(PreparePassword("a\u0308").value(), "\u00e4");
  EXPECT_EQ(PreparePassword("\U0001f600").value(), "\U0001f600");
  for (const std::string& bad :
       {std::string(), std::string("a\7"), std::string("a\0b", 3), std::string("\xff"), std::string(2000, 'a')})
    EXPECT_TRUE(absl::IsInvalidArgument(PreparePassword(bad).status()));
}

TEST(PasswordTest, IsReadFromFilesAsEditorsSaveThem) {
  const TempDirectory directory("password");
  for (const char* content : {"a b", "a b\n", "a b\r\n",
                              "\xef\xbb\xbf"
                              "a b\r\nsecond line\n"}) {
    std::ofstream(directory / "file") << content;
    EXPECT_EQ(ReadPasswordFile(directory / "file").value(), "a b");
  }
  EXPECT_THAT(MessageOf(ReadPasswordFile(directory / "missing").status()), HasSubstr("No such file"));
  EXPECT_FALSE(ReadPasswordFile("/dev/zero").ok());
}

}  // namespace
}  // namespace terrane::access
