#include "raft/replication/replica/replica.h"

#include <pthread.h>

#include <algorithm>
#include <utility>

#include "common/base/status.h"
#include "raft/replication/lone_start.h"
#include "raft/replication/replica/refusals.h"

namespace terrane::replication {
namespace {

constexpr MonotonicTime kLongestSleep = std::chrono::milliseconds(100);

}  // namespace

// --- Start and stop ---

absl::StatusOr<std::unique_ptr<ReplicatedLog>> ReplicatedLog::Open(Options options, StateMachine* machine,
                                                                   std::function<void(ReplicatedLog*)> opened) {
  if (options.file_system == nullptr) options.file_system = FileSystem::System();
  bool member = false;
  for (const Member& m : options.members) member = member || m.replica == options.identity.replica;
  if (!member) {
    return InvalidArgument("replica ", options.identity.replica.value(), " is not among the members of ",
                           options.identity.group);
  }
  if (options.members.size() > 1 && options.transport == nullptr) {
    return InvalidArgument("a group of ", options.members.size(), " members needs a transport");
  }
  absl::StatusOr<Recovery> recovery = Recover(options, machine);
  if (!recovery.ok()) return recovery.status();
  auto replica = std::make_unique<Replica>(std::move(options), machine, *std::move(recovery));
  if (opened) opened(replica.get());
  replica->Start();
  return replica;
}

Replica::Replica(Options options, StateMachine* machine, Recovery recovery)
    : options_(std::move(options)),
      directory_(std::move(recovery.directory)),
      start_(directory_->start()),
      disk_(options_.file_system, options_.directory, options_.disk_reserve_bytes, options_.unflushed_bytes),
      shared_(&options_, recovery.state),
      membership_({.identity = options_.identity,
                   .members = options_.members,
                   .address = options_.address,
                   .feature_level = options_.feature_level,
                   .start = start_,
                   .founder = directory_->founder(),
                   .election_max = options_.timeouts.election_max},
                  &shared_.core()),
      inbox_(options_.clock, options_.max_inbox_bytes),
      proposals_(&shared_, &early_answers_, &apply_, &writer_),
      reads_(&shared_, &apply_),
      download_(&shared_, IncomingCheckpoint(*directory_), &inbox_),
      health_(&shared_, machine),
      lender_(&shared_, machine, *directory_, &disk_, &health_, &apply_),
      conditions_(&shared_, &disk_, &health_, &download_, &writer_),
      view_(&shared_, &membership_, &health_, &conditions_),
      outbox_(&shared_, start_, &membership_, &health_, &conditions_),
      driver_(&shared_, machine, &membership_, &published_, &inbox_, &proposals_, &reads_, &health_, &view_, &outbox_,
              &apply_, &writer_, &loader_),
      repair_(&shared_, machine, &membership_, &inbox_, &health_, &lender_, &driver_, &apply_),
      installer_(&shared_, directory_.get(), &download_, &health_, &driver_, &repair_, &apply_),
      cutter_(&shared_, machine, &disk_, &health_, &driver_, &repair_, &apply_, &writer_),
      changer_(&shared_, &membership_, &proposals_, &health_, &driver_, &apply_),
      unstored_(&shared_, directory_.get(), &driver_, this),
      handler_(&shared_, directory_.get(), &membership_, &download_, &conditions_, &outbox_, &driver_, &unstored_),
      intake_(&shared_, start_, &disk_, &inbox_, &download_, &health_, &handler_, &apply_),
      apply_(machine, recovery.state.applied, options_.max_batch_bytes,
             {.begin = [this] { early_answers_.Run(); },
              .applied = [this](Position position) { OnApplied(position); },
              .read = [this](Position from, Position to) { return ReadEntries(writer_.file(), from, to); },
              .needs_checkpoint = [this](Position at, const absl::Status& why) { repair_.OnNeedsCheckpoint(at, why); },
              .needs_newer_program = [this](const absl::Status& why) { repair_.OnNeedsNewerProgram(why); },
              .damaged = [this](const absl::Status& why) { repair_.OnDamaged(why); },
              .failed = [this](absl::Status status) { FailLog(status, "the state machine failed"); }}),
      writer_(std::move(recovery.file), options_.clock, options_.max_batch_bytes,
              {.install = [this](const raft::SnapshotReference& s) { return installer_.BeforeLogReset(s); },
               .installed = [this](const raft::SnapshotReference& s) { return installer_.AfterLogReset(s); },
               .synced = [this](uint64_t sequence,
                                std::vector<raft::Message> messages) { OnSynced(sequence, std::move(messages)); },
               .failed = [this](absl::Status status) { FailLog(status, "the log cannot be written"); },
               .pause_ended = [this] { OnPauseEnded(); }}),
      loader_(&writer_.file(), options_.check_pause,
              {.loaded = std::bind_front(&Replica::OnLoaded, this),
               .damaged = std::bind_front(&LogCutter::OnLogDamaged, &cutter_)}) {
  lender_.Resume();
  if (recovery.lacks_state) repair_.BeginWithoutState(*recovery.lacks_state);
  for (const Member& member : options_.members) membership_.Hear(member.replica, directory_->Known(member.replica));
}

Replica::~Replica() {
  Stop();
}

void Replica::Start() {
  apply_.Start();
  writer_.Start();
  loader_.Start();
  disk_.Start([this] {
    const uint64_t unwritten = writer_.queued_bytes();
    return DiskGauge::kCopiesOfEntry * unwritten + apply_.queued_bytes();
  });
  if (options_.transport != nullptr) options_.transport->Start(this);
  {
    const MutexLock lock(mutex());
    driver_.AdoptConfigurationLocked();
    driver_.DriveLocked();
  }
  loop_ = std::thread([this] { Loop(); });
  pthread_setname_np(loop_.native_handle(), "raft");
}

void Replica::Stop() {
  {
    const MutexLock lock(mutex());
    if (!shared_.CloseLocked()) return;
    driver_.ShutDownLocked();
  }
  download_.Cancel();
  if (options_.transport != nullptr) options_.transport->Stop();
  inbox_.Stop();
  if (loop_.joinable()) loop_.join();
  unstored_.Stop();
  download_.Stop();
  loader_.Stop();
  lender_.Close();
  disk_.Stop();
  writer_.Stop();
  {
    const MutexLock lock(mutex());
    shared_.FinishLocked();
  }
  apply_.Stop();
}

// --- The loop ---

void Replica::Loop() {
  while (inbox_.Wait()) {
    if (const absl::Status damage = lender_.Expire(); !damage.ok()) repair_.StateIsDamaged(damage);
    lender_.GiveUpIfDiskFills();
    conditions_.AskOwner();
    intake_.TakeWaiting();
    early_answers_.Run();
    const MutexLock lock(mutex());
    if (shared_.IsHaltedLocked()) {
      inbox_.SetDeadline(Now() + kLongestSleep);
      continue;
    }
    const MonotonicTime now = Now();
    conditions_.NoteDiskLocked(now);
    core().Tick(now);
    outbox_.GreetLocked(view_.fresh_as_of(), now);
    changer_.MaintainLocked(now);
    conditions_.AvoidBrokenLinksLocked(now);
    driver_.DriveLocked();
    repair_.MaintainLocked(installer_.IsInstallingLocked(), now);
    installer_.MaintainLocked(now);
    cutter_.MaintainLocked(now);
    inbox_.SetDeadline(LoopDeadlineLocked(now));
  }
}

MonotonicTime Replica::LoopDeadlineLocked(MonotonicTime now) {
  MonotonicTime deadline = std::min(core().NextTick(), now + kLongestSleep);
  if (membership_.MustGreet()) deadline = std::min(deadline, outbox_.next_greeting());
  return deadline;
}

// --- Calls of the owner ---

void Replica::Propose(Term term, std::string data, std::function<void(ProposeResult)> done, Early early) {
  ProposeResult result;
  result.term = term;
  {
    const MutexLock lock(mutex());
    if (!shared_.IsFinishedLocked()) {
      if (shared_.IsHaltedLocked()) return proposals_.RefuseLocked(std::move(done), term, LogStopped());
      if (health_.spoiled_term() == term)
        return proposals_.RefuseLocked(std::move(done), term, Unavailable("this replica has no sound state"));
      if (proposals_.AddLocked(term, std::move(data), std::move(done), std::move(early))) driver_.DriveLocked();
      return;
    }
  }
  result.status = LogStopped();
  done(std::move(result));
}

void Replica::ReadIndex(std::function<void(absl::Status)> done) {
  {
    const MutexLock lock(mutex());
    if (!shared_.IsFinishedLocked()) {
      if (shared_.IsHaltedLocked()) {
        apply_.PushTask([done = std::move(done)] { done(LogStopped()); });
        return;
      }
      reads_.AddLocked(std::move(done));
      driver_.DriveLocked();
      return;
    }
  }
  done(LogStopped());
}

std::chrono::nanoseconds Replica::LeaseLeft() const {
  const MonotonicTime until = published_.lease_until();
  const MonotonicTime now = Now();
  return !shared_.IsDead() && now < until ? until - now : std::chrono::nanoseconds(0);
}

absl::Status Replica::TransferLeadership(ReplicaId to) {
  const MutexLock lock(mutex());
  if (shared_.IsHaltedLocked() || !core().IsLeader() || to == options_.identity.replica) return absl::OkStatus();
  const raft::Refusal refusal = core().TransferLeadership(to, Now());
  driver_.DriveLocked();
  if (refusal == raft::Refusal::kNone || refusal == raft::Refusal::kTransferring) return absl::OkStatus();
  return FailedPrecondition(
      to == ReplicaId()
          ? std::string("no other voter answers that has a state and no slow disk")
          : StrCat("replica ", to.value(), " is not a voter that answers, or it has no state or a slow disk"));
}

std::string Replica::ToleratedDamage() const {
  const MutexLock lock(mutex());
  return health_.tolerated_damage();
}

v1::ReplicaCondition Replica::Condition() const {
  const MutexLock lock(mutex());
  return conditions_.OwnLocked();
}

LogStatistics Replica::Statistics() const {
  LogStatistics statistics;
  statistics.batches = writer_.batches();
  statistics.entries = writer_.entries();
  statistics.bytes_written = writer_.bytes_written();
  statistics.leader_changes = driver_.leader_changes();
  statistics.snapshots_installed = installer_.installed();
  statistics.segments = writer_.segments();
  statistics.log_bytes = writer_.file_bytes();
  statistics.incarnation = start_.incarnation;
  statistics.start_number = start_.start;
  statistics.first = published_.first();
  statistics.last = published_.last_synced();
  statistics.committed = Committed();
  statistics.applied = Applied();
  statistics.entry_bytes = published_.entry_bytes();
  statistics.pending_bytes = proposals_.unanswered_bytes();
  statistics.unapplied_bytes = apply_.queued_bytes();
  statistics.held_bytes = intake_.held_bytes();
  {
    const MutexLock lock(mutex());
    statistics.held_up = health_.held_up();
    statistics.copy_received_bytes = download_.ProgressLocked().received;
  }
  statistics.last_sync = std::chrono::duration_cast<std::chrono::microseconds>(writer_.last_sync());
  return statistics;
}

// --- Calls of the transport ---

void Replica::OnBatch(PeerBatch batch) {
  if (intake_.TakeAtOnce(&batch)) return early_answers_.Run();
  inbox_.Push(std::move(batch));
}

absl::Status Replica::PrepareLoneStart(Position last) {
  const LogStanding standing = Standing();
  const std::string name = StrCat("replica ", options_.identity.replica.value(), " of ", options_.identity.group);
  if (standing.has_leader) return FailedPrecondition(name, " has a leader, so its group needs no recovery");
  if (!standing.has_data) return FailedPrecondition(name, " has no data: its directory is new");
  if (standing.last.position != last) {
    return FailedPrecondition("the log of ", name, " now ends at ", standing.last.position.value(), ", not at ",
                              last.value(), "; look at the group again");
  }
  return MarkLoneStart(options_.file_system, options_.directory);
}

// --- Calls of the threads ---

void Replica::OnSynced(uint64_t sequence, std::vector<raft::Message> messages) {
  {
    const MutexLock lock(mutex());
    if (shared_.IsHaltedLocked()) return;
    outbox_.SendLocked(std::move(messages));
    proposals_.NotePersistedLocked(sequence);
    const MonotonicTime now = Now();
    core().Persisted(sequence, now);
    proposals_.GatherLocked();
    driver_.DriveLocked();
    if (driver_.LeadsLocked()) proposals_.TellSyncedLocked();
  }
  early_answers_.Run();
}

void Replica::OnPauseEnded() {
  {
    const MutexLock lock(mutex());
    proposals_.EndPauseLocked();
    if (proposals_.HasWaitingLocked()) driver_.DriveLocked();
  }
  early_answers_.Run();
}

void Replica::OnApplied(Position position) {
  health_.RefreshLevel();
  bool cut = false;
  {
    const MutexLock lock(mutex());
    if (shared_.IsHaltedLocked()) return;
    core().Applied(position);
    driver_.DriveLocked();
    cut = cutter_.FlushIsDueLocked();
  }
  intake_.WakeIfHeldInVain();
  driver_.AnnounceLeader();
  if (cut) cutter_.FlushIfDue();
}

void Replica::OnLoaded(const raft::Load& load, std::vector<raft::Entry> entries) {
  const MutexLock lock(mutex());
  if (shared_.IsHaltedLocked()) return;
  auto next = entries.begin();
  do {
    std::vector<raft::Entry> message;
    for (size_t bytes = 0; next != entries.end() && bytes < load.max_bytes; ++next) {
      bytes += raft::Cost(*next);
      message.push_back(std::move(*next));
    }
    core().Loaded(load.peer, std::move(message), Now());
  } while (next != entries.end());
  driver_.DriveLocked();
}

void Replica::FailLog(const absl::Status& status, std::string_view context) {
  absl::Status why = Annotate(status, context);
  absl::IsDataLoss(status) ? driver_.Rejoin(std::move(why)) : driver_.Fatal(std::move(why));
}

}  // namespace terrane::replication
