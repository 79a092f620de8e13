// The implementation of ReplicatedLog. It owns the Raft core, the parts around it and their threads, and runs the loop.
//
//   loop                      handles time, messages from peers, and greetings
//   writer (log_writer.h)     does one write and one sync at a time. Then it reports Persisted() to the core and
//                             passes on the proposals that have waited
//   apply (apply_thread.h)    runs the state machine and all callbacks
//   loader (log_loader.h)     reads old entries for peers, and checks the log's files
//   peers                     stores the starts of peers (unstored_starts.h)
//   fetcher                   fetches a checkpoint when one is needed, one at a time (checkpoint_download.h)
//
// These threads and all proposers call the core one at a time, under the main mutex (shared_core.h).
// CoreDriver::DriveLocked passes its decisions on, in order, before the mutex is released. No I/O happens under the mutex.
//
// A thread takes BatchHandler::turn first, then the main mutex, and then that of PublishedState or of Inbox.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

#include "raft/replication/apply_thread.h"
#include "raft/replication/disk_gauge.h"
#include "raft/replication/early_answers.h"
#include "raft/replication/identity.h"
#include "raft/replication/log_loader.h"
#include "raft/replication/log_writer.h"
#include "raft/replication/membership.h"
#include "raft/replication/recovery.h"
#include "raft/replication/replica/batch_handler.h"
#include "raft/replication/replica/checkpoint_download.h"
#include "raft/replication/replica/checkpoint_installer.h"
#include "raft/replication/replica/checkpoint_lender.h"
#include "raft/replication/replica/condition_keeper.h"
#include "raft/replication/replica/core_driver.h"
#include "raft/replication/replica/group_view.h"
#include "raft/replication/replica/inbox.h"
#include "raft/replication/replica/intake.h"
#include "raft/replication/replica/log_cutter.h"
#include "raft/replication/replica/member_changer.h"
#include "raft/replication/replica/outbox.h"
#include "raft/replication/replica/proposal_queue.h"
#include "raft/replication/replica/published_state.h"
#include "raft/replication/replica/read_queue.h"
#include "raft/replication/replica/shared_core.h"
#include "raft/replication/replica/state_health.h"
#include "raft/replication/replica/state_repair.h"
#include "raft/replication/replica/unstored_starts.h"
#include "raft/replication/replicated_log.h"
#include "raft/replication/transport.h"

namespace terrane::replication {

class Replica final : public ReplicatedLog, private PeerReceiver {
 public:
  Replica(Options options, StateMachine* machine, Recovery recovery);
  ~Replica() override;
  void Start();

  using ReplicatedLog::Propose;
  void Propose(Term term, std::string data, std::function<void(ProposeResult)> done, Early early) override;
  LeaderState Leader() const override { return published_.Leader(); }
  void ReadIndex(std::function<void(absl::Status)> done) override;
  std::chrono::nanoseconds LeaseLeft() const override;
  void Hurry() override { apply_.Hurry(); }
  Position Applied() const override { return apply_.applied(); }
  Position Committed() const override { return published_.committed(); }
  void CutLog(std::function<void(absl::Status)> done) override { cutter_.CutLog(std::move(done)); }
  bool StateIsDamaged(const absl::Status& why) override { return repair_.StateIsDamaged(why); }
  std::string ToleratedDamage() const override;
  void DamageIsGone(const std::string& damage) override { health_.DamageIsGone(damage); }
  absl::Status TransferLeadership(ReplicaId to) override;
  void ChangeMember(MemberChange change, ReplicaId replica, const std::string& address,
                    std::function<void(absl::Status)> done) override {
    changer_.ChangeMember(change, replica, address, std::move(done));
  }
  void SetAddress(const Member& member) override { changer_.SetAddress(member); }
  std::vector<MemberStatus> Members() const override { return view_.Members(); }
  Position ConfigurationPosition() const override { return view_.ConfigurationPosition(); }
  std::optional<MonotonicTime> LeaderContact() const override { return view_.LeaderContact(); }
  LogStatistics Statistics() const override;
  v1::ReplicaCondition Condition() const override;
  void Stop() override;

 private:
  void OnBatch(PeerBatch batch) override;
  void OnCheckpointWanted(ReplicaId by, Position at_least, const std::string& id,
                          std::function<void(absl::StatusOr<std::shared_ptr<const Checkpoint>>)> done) override {
    lender_.Lend(by, at_least, id, std::move(done));
  }
  LogStanding Standing() const override { return view_.Standing(); }
  absl::Status PrepareLoneStart(Position last) override;

  Mutex& mutex() const ABSL_LOCK_RETURNED(main_mutex) { return shared_.mutex(); }
  raft::Core& core() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex()) { return shared_.core(); }
  MonotonicTime Now() const { return options_.clock->Now(); }

  void Loop();
  MonotonicTime LoopDeadlineLocked(MonotonicTime now) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex());

  // The writer, the apply thread and the loader report here.
  void OnSynced(uint64_t sequence, std::vector<raft::Message> messages);
  void OnPauseEnded();
  void OnApplied(Position position);
  void OnLoaded(const raft::Load& load, std::vector<raft::Entry> entries);
  // Handles an error of the log's files. With damage, the replica starts again from its peers; anything else is fatal.
  void FailLog(const absl::Status& status, std::string_view context);

  const Options options_;
  const std::unique_ptr<ReplicaDirectory> directory_;
  const StartId start_;
  DiskGauge disk_;
  SharedCore shared_;
  Membership membership_ ABSL_GUARDED_BY(mutex());

  // Each part calls only those above it, and the threads below. Only unstored_ calls back, with OnBatch.
  PublishedState published_;
  Inbox inbox_;
  EarlyAnswers early_answers_;  // run it without the main mutex
  ProposalQueue proposals_;
  ReadQueue reads_;
  CheckpointDownload download_;
  StateHealth health_;
  CheckpointLender lender_;
  ConditionKeeper conditions_;
  GroupView view_;
  Outbox outbox_;
  CoreDriver driver_;
  StateRepair repair_;
  CheckpointInstaller installer_;
  LogCutter cutter_;
  MemberChanger changer_;
  UnstoredStarts unstored_;
  BatchHandler handler_;
  Intake intake_;

  // The threads come last, because their callbacks use the parts.
  ApplyThread apply_;
  LogWriter writer_;
  LogLoader loader_;
  std::thread loop_;
};

}  // namespace terrane::replication
