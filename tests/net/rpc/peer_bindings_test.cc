#include "net/rpc/peer_bindings.h"

#include <gtest/gtest.h>

#include "net/rpc/subject_text.h"
#include "support/temp_directory.h"

namespace terrane::rpc {
namespace {

frames::Certificate WithoutKind(const std::string& name, const std::string& unit) {
  return {.name = name, .subject = "CN=" + name + ",OU=" + unit, .organization = "OU=" + unit};
}

TEST(SubjectTextTest, IsTheSameHoweverToolsWriteIt) {
  EXPECT_EQ(NormalSubject(R"( CN = J\C3\BCrgen K + UID = 7, O = A\, Inc.\  )"),
            "CN=J\u00fcrgen K+UID=7,O=A\\, Inc.\\ ");
  EXPECT_NE(NormalSubject(R"(CN=a\,OU=b)"), NormalSubject("CN=a,OU=b"));
  for (const char* other : {"", "admin", "CN=a,", "/O=a/CN=b", "=a"}) EXPECT_EQ(NormalSubject(other), "") << other;
}

TEST(PeerBindingsTest, ExpectsTheOwnOrganizationOnceBoundAndAfterARestart) {
  const TempDirectory directory("bindings");
  const frames::Certificate own = WithoutKind("db1", "Db"), web = WithoutKind("www", "Web");
  PeerBindings first;
  ASSERT_TRUE(first.Open(directory / "", own, "").ok());
  EXPECT_TRUE(first.Admits(web));
  first.NoteCall(web, std::chrono::seconds(1));
  first.NoteCall(own, std::chrono::seconds(2));
  EXPECT_EQ(first.UnexpectedPeer(std::chrono::seconds(3)), web.subject);
  EXPECT_EQ(first.UnexpectedPeer(std::chrono::seconds(60)), std::nullopt);
  first.NoteCall({"db2", frames::Holder::kNode}, std::chrono::seconds(61));
  EXPECT_EQ(first.UnexpectedPeer(std::chrono::seconds(62)), own.subject);
  first.Bind();
  EXPECT_FALSE(first.Admits(web));

  PeerBindings restarted;
  ASSERT_TRUE(restarted.Open(directory / "", own, "").ok());
  EXPECT_FALSE(restarted.Admits(web));
  EXPECT_TRUE(restarted.Admits(WithoutKind("db2", "Db")));

  PeerBindings open;
  ASSERT_TRUE(open.Open(directory / "", own, "any").ok());
  open.Bind();
  EXPECT_TRUE(open.Admits(web));
}

TEST(PeerBindingsTest, AdmitsOnlyItselfAndItsListWhenItHasOne) {
  const TempDirectory directory("bindings");
  PeerBindings bindings;
  ASSERT_TRUE(bindings.Open(directory / "", WithoutKind("db1", "Db"), "CN=db2, OU=Db; OU=Proxies").ok());
  for (const auto& peer : {WithoutKind("db1", "Db"), WithoutKind("db2", "Db"), WithoutKind("p", "Proxies")})
    EXPECT_TRUE(bindings.Admits(peer)) << peer.subject;
  EXPECT_FALSE(bindings.Admits(WithoutKind("db3", "Db")));
  EXPECT_FALSE(bindings.Admits({}));
  EXPECT_FALSE(PeerBindings().Open(directory / "", {}, "db1,db2").ok());
}

}  // namespace
}  // namespace terrane::rpc
