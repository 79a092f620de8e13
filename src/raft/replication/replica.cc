#include "raft/replication/replica.h"

#include <pthread.h>
#include <unistd.h>

#include <algorithm>
#include <random>
#include <utility>

#include "common/base/status.h"
#include "common/runtime/logging.h"

namespace terrane::replication {
namespace {

constexpr uint64_t kProposalCost = 256;  // of memory, in addition to the data
// How long a checkpoint waits for its peer: for another attempt, and for a restart of its machine.
constexpr std::chrono::minutes kKeepCheckpoint{1};
constexpr std::chrono::minutes kKeepBegunCheckpoint{30};

bool WantsSynced(const PendingProposal& proposal) {
  return proposal.early.when_synced && proposal.early.tell;
}

raft::Options CoreOptions(const ReplicatedLog::Options& options) {
  raft::Options core;
  core.id = options.identity.replica;
  core.heartbeat_interval = options.timeouts.heartbeat;
  core.election_timeout_min = options.timeouts.election_min;
  core.election_timeout_max = options.timeouts.election_max;
  core.lease_drift = options.timeouts.election_min / 10;
  core.slow_disk = options.timeouts.slow_disk;
  core.seed = std::random_device()();
  return core;
}

absl::Status Stopped() {
  return Unavailable("the log of this replica has stopped");
}

std::string_view Explain(raft::Refusal refusal) {
  switch (refusal) {
    case raft::Refusal::kNotLeader:
      return "this replica does not lead";
    case raft::Refusal::kOtherTerm:
      return "the term has changed since the request was prepared";
    case raft::Refusal::kNotReady:
      return "this replica has just been elected and is not ready yet";
    case raft::Refusal::kTransferring:
      return "the leadership is being transferred";
    default:
      return raft::ToString(refusal);
  }
}

}  // namespace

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
      machine_(machine),
      directory_(std::move(recovery.directory)),
      file_system_(options_.file_system),
      start_(directory_->start()),
      disk_(file_system_, options_.directory, options_.disk_reserve_bytes),
      core_(CoreOptions(options_), recovery.state, options_.clock->Now()),
      noted_configuration_(core_.configuration()),
      membership_({.identity = options_.identity,
                   .members = options_.members,
                   .address = options_.address,
                   .feature_level = options_.feature_level,
                   .start = start_,
                   .founder = directory_->founder(),
                   .election_max = options_.timeouts.election_max},
                  &core_),
      fetcher_({.transport = options_.transport,
                .file_system = file_system_,
                .clock = options_.clock,
                .directory = IncomingCheckpoint(*directory_),
                .disk_reserve_bytes = options_.disk_reserve_bytes},
               options_.identity),
      outgoing_({.machine = machine_,
                 .file_system = file_system_,
                 .clock = options_.clock,
                 .directory = directory_->checkpoints(),
                 .start = start_,
                 .keep_begun = kKeepBegunCheckpoint,
                 .keep = kKeepCheckpoint,
                 .check_file = options_.check_file}),
      state_level_(machine_->FeatureLevel()),
      handed_to_apply_(core_.commit()),
      apply_(
          machine, recovery.state.applied, options_.max_batch_bytes,
          {.begin = [this] { early_answers_.Run(); },
           .applied = [this](Position position) { OnApplied(position); },
           .read = [this](Position from, Position to) { return ReadEntries(writer_.file(), from, to); },
           .needs_checkpoint = [this](Position position, const absl::Status& why) { OnNeedsCheckpoint(position, why); },
           .needs_newer_program = [this](const absl::Status& why) { OnNeedsNewerProgram(why); },
           .damaged = [this](const absl::Status& why) { OnDamaged(why); },
           .failed = [this](absl::Status status) { FailLog(status, "the state machine failed"); }}),
      writer_(std::move(recovery.file), options_.clock, options_.max_batch_bytes,
              {.install = [this](const raft::SnapshotReference& s) { return Install(s); },
               .installed = [this](const raft::SnapshotReference& s) { return Installed(s); },
               .synced = [this](uint64_t sequence,
                                std::vector<raft::Message> messages) { OnSynced(sequence, std::move(messages)); },
               .failed = [this](absl::Status status) { FailLog(status, "the log cannot be written"); },
               .pause_ended = [this] { OnPauseEnded(); }}),
      loader_(&writer_.file(), options_.check_pause,
              {.loaded = std::bind_front(&Replica::OnLoaded, this),
               .damaged = std::bind_front(&Replica::OnLogDamaged, this)}) {
  outgoing_.Resume();
  constexpr uint64_t kLongReplay = 1000;  // entries
  if (core_.applied().value() + kLongReplay <= core_.last_index().value()) replay_end_ = core_.last_index();
  if (recovery.lacks_state) {
    const std::lock_guard lock(mutex_);
    LackStateLocked(*recovery.lacks_state);
    if (repair_.why.find("damaged") != std::string::npos) last_damage_ = repair_.why;
    repair_.needed = std::max(core_.commit(), Position(1));  // an earlier state has no members
    repair_.whole = core_.applied() > Position() && core_.applied() >= core_.log().base();
    outgoing_.GiveUpAll();
  }
  for (const Member& member : options_.members) membership_.Hear(member.replica, directory_->Known(member.replica));
}

Replica::~Replica() {
  Stop();
}

void Replica::Start() {
  apply_.Start();
  writer_.Start();
  loader_.Start();
  if (options_.transport != nullptr) options_.transport->Start(this);
  {
    std::lock_guard lock(mutex_);
    AdoptConfigurationLocked();
    DriveLocked();
  }
  loop_ = std::thread([this] { Loop(); });
  pthread_setname_np(loop_.native_handle(), "raft");
}

// --- Proposals ---

void Replica::Propose(Term term, std::string data, std::function<void(ProposeResult)> done, Early early) {
  ProposeResult result;
  result.term = term;
  {
    std::lock_guard lock(mutex_);
    if (!finished_) {
      if (closed_ || dead_) return RefuseLocked(std::move(done), term, Stopped());
      if (spoiled_term_ == term)
        return RefuseLocked(std::move(done), term, Unavailable("this replica has no sound state"));
      if (data.size() > options_.max_entry_bytes) {
        return RefuseLocked(
            std::move(done), term,
            InvalidArgument("an entry of ", data.size(), " bytes exceeds the limit of ", options_.max_entry_bytes));
      }
      const uint64_t cost = data.size() + kProposalCost;
      if (pending_bytes_ > 0 && pending_bytes_ + cost > options_.max_pending_bytes) {
        return RefuseLocked(std::move(done), term,
                            Unavailable("proposals of ", pending_bytes_.load(),
                                        " bytes wait to be applied: this replica takes no more for now"));
      }
      pending_bytes_ += cost;
      auto answered = [this, cost, done = std::move(done)](ProposeResult answer) {
        pending_bytes_ -= cost;
        done(std::move(answer));
      };
      gathering_.NoteWaiting(data.size());
      waiting_.push_back({term, std::move(data), std::move(answered), std::move(early)});
      const bool is_due = handed_sequence_ == persisted_sequence_ && !gathering_.Holds(waiting_.size());
      if (is_due || !core_.IsLeader()) DriveLocked();
      return;
    }
  }
  result.status = Stopped();
  done(std::move(result));
}

void Replica::RefuseLocked(std::function<void(ProposeResult)> done, Term term, absl::Status status) {
  ProposeResult result;
  result.outcome = ProposeOutcome::kNotInLog;
  result.term = term;
  result.status = std::move(status);
  if (core_.leader() != ReplicaId()) result.leader = core_.leader();
  apply_.PushTask([done = std::move(done), result = std::move(result)]() mutable { done(std::move(result)); });
}

void Replica::GatherProposalsLocked(size_t open) {
  const uint64_t entries = writer_.entries();
  if (std::exchange(gathered_after_, entries) == entries || !core_.IsLeader()) return;
  const MonotonicTime pause = gathering_.Begin(open, writer_.last_sync());
  if (gathering_.Holds(std::max<size_t>(waiting_.size(), 1))) {
    for (const WaitingProposal& proposal : waiting_) gathering_.NoteWaiting(proposal.data.size());
    writer_.CallAfter(pause);
  }
}

void Replica::OnPauseEnded() {
  {
    std::lock_guard lock(mutex_);
    gathering_.End();
    if (!waiting_.empty()) DriveLocked();
  }
  early_answers_.Run();
}

void Replica::FeedProposalsLocked() {
  while (!waiting_.empty()) {
    if (core_.IsLeader() && handed_sequence_ != persisted_sequence_) return;  // the next write includes them
    if (core_.IsLeader() && gathering_.Holds(waiting_.size())) return;
    gathering_.End();  // also if the core refuses them, because no timer may be running
    const Term term = waiting_.front().term;
    std::vector<std::string> entries;
    std::vector<PendingProposal> proposals;
    uint64_t bytes = 0;
    while (!waiting_.empty() && waiting_.front().term == term && bytes < options_.max_batch_bytes) {
      bytes += waiting_.front().data.size();
      entries.push_back(std::move(waiting_.front().data));
      proposals.push_back({{}, term, std::move(waiting_.front().done), std::move(waiting_.front().early)});
      waiting_.pop_front();
    }
    raft::ProposeResult proposed = core_.Propose(term, std::move(entries));
    for (size_t i = 0; i < proposals.size(); ++i) {
      if (proposed.ok()) {
        proposals[i].position = Position(proposed.first.value() + i);
        if (WantsSynced(proposals[i])) ++want_synced_;
        pending_.push_back(std::move(proposals[i]));
      } else {
        RefuseLocked(std::move(proposals[i].done), term, Unavailable(Explain(proposed.refusal)));
      }
    }
    if (proposed.ok()) return gathering_.NoteProposed(core_.last_index(), Now());
  }
}

// --- Running the core ---

void Replica::DriveLocked() {
  if (closed_ || dead_) return;
  const MonotonicTime now = Now();
  if (!new_reads_.empty()) {
    const uint64_t context = next_read_++;
    std::vector<std::function<void(absl::Status)>> reads = std::exchange(new_reads_, {});
    const bool serves = core_.IsLeader() && spoiled_term_ != core_.term();
    const raft::Refusal refusal = serves ? core_.ReadIndex(context) : raft::Refusal::kNotLeader;
    if (refusal == raft::Refusal::kNone) {
      reads_[context] = std::move(reads);
    } else {
      for (auto& done : reads) {
        apply_.PushTask([done = std::move(done), status = Unavailable(Explain(refusal))] { done(status); });
      }
    }
  }
  while (true) {
    FeedProposalsLocked();
    core_.ExpectProposals(!waiting_.empty());
    if (!core_.HasReady()) break;
    HandleReadyLocked(core_.TakeReady(now));
  }
  freshness_.Note(core_.Word(now), core_.applied());
  commit_times_.Note(core_.commit(), now);
  gathering_.NoteCommitted(core_.commit(), now);
  core_.Release(options_.memory_bytes);
  PublishLocked();
}

void Replica::HandleReadyLocked(raft::Ready ready) {
  if (!core_.LeaseUntil()) {
    // The lease must end before the TimeoutNow message of a transfer is sent.
    std::lock_guard lock(published_mutex_);
    lease_until_ = kNoLease;
  }
  SendLocked(std::move(ready.messages));
  if (ready.probe_disk) writer_.Probe();
  if (ready.sequence != 0) {
    PersistJob job;
    job.sequence = ready.sequence;
    job.snapshot = std::move(ready.snapshot);
    if (ready.truncate_from) {
      const Position kept(ready.truncate_from->value() - 1);
      job.truncate_to = LogPoint{kept, *core_.log().TermAt(kept)};
    }
    job.entries = std::move(ready.entries);
    job.hard_state = ready.hard_state;
    if (core_.configuration() != noted_configuration_) {
      noted_configuration_ = core_.configuration();
      AdoptConfigurationLocked();
      job.configuration = raft::EncodeConfiguration(noted_configuration_);
    }
    job.messages = std::move(ready.messages_after_persist);
    handed_sequence_ = ready.sequence;
    writer_.Push(std::move(job));
  }
  for (const raft::Load& load : ready.loads) loader_.Push(load);
  if (ready.committed_on_disk) apply_.PushStored(handed_to_apply_ = *ready.committed_on_disk);
  if (!ready.committed.empty()) {
    const Position last = ready.committed.back().index;
    handed_to_apply_ = last;
    std::vector<PendingProposal> proposals;
    while (!pending_.empty() && pending_.front().position <= last) {
      PendingProposal proposal = std::move(pending_.front());
      pending_.pop_front();
      if (WantsSynced(proposal)) --want_synced_;
      // In another term the entry is another leader's, and has replaced the proposal.
      const size_t i = proposal.position.value() - ready.committed.front().index.value();
      if (proposal.early.tell && ready.committed[i].term == proposal.term) TellLocked(&proposal);
      proposals.push_back(std::move(proposal));
    }
    apply_.PushCommitted(std::move(ready.committed), std::move(proposals));
  }
  for (const raft::ReadState& read : ready.reads) {
    auto it = reads_.find(read.context);
    if (it == reads_.end()) continue;
    for (auto& done : it->second) {
      if (read.confirmed) {
        apply_.WhenApplied(read.index, [this, index = read.index, done = std::move(done)] {
          // When the log stops, this is called although `index` may not be applied.
          done(dead_ || apply_.applied() < index ? Stopped() : absl::OkStatus());
        });
      } else {
        apply_.PushTask([done = std::move(done)] { done(Unavailable("leadership was lost during the read")); });
      }
    }
    reads_.erase(it);
  }
  if (ready.role) NoteRoleLocked(*ready.role);
}

void Replica::NoteRoleLocked(const raft::RoleChange& role) {
  const bool leads = role.role == raft::RoleName::kLeader;
  if (leading_term_ && (!leads || role.term != *leading_term_)) {
    FlushPendingLocked();
    const Term term = *leading_term_;
    leading_term_.reset();
    LogInfo("replication", "no longer the leader",
            {{"group", options_.identity.group}, {"replica", options_.identity.replica}, {"term", term}});
    apply_.PushTask([this, term] {
      {
        std::lock_guard lock(published_mutex_);
        if (served_term_ != term) return;
        served_term_.reset();
        LeaderState state = published_;
        state.ready_to_serve = false;  // before OnLeaderStop, which could miss requests that start now
        Publish(state, std::nullopt);
      }
      machine_->OnLeaderStop(term);
    });
  }
  if (leads && !leading_term_) {
    leading_term_ = role.term;
    ++leader_changes_;
    LogInfo("replication", "became the leader",
            {{"group", options_.identity.group}, {"replica", options_.identity.replica}, {"term", role.term}});
  }
}

void Replica::FlushPendingLocked() {
  for (PendingProposal& proposal : pending_) {
    ProposeResult result;
    result.outcome = ProposeOutcome::kUnknown;
    result.term = proposal.term;
    result.status = Aborted("leadership was lost before the entry was committed; it may still be committed later");
    if (core_.leader() != ReplicaId()) result.leader = core_.leader();
    apply_.PushTask(
        [done = std::move(proposal.done), result = std::move(result)]() mutable { done(std::move(result)); });
  }
  pending_.clear();
  want_synced_ = 0;
}

// Reports proposals that are synced but not committed. Committed ones are no longer in pending_.
void Replica::TellSyncedLocked() {
  if (want_synced_ == 0 || !leading_term_) return;
  const Position synced = core_.synced();
  for (PendingProposal& proposal : pending_) {
    if (proposal.position > synced) break;
    if (!WantsSynced(proposal)) continue;
    --want_synced_;
    TellLocked(&proposal);
  }
}

void Replica::TellLocked(PendingProposal* proposal) {
  early_answers_.Add(std::exchange(proposal->early.tell, nullptr));
  proposal->told = true;
}

void Replica::OnSynced(uint64_t sequence, std::vector<raft::Message> messages) {
  {
    std::lock_guard lock(mutex_);
    if (closed_ || dead_) return;
    SendLocked(std::move(messages));
    persisted_sequence_ = sequence;
    const MonotonicTime now = Now();
    core_.Persisted(sequence, now);
    GatherProposalsLocked(waiting_.size() + pending_.size());
    DriveLocked();
    TellSyncedLocked();
  }
  early_answers_.Run();
}

void Replica::OnApplied(Position position) {
  state_level_ = machine_->FeatureLevel();
  bool cut = false;
  {
    std::lock_guard lock(mutex_);
    if (closed_ || dead_) return;
    core_.Applied(position);
    DriveLocked();
    cut = FlushIsDueLocked();
  }
  if (holding_ && !MustHold()) WakeLoop();
  AnnounceLeader();
  if (cut) FlushIfDue();
}

void Replica::AnnounceLeader() {
  Term term;
  {
    std::lock_guard lock(mutex_);
    if (closed_ || dead_ || !core_.ReadyToServe()) return;
    term = core_.term();
  }
  {
    std::lock_guard lock(published_mutex_);
    if (served_term_ == term) return;
  }
  machine_->OnLeaderStart(term);
  {
    std::lock_guard lock(published_mutex_);
    served_term_ = term;
  }
  {
    std::lock_guard lock(mutex_);
    PublishLocked();
  }
  machine_->OnServing(term);
}

void Replica::PublishLocked() {
  LeaderState state;
  state.is_leader = core_.IsLeader();
  state.term = core_.term();
  if (core_.leader() != ReplicaId()) state.leader = core_.leader();
  published_commit_ = core_.commit().value();
  published_first_ = core_.first_index().value();
  published_last_ = core_.synced().value();
  published_entry_bytes_ = core_.log().bytes();
  {
    std::lock_guard lock(published_mutex_);
    state.ready_to_serve = core_.ReadyToServe() && served_term_ == state.term && spoiled_term_ != state.term;
    Publish(state, state.ready_to_serve ? core_.LeaseUntil() : std::nullopt);
  }
  if (core_.NextTick().count() < loop_deadline_) {
    WakeLoop();
  }
}

void Replica::Publish(const LeaderState& state, std::optional<MonotonicTime> lease_until) {
  if (std::exchange(published_, state) != state) {
    lease_until_ = kNoLease;  // no reader may take one state's lease for the other's
    leader_.ChangeAll([&state](size_t, LeaderState& shown) { shown = state; });
  }
  lease_until_ = lease_until.value_or(kNoLease);
}

void Replica::WakeLoop() {
  {
    std::lock_guard lock(inbox_mutex_);
    wake_loop_ = true;
  }
  inbox_wake_.notify_one();
}

LeaderState Replica::Leader() const {
  auto& stripe = leader_[CoreStripes<LeaderState>::OfThisCore()];
  std::lock_guard lock(stripe.mutex);
  return stripe.value;
}

bool Replica::HasLease() const {
  const MonotonicTime until = lease_until_;
  return !dead_ && Now() < until;
}

void Replica::ReadIndex(std::function<void(absl::Status)> done) {
  {
    std::lock_guard lock(mutex_);
    if (!finished_) {
      if (closed_ || dead_) {
        apply_.PushTask([done = std::move(done)] { done(Stopped()); });
        return;
      }
      new_reads_.push_back(std::move(done));
      DriveLocked();
      return;
    }
  }
  done(Stopped());
}

absl::Status Replica::TransferLeadership(ReplicaId to) {
  std::lock_guard lock(mutex_);
  if (closed_ || dead_ || !core_.IsLeader() || to == options_.identity.replica) return absl::OkStatus();
  const raft::Refusal refusal = core_.TransferLeadership(to, Now());
  DriveLocked();
  if (refusal == raft::Refusal::kNone || refusal == raft::Refusal::kTransferring) return absl::OkStatus();
  return FailedPrecondition(
      to == ReplicaId()
          ? std::string("no other voter answers that has a state and no slow disk")
          : StrCat("replica ", to.value(), " is not a voter that answers, or it has no state or a slow disk"));
}

// --- Failure and stop ---

void Replica::FailLog(const absl::Status& status, std::string_view context) {
  absl::Status why = Annotate(status, context);
  absl::IsDataLoss(status) ? Rejoin(std::move(why)) : Fatal(std::move(why));
}

void Replica::Fatal(absl::Status status) {
  if (dead_.exchange(true)) return;
  apply_.StopApplying();
  LogError("replication", "the replica has failed",
           {{"group", options_.identity.group}, {"replica", options_.identity.replica}, {"status", status}});
  if (!options_.on_fatal) {
    FlushLogs();
    ::_exit(70);
  }
  {
    std::lock_guard lock(mutex_);
    FailEverythingLocked(Unavailable("this replica has failed: ", MessageOf(status)));
  }
  options_.on_fatal(status);
}

void Replica::FailEverythingLocked(const absl::Status& why) {
  FlushPendingLocked();
  for (WaitingProposal& proposal : std::exchange(waiting_, {}))
    RefuseLocked(std::move(proposal.done), proposal.term, why);
  for (auto& [context, dones] : std::exchange(reads_, {})) {
    for (auto& done : dones) apply_.PushTask([done = std::move(done), why] { done(why); });
  }
  for (auto& done : std::exchange(new_reads_, {})) apply_.PushTask([done = std::move(done), why] { done(why); });
  std::lock_guard lock(published_mutex_);
  Publish({.term = published_.term, .leader = published_.leader}, std::nullopt);
}

void Replica::Stop() {
  {
    std::lock_guard lock(mutex_);
    if (closed_) return;
    closed_ = true;
    FailEverythingLocked(Stopped());
    if (leading_term_) NoteRoleLocked({raft::RoleName::kFollower, *leading_term_, ReplicaId()});
  }
  fetcher_.Cancel();
  if (options_.transport != nullptr) options_.transport->Stop();
  {
    std::lock_guard lock(inbox_mutex_);
    stop_loop_ = true;
  }
  inbox_wake_.notify_one();
  if (loop_.joinable()) loop_.join();
  peers_writer_.Stop();
  fetcher_.Stop();
  loader_.Stop();
  outgoing_.Close();
  disk_.Stop();
  writer_.Stop();
  {
    std::lock_guard lock(mutex_);
    finished_ = true;
  }
  apply_.Stop();
}

LogStatistics Replica::Statistics() const {
  LogStatistics statistics;
  statistics.batches = writer_.batches();
  statistics.entries = writer_.entries();
  statistics.bytes_written = writer_.bytes_written();
  statistics.leader_changes = leader_changes_;
  statistics.snapshots_installed = snapshots_installed_;
  statistics.segments = writer_.segments();
  statistics.log_bytes = writer_.file_bytes();
  statistics.incarnation = start_.incarnation;
  statistics.start_number = start_.start;
  statistics.first = Position(published_first_);
  statistics.last = Position(published_last_);
  statistics.committed = Committed();
  statistics.applied = Applied();
  statistics.entry_bytes = published_entry_bytes_;
  statistics.pending_bytes = pending_bytes_;
  statistics.unapplied_bytes = apply_.queued_bytes();
  statistics.held_bytes = held_bytes_;
  {
    std::lock_guard lock(mutex_);
    statistics.held_up = held_up_;
    statistics.copy_received_bytes = fetcher_.progress().received;
  }
  statistics.last_sync = std::chrono::duration_cast<std::chrono::microseconds>(writer_.last_sync());
  return statistics;
}

}  // namespace terrane::replication
