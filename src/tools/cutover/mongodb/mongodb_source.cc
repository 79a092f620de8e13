#include "tools/cutover/mongodb/mongodb_source.h"

#include <algorithm>
#include <map>
#include <thread>

#include "tools/cutover/mongodb/checks.h"
#include "tools/cutover/mongodb/lease.h"
#include "tools/cutover/mongodb/rounds.h"
#include "tools/cutover/mongodb/terrane_side.h"
#include "tools/cutover/mongodb/users.h"
#include "tools/cutover/mongodb/write_block.h"
#include "tools/cutover/terrane_gate.h"

namespace terrane::cutover::mongodb {
namespace {

// Without the write block, MongoDB must take no write for this long.
constexpr std::chrono::seconds kSilenceOfStoppedWriters(1);
constexpr std::chrono::seconds kPatienceForIndexes(1), kBetweenCopiesOfUsers(30);

class MongodbLink final : public Link {
 public:
  MongodbLink(client::Client& terrane, const Plan& plan, const Source::Names& names, Deployment mongodb,
              MongoConnection& impatient)
      : terrane_(terrane), plan_(plan), names_(names), mongodb_(mongodb), impatient_(impatient) {
    if (plan.write_block) block_.Watch();
  }

  absl::StatusOr<int64_t> GreatestGateNumber() override {
    // Also of what is left out: a collection is not created beside a greater number.
    return cutover::GreatestGateNumber(terrane_, [](const std::string&) { return true; });
  }

  absl::StatusOr<bool> WasForcedBack(const State& stored) override { return marker_.WasForcedBack(stored.id); }

  absl::Status Prepare(SessionParts parts) override {
    parts_ = std::move(parts);
    lease_.emplace(RecordStore(terrane_, names_), parts_.tool);
    rounds_.emplace(terrane_, mongodb_, impatient_, plan_, marker_, parts_);
    return state().settled ? rounds_->CheckGates() : absl::OkStatus();
  }

  absl::Status Claim(Wish::Kind wish) override {
    const bool replaces = wish == Wish::Kind::kRerun;
    if (!state().marked && wish != Wish::Kind::kFinish)
      TERRANE_RETURN_IF_ERROR(
          RefuseFindings(kMongodb, CheckPlan(mongodb_, &terrane_, plan_, state()), Finding::Level::kBeforeRun));
    const bool creates = !state().marked || replaces || wish == Wish::Kind::kFinish;
    TERRANE_RETURN_IF_ERROR(marker_.Claim(state().id, parts_.tool, creates, replaces));
    state().gate = parts_.tool;
    return absl::OkStatus();
  }

  absl::StatusOr<bool> Round() override {
    if (state().phase == Phase::kFollowing && Clock::System()->Now() >= next_users_)
      TERRANE_RETURN_IF_ERROR(CopyUsers());
    return rounds_->Run();
  }

  void HurryProblems() override { rounds_->HurryProblems(); }

  absl::Status PrepareSwitch() override {
    TERRANE_RETURN_IF_ERROR(RefuseFindings(kMongodb, CheckAccess(mongodb_, plan_), Finding::Level::kBeforeSwitch));
    TERRANE_RETURN_IF_ERROR(CopyUsers());
    TERRANE_RETURN_IF_ERROR(rounds_->LookAtSchema());
    if (!state().obstacles.empty()) return FailedPrecondition(state().obstacles.front());
    if (!plan_.write_block) return absl::OkStatus();
    TERRANE_ASSIGN_OR_RETURN(const std::string other, marker_.OtherBlocker());
    if (!other.empty())
      return FailedPrecondition("the cutover ", other, " has blocked the writes of MongoDB. Finish it first");
    return block_.AwaitTransactions();
  }

  absl::Status Close() override {
    if (plan_.write_block) {
      TERRANE_ASSIGN_OR_RETURN(const int64_t time, block_.Close());
      rounds_->ExpectSilence(time);
      return absl::OkStatus();
    }
    TERRANE_ASSIGN_OR_RETURN(const Marker::Written now, marker_.Write(/*follows_all_shards=*/true));
    rounds_->ExpectSilence(now.time);
    std::this_thread::sleep_for(kSilenceOfStoppedWriters);
    return absl::OkStatus();
  }

