// Audits of the target's other voters: real stores, with calls within this process.
#include "migration/transfer/peer_audit.h"

#include <gtest/gtest.h>

#include <atomic>
#include <map>
#include <memory>

#include "common/base/status.h"
#include "migration/ownership/convert.h"
#include "migration/ownership/ownership_support.h"
#include "migration/ownership/state_records.h"
#include "migration/transfer/background_audit.h"
#include "net/rpc/status.h"
#include "storage/store.h"
#include "support/temp_directory.h"

namespace terrane::shard {
namespace {

namespace v1 = terrane::v1;
using std::chrono::milliseconds;

// A replica with a copy of 200 documents.
class AuditedReplica {
 public:
  explicit AuditedReplica(const std::filesystem::path& directory) {
    auto store = storage::Store::Open({.directory = directory});
    EXPECT_TRUE(store.ok()) << store.status();
    store_ = *std::move(store);
    Ownership ownership;
    EXPECT_TRUE(ownership.ApplyCreateChunk(Create(), Position(1)).ok());
    auto batch = store_->NewBatch();
    for (int n = 0; n < 200; ++n) {
      const std::string key = StrCat("c", 1000 + n);
      batch->PutDocument(kSourceCopy, key, "id", kDocument);
      storage::ChunkDigest added;
      added.AddDocument(key, "id", kDocument);
      ownership.Replace(ownership.At(kSourceCopy, key), key, {}, added);
    }
    SaveOwnership(&ownership, batch.get());
    EXPECT_TRUE(batch->Commit(Position(5)).ok());
    Restart();
  }
  void Restart() { audits_ = std::make_unique<BackgroundAudits>(store_.get(), Small()); }
  void Damage() {
    auto batch = store_->NewBatch();
    batch->PutDocument(kSourceCopy, "c1100", "id", "damaged");
    ASSERT_TRUE(batch->Commit(Position(5)).ok());
  }
  BackgroundAudits& audits() { return *audits_; }

 private:
  static inline const std::string kDocument = std::string(100, 'd');
  // Many views and many reports for one audit.
  static BackgroundAudits::Options Small() { return {.range_bytes = 200, .part_bytes = 1000}; }

  std::unique_ptr<storage::Store> store_;
  std::unique_ptr<BackgroundAudits> audits_;
};

class PeerAuditTest : public ::testing::Test, public PeerReplicas {
 protected:
  PeerAuditTest() {
    for (const uint64_t id : {2, 3}) {
      replicas_[id] = std::make_unique<AuditedReplica>(directory_ / StrCat(id));
      before_[id] = [](int) { return absl::OkStatus(); };
      asked_[id] = 0;
    }
  }

  std::vector<PeerReplica> Others() const override { return {{ReplicaId(2), "second"}, {ReplicaId(3), "third"}}; }
  absl::StatusOr<v1::AuditResponse> Audit(const PeerReplica& peer, const v1::AuditRequest& request,
                                          milliseconds) override {
    const uint64_t id = peer.replica.value();
    TERRANE_RETURN_IF_ERROR(before_.at(id)(++asked_.at(id)));
    if (stuck_ == id) {
      v1::AuditResponse answer;
      answer.set_under_way(true);
      return answer;
    }
    return replicas_.at(id)->audits().Ask(request);
  }
  void Stop() override { ++stops_; }
  absl::Status FetchFile(const PeerReplica&, CopyId, const std::string&, int64_t,
                         const std::function<absl::Status(std::string_view)>&) override {
    return Unavailable("not asked here");
  }
  absl::StatusOr<v1::HoldSegmentResponse> HoldSegment(const PeerReplica&, const v1::HoldSegmentRequest&,
                                                      milliseconds) override {
    return Unavailable("not asked here");
  }
  absl::StatusOr<Position> Applied(const PeerReplica&) override { return Unavailable("not asked here"); }
  absl::StatusOr<uint64_t> FreeBytes(const PeerReplica&) override { return Unavailable("not asked here"); }

  absl::Status AuditAll(uint64_t run = 1, milliseconds patience = milliseconds(60000)) {
    return AuditPeers(this,
                      {.copy = kSourceCopy,
                       .range = Range(),
                       .position = Position(5),
                       .run = run,
                       .ask_again = milliseconds(1),
                       .patience = patience},
                      [this] { return cancelled_.load(); });
  }

  TempDirectory directory_{"peer-audit"};
  std::map<uint64_t, std::unique_ptr<AuditedReplica>> replicas_;
  std::map<uint64_t, std::function<absl::Status(int)>> before_;  // each question, with its number
  std::map<uint64_t, std::atomic<int>> asked_{};
  std::atomic<uint64_t> stuck_{0};  // this replica's audit makes no progress
  std::atomic<bool> cancelled_{false};
  std::atomic<int> stops_{0};
};

TEST_F(PeerAuditTest, NamesTheDamagedReplica) {
  const absl::Status sound = AuditAll(1);
  EXPECT_TRUE(sound.ok()) << sound;
  replicas_[3]->Damage();
  // An audit that has ended is not made again for the same number.
  EXPECT_TRUE(AuditAll(1).ok());
  const absl::Status damaged = AuditAll(2);
  EXPECT_TRUE(absl::IsDataLoss(damaged)) << damaged;
  EXPECT_EQ(rpc::ReasonOf(damaged), v1::ErrorDetail::DIGEST_MISMATCH);
  EXPECT_NE(damaged.message().find("replica 3 at third"), std::string::npos) << damaged;
}

TEST_F(PeerAuditTest, AsksAgainWhenAnAnswerIsLostOrTheReplicaRestarts) {
  before_[2] = [this](int question) {
    if (question == 3) replicas_[2]->Restart();
    return question == 2 || question == 4 ? Unavailable("connection lost") : absl::OkStatus();
  };
  stuck_ = 3;
  before_[3] = [this](int question) {
    if (question == 50) stuck_ = 0;
    return absl::OkStatus();
  };
  const absl::Status status = AuditAll();
  EXPECT_TRUE(status.ok()) << status;
  EXPECT_GE(asked_[3], 50);
}

TEST_F(PeerAuditTest, SkipsAVoterThatMakesNoProgressWhileAMajorityIsSound) {
  stuck_ = 3;
  EXPECT_TRUE(AuditAll(1, milliseconds(100)).ok());
  before_[2] = [](int) { return Unavailable("connection refused"); };
  const absl::Status status = AuditAll(2, milliseconds(100));
  EXPECT_TRUE(absl::IsUnavailable(status)) << status;
  EXPECT_NE(status.message().find("makes no progress"), std::string::npos) << status;
  EXPECT_NE(status.message().find("connection refused"), std::string::npos) << status;
}

TEST_F(PeerAuditTest, EndsWhenItIsCancelled) {
  stuck_ = 3;
  before_[3] = [this](int question) {
    if (question == 5) cancelled_ = true;
    return absl::OkStatus();
  };
  const absl::Status status = AuditAll();
  EXPECT_TRUE(absl::IsCancelled(status)) << status;
  EXPECT_GT(stops_, 0);
}

}  // namespace
}  // namespace terrane::shard
