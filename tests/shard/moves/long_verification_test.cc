// Verifies a chunk that is much larger than a part, while calls break, documents change and disks are damaged.
#include <condition_variable>
#include <future>

#include "shard/moves/move_fixture.h"

namespace terrane::shard {
namespace {

constexpr uint64_t kVerifiedDocuments = 3000;

// Runs a function before each digest of the source, and counts what is compared.
class WatchedSource final : public ImportSource {
 public:
  struct Watch {
    // Gets the number of the digest, counted over all calls. An error cuts off the call.
    std::function<absl::Status(int)> before = [](int) { return absl::OkStatus(); };
    std::atomic<int> digests{0};
    std::atomic<int> calls{0};
    std::atomic<int64_t> documents{0};
  };

  WatchedSource(std::unique_ptr<ImportSource> source, Watch* watch) : source_(std::move(source)), watch_(watch) {}

  absl::Status ReadSegment(const v1::ReadSegmentRequest& request,
                           const std::function<absl::Status(v1::SegmentBatch*)>& on_batch) override {
    return source_->ReadSegment(request, on_batch);
  }
  absl::Status HashRange(const v1::HashRangeRequest& request,
                         const std::function<absl::Status(const v1::RangeDigest&)>& on_digest) override {
    ++watch_->calls;
    return source_->HashRange(request, [&](const v1::RangeDigest& digest) -> absl::Status {
      if (digest.has_range()) TERRANE_RETURN_IF_ERROR(watch_->before(++watch_->digests));
      TERRANE_RETURN_IF_ERROR(on_digest(digest));
      watch_->documents += digest.digest().documents().count();
      return absl::OkStatus();
    });
  }
  absl::StatusOr<v1::OplogBatch> ReadOplog(const v1::ReadOplogRequest& request, bool interruptible) override {
    return source_->ReadOplog(request, interruptible);
  }
  void Interrupt() override { source_->Interrupt(); }
  void Stop() override { source_->Stop(); }
  void SetEndpoints(std::vector<std::string> endpoints) override { source_->SetEndpoints(std::move(endpoints)); }

 private:
  const std::unique_ptr<ImportSource> source_;
  Watch* const watch_;
};

class LongVerificationTest : public MoveFixture {
 protected:
  ~LongVerificationTest() override { imports_.reset(); }

  // Copies a chunk of about 1 MB. It has about 130 sub-ranges, in 4 parts.
  void Copy() {
    CreateChunk();
    Fill(0, kVerifiedDocuments);
    PinAndPrepare();
    ImportUntilCopied();
    target_->imports().Stop();
    ImportManager::Options options;
    options.host.store = &target_->store();
    options.host.ownership = [this] { return target_->applier().View(); };
    options.host.propose = [this](v1::ShardEntry entry, std::function<void(absl::StatusOr<EntryResult>)> done) {
      target_->proposer().Propose(std::move(entry), std::move(done));
    };
    options.host.take_over_time = [this](uint64_t time) { return target_->proposer().TakeOverTime(time); };
    options.make_source = [this](std::vector<std::string> endpoints) {
      return std::make_unique<WatchedSource>(MakeGrpcImportSource(&target_->pool(), std::move(endpoints)), &watch_);
    };
    options.serving = [this] { return target_->proposer().ServingTerm().status(); };
    options.driver = target_->driver;
    options.driver.verify_range_bytes = 8 << 10;
    imports_ = std::make_unique<ImportManager>(std::move(options));
  }
  absl::StatusOr<v1::VerifyStatus> Ask() {
    v1::VerifyStep step;
    *step.mutable_move() = Ref();
    step.set_copy_id(kTargetCopy.value());
    step.add_source_endpoints(source_->address());
    return imports_->Verify(step);
  }
  v1::VerifyStatus Verify() {
    return PollUntil<v1::VerifyStatus>([this] { return Ask(); }, [](const auto& status) { return status.done(); });
  }
  void SwitchTheChunk() {
    imports_.reset();
    target_->StartImports();
    Switch();
  }