  absl::Status EndSwitch() override {
    if (!rounds_->late_write().empty())
      return FailedPrecondition("MongoDB still takes writes, such as to ", rounds_->late_write(), ". ",
                                plan_.write_block ? "A user with the role root or restore passes the block, and "
                                                    "without access control every user. Stop that writer"
                                                  : "The plan has no write block, so stop all writers first");
    TERRANE_ASSIGN_OR_RETURN(const bool is_closed, IsStillClosed());
    if (!is_closed) return Aborted("MongoDB has lost its write block, as in a failover");
    TERRANE_ASSIGN_OR_RETURN(const Changes now, ReadTerraneChanges(terrane_, plan_, ""));
    state().token = now.token;
    return absl::OkStatus();
  }

  absl::StatusOr<bool> IsStillClosed() override { return plan_.write_block ? block_.IsClosed() : true; }

  absl::Status KeepClosed() override {
    TERRANE_ASSIGN_OR_RETURN(const bool is_closed, IsStillClosed());
    if (is_closed) return absl::OkStatus();
    TERRANE_RETURN_IF_ERROR(Annotate(block_.Close().status(), "MongoDB takes writes"));
    parts_.tell("MongoDB was open although Terrane has the writes. The tool has blocked it again");
    return absl::OkStatus();
  }

  bool MayChangeUnseen() const override { return false; }  // the tool follows MongoDB's changes in each phase
  absl::Status EndWayBack() override { return absl::OkStatus(); }
  absl::Status Open() override { return block_.Open(); }
  absl::Status Finish(bool) override { return marker_.Remove(); }

 private:
  State& state() { return *parts_.state; }

  absl::Status CopyUsers() {
    next_users_ = Clock::System()->Now() + kBetweenCopiesOfUsers;
    if (!plan_.users) return absl::OkStatus();
    TERRANE_ASSIGN_OR_RETURN(const UserCopies copies, ReadUsers(mongodb_, &terrane_, plan_, state().users));
    std::vector<std::string> obstacles;
    for (const Finding& finding : copies.findings) {
      if (finding.level != Finding::Level::kNote) obstacles.push_back(ObstacleOf(finding));
    }
    const absl::Status written = WriteUsers(terrane_, copies, parts_);
    if (absl::IsInvalidArgument(written) || absl::IsFailedPrecondition(written)) {
      obstacles.emplace_back(MessageOf(written));
    } else {
      TERRANE_RETURN_IF_ERROR(written);
    }
    rounds_->SetOtherObstacles(std::move(obstacles));
    return absl::OkStatus();
  }

  client::Client& terrane_;
  const Plan& plan_;
  const Source::Names& names_;
  const Deployment mongodb_;
  MongoConnection& impatient_;
  std::optional<Lease> lease_;
  Marker marker_{mongodb_, plan_.name};
  WriteBlock block_{mongodb_, marker_};
  SessionParts parts_;
  std::optional<Rounds> rounds_;
  MonotonicTime next_users_{};
};

class MongodbSource final : public Source {
 public:
  MongodbSource(client::Client& terrane, Plan plan, tools::MongoOptions options)
      : terrane_(terrane),
        plan_(std::move(plan)),
        options_(std::move(options)),
        names_{kMongodb, plan_.name, kOwnDatabase, FingerprintOf(plan_)} {}

  const Names& names() const override { return names_; }

  absl::Status Check(const State& state) const override {
    const auto is_covered = [&](const auto& entry) { return plan_.Covers(entry.first); };
    if (state.collections.empty() || std::ranges::any_of(state.collections, is_covered)) return absl::OkStatus();
    return FailedPrecondition("the cutover ", plan_.name, " copies other collections, such as ",
                              state.collections.begin()->first, R"(. Finish it, or give this plan another "name")");
  }

  absl::StatusOr<std::unique_ptr<Link>> Lock(int wait_seconds) override {
    if (impatient_ == nullptr) {
      tools::MongoOptions impatient = options_;
      impatient.answer_patience = kPatienceForIndexes;
      TERRANE_ASSIGN_OR_RETURN(connection_, MongoConnection::Open(options_));
      TERRANE_ASSIGN_OR_RETURN(impatient_, MongoConnection::Open(impatient));
    }
    TERRANE_ASSIGN_OR_RETURN(const Deployment mongodb, Deployment::Of(*connection_));
    auto link = std::make_unique<MongodbLink>(terrane_, plan_, names_, mongodb, *impatient_);
    TERRANE_RETURN_IF_ERROR(RefuseFindings(kMongodb, CheckAccess(mongodb, plan_), Finding::Level::kBeforeRun));
    for (const MonotonicTime end = Clock::System()->Now() + std::chrono::seconds(wait_seconds);;) {
      TERRANE_ASSIGN_OR_RETURN(const bool is_held, lease_.IsHeld());
      if (!is_held) return link;
      if (Clock::System()->Now() >= end)
        return absl::AlreadyExistsError("another tool is running the cutover " + plan_.name);
      std::this_thread::sleep_for(std::chrono::milliseconds(100));
    }
  }

