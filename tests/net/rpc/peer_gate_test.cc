#include "net/rpc/peer_gate.h"

#include <gtest/gtest.h>

#include "common/base/strings.h"

namespace terrane::rpc {
namespace {

using frames::Holder;

// The kinds of callers that a process with this certificate lets in: "none" has no certificate, "other" one without a kind.
std::string CallersAdmitted(Holder own, const std::string& method, bool serves_applications = false) {
  PeerGate gate(own, nullptr, serves_applications);
  const std::string path = "/terrane.v1." + method;
  std::string admitted;
  for (size_t kind = 0; kind <= frames::kHolderNames.size(); ++kind) {
    frames::Origin origin;
    if (kind > 0) origin.certificate = {"name", static_cast<Holder>(kind - 1)};
    frames::Call call(std::nullopt);
    if (!gate.Enter({.origin = &origin, .method = path}, &call).ok()) continue;
    StrAppend(&admitted, admitted.empty() ? "" : " ",
              kind == 0   ? "none"
              : kind == 1 ? "other"
                          : frames::kHolderNames[kind - 1]);
  }
  return admitted;
}

TEST(PeerGateTest, AdmitsOnlyTheKindsThatNeedAMethod) {
  EXPECT_EQ(CallersAdmitted(Holder::kShard, "ShardDocuments/Get"), "other proxy node");
  EXPECT_EQ(CallersAdmitted(Holder::kShard, "ShardMove/Fence"), "other metadata node");
  EXPECT_EQ(CallersAdmitted(Holder::kShard, "ShardMove/StoreRekeyed"), "other shard node");
  EXPECT_EQ(CallersAdmitted(Holder::kShard, "ShardExport/ReadOplog"), "other shard node");
  EXPECT_EQ(CallersAdmitted(Holder::kShard, "RaftTransport/Send"), "other shard node");
  EXPECT_EQ(CallersAdmitted(Holder::kMetadata, "RaftTransport/Send"), "other metadata node");
  EXPECT_EQ(CallersAdmitted(Holder::kMetadata, "RaftTransport/ContinueAlone"), "other proxy node");
  EXPECT_EQ(CallersAdmitted(Holder::kMetadata, "Metadata/Watch"), "other proxy node") << "it has the keys of the users";
  EXPECT_EQ(CallersAdmitted(Holder::kMetadata, "Users/Create"), "other proxy node");
}

TEST(PeerGateTest, KeepsClientsOfANodeFromItsInternalServices) {
  EXPECT_EQ(CallersAdmitted(Holder::kNode, "ShardDocuments/Get", true), "other proxy node");
  EXPECT_EQ(CallersAdmitted(Holder::kNode, "Documents/Find", true), "none other client proxy shard metadata node");
}

TEST(PeerGateTest, AdmitsCallersWithoutCertificateWhenOwnOneNamesNoKind) {
  EXPECT_EQ(CallersAdmitted(Holder::kUnnamed, "ShardDocuments/Get"), "none other proxy node");
}

}  // namespace
}  // namespace terrane::rpc