  WatchedSource::Watch watch_;
  std::unique_ptr<ImportManager> imports_;
};

TEST_F(LongVerificationTest, T31_ContinuesWhereACallWasCutOff) {
  Copy();
  watch_.before = [](int digest) {
    return digest % 25 == 0 ? Unavailable("the connection is broken") : absl::OkStatus();
  };
  const v1::VerifyStatus verified = Verify();
  EXPECT_TRUE(verified.equal()) << verified.error();
  EXPECT_EQ(verified.documents(), kVerifiedDocuments);
  EXPECT_GT(watch_.digests, 100);
  EXPECT_GE(watch_.calls, 5);
  EXPECT_EQ(watch_.documents, kVerifiedDocuments) << "each document is compared once";
  SwitchTheChunk();
}

TEST_F(LongVerificationTest, ContinuesWithASourceThatHasRestarted) {
  Copy();
  std::promise<void> halfway;
  std::promise<void> restarted;
  watch_.before = [&](int digest) {
    if (digest != 60) return absl::OkStatus();
    halfway.set_value();
    restarted.get_future().wait();
    return Unavailable("the source has restarted");
  };
  ASSERT_TRUE(Ask().ok());
  halfway.get_future().wait();
  source_->Stop();
  ASSERT_NO_FATAL_FAILURE(source_->Start());
  ASSERT_TRUE(Write({Put(3, "written after the restart"), Delete(4)}).ok());
  restarted.set_value();
  const v1::VerifyStatus verified = Verify();
  EXPECT_TRUE(verified.equal()) << verified.error();
  EXPECT_EQ(verified.repaired_size(), 0);
  EXPECT_LE(watch_.documents, kVerifiedDocuments);
  SwitchTheChunk();
}

// Between any two sub-ranges, documents change in those that were compared and in those that follow.
TEST_F(LongVerificationTest, T30_ChangesInAllPartsAreNoDamage) {
  Copy();
  watch_.before = [this](int digest) {
    const auto n = static_cast<uint64_t>(digest);
    return Write({Put((n * 37) % kVerifiedDocuments, StrCat("changed ", n), static_cast<int64_t>(100000 + n)),
                  Delete((n * 53) % kVerifiedDocuments), Put(kVerifiedDocuments + n, "new"),
                  Put(n % 7, StrCat("often ", n))});
  };
  const v1::VerifyStatus verified = Verify();
  EXPECT_TRUE(verified.equal()) << verified.error();
  EXPECT_EQ(verified.repaired_size(), 0);
  EXPECT_LT(watch_.documents, 2 * static_cast<int64_t>(kVerifiedDocuments)) << "one round is enough";
  SwitchTheChunk();
}

// A disk is damaged in the middle of the verification. Damage to a document that was compared before shows when the
// document changes, because then it enters the running digest (T65).
TEST_F(LongVerificationTest, T33_FindsDamageInAnyPartOfTheTarget) {
  Copy();
  watch_.before = [this](int digest) {
    if (digest != 60) return absl::OkStatus();
    Tamper(*target_, kTargetCopy, 10, "damaged after it was compared");
    Tamper(*target_, kTargetCopy, kVerifiedDocuments - 10, "damaged before it was compared");
    return Write({Put(10, "changed")});
  };
  const v1::VerifyStatus verified = Verify();
  EXPECT_TRUE(verified.equal()) << verified.error();
  ASSERT_EQ(verified.repaired_size(), 1);
  EXPECT_TRUE(FromProto(verified.repaired(0)).Contains(Key(kVerifiedDocuments - 10)));
  EXPECT_GT(watch_.documents, 2 * static_cast<int64_t>(kVerifiedDocuments))
      << "the running digest was corrected and checked";
  SwitchTheChunk();
}

class DamagedSourceTest : public LongVerificationTest, public ::testing::WithParamInterface<uint64_t> {};

TEST_P(DamagedSourceTest, T33_IsNamedWhereverTheDamageIs) {
  Copy();
  watch_.before = [this](int digest) {
    if (digest != 60) return absl::OkStatus();
    Tamper(*source_, kSourceCopy, GetParam(), "damaged");
    return Write({Put(GetParam(), "changed")});
  };
  const v1::VerifyStatus verified = Verify();
  EXPECT_FALSE(verified.equal());
  EXPECT_NE(verified.error().find("the source's copy 10 is damaged"), std::string::npos) << verified.error();
  EXPECT_TRUE(Write({Put(1, "still served")}).ok());
}
INSTANTIATE_TEST_SUITE_P(ComparedBeforeAndAfter, DamagedSourceTest, ::testing::Values(10, kVerifiedDocuments - 10));

}  // namespace
}  // namespace terrane::shard