  absl::StatusOr<bool> IsToolRunning() override { return lease_.IsHeld(); }

  // While a collection is open, the application may create further ones. So it looks again until all are closed.
  absl::Status SetGates(const State& state, int64_t tool, bool closed) override {
    const v1::WriteGate gate = GateOf(tool, closed);
    while (true) {
      TERRANE_ASSIGN_OR_RETURN(const v1::ListCollectionsResponse list, terrane_.ListCollections());
      std::vector<std::string> names;
      std::map<uint32_t, std::string> gates;
      for (const v1::CollectionInfo& info : list.collections()) {
        const v1::Collection& collection = info.collection();
        const bool is_own = state.collections.contains(collection.name()) ||
                            (!state.CopiesToTerrane() && plan_.Covers(collection.name()));
        if (!is_own || collection.state() != v1::Collection::READY) continue;
        const std::string& wanted = gates[collection.id()] = gate.SerializeAsString();
        if (collection.write_gate().SerializeAsString() != wanted || confirmed_gates_[collection.id()] != wanted)
          names.push_back(collection.name());
      }
      confirmed_gates_.clear();
      const absl::Status status = SetTerraneGates(terrane_, names, gate);
      if (!status.ok()) return absl::IsNotFound(status) ? Aborted(MessageOf(status)) : status;
      confirmed_gates_ = std::move(gates);
      if (names.empty() || !closed || state.CopiesToTerrane()) return absl::OkStatus();
    }
  }

 private:
  client::Client& terrane_;
  const Plan plan_;
  const tools::MongoOptions options_;
  const Names names_;
  LeaseWatch lease_{RecordStore(terrane_, names_)};
  std::unique_ptr<MongoConnection> connection_, impatient_;
  std::map<uint32_t, std::string> confirmed_gates_;  // by the shards; the catalog shows a gate before they have it
};

class MongodbFence final : public Fence {
 public:
  MongodbFence(std::unique_ptr<MongoConnection> connection, Deployment mongodb, const Plan& plan)
      : connection_(std::move(connection)),
        marker_(mongodb, plan.name),
        block_(mongodb, marker_),
        may_block_(plan.write_block) {
    if (plan.write_block) block_.Watch();
  }

  absl::StatusOr<bool> StillLeads(const State& following) override {
    return marker_.IsUnswitchedSince(following.stored_ms);
  }

  absl::StatusOr<int64_t> Raise(int64_t cutover) override { return marker_.ClaimForGood(cutover); }

  absl::StatusOr<bool> IsRaised(int64_t cutover) override { return marker_.WasForcedBack(cutover); }

  absl::Status OpenSource(const std::vector<SavedTrigger>&, const Tell& tell) override {
    if (may_block_) {
      // The block of a tool that has died may have arrived after an earlier call.
      TERRANE_ASSIGN_OR_RETURN(const bool is_closed, block_.IsClosed());
      TERRANE_ASSIGN_OR_RETURN(const std::string other, marker_.OtherBlocker());
      if (is_closed && other.empty()) TERRANE_RETURN_IF_ERROR(marker_.SetBlocking(true));
    }
    TERRANE_RETURN_IF_ERROR(block_.Open());
    // Without the write block in its plan, the user may lack the right to look.
    if (block_.IsClosed().value_or(false))
      tell(
          "warning: MongoDB has a write block that is not this cutover's. To lift it: "
          "db.adminCommand({setUserWriteBlockMode: 1, global: false})");
    return absl::OkStatus();
  }

 private:
  const std::unique_ptr<MongoConnection> connection_;
  Marker marker_;
  WriteBlock block_;
  const bool may_block_;
};

}  // namespace

absl::StatusOr<std::unique_ptr<Fence>> ConnectFence(const Plan& plan, const tools::MongoOptions& options) {
  TERRANE_ASSIGN_OR_RETURN(std::unique_ptr<MongoConnection> connection, MongoConnection::Open(options));
  TERRANE_ASSIGN_OR_RETURN(const Deployment mongodb, Deployment::Of(*connection));
  return std::make_unique<MongodbFence>(std::move(connection), mongodb, plan);
}

std::unique_ptr<Source> MakeSource(client::Client& terrane, Plan plan, tools::MongoOptions options) {
  return std::make_unique<MongodbSource>(terrane, std::move(plan), std::move(options));
}

}  // namespace terrane::cutover::mongodb
