#include "migration/transfer/verify_driver.h"

#include <algorithm>
#include <future>
#include <optional>
#include <utility>
#include <vector>

#include "common/base/status.h"
#include "common/runtime/logging.h"
#include "migration/ownership/convert.h"
#include "migration/ownership/state_records.h"
#include "migration/transfer/background.h"
#include "migration/transfer/export_reader.h"
#include "migration/transfer/import_marks.h"
#include "migration/transfer/import_repair.h"
#include "migration/transfer/peer_audit.h"
#include "net/rpc/status.h"

namespace terrane::shard {
namespace v1 = terrane::v1;
namespace {

constexpr std::chrono::milliseconds kFirstVerifyPause{20};
constexpr std::chrono::milliseconds kGreatestVerifyPause{1000};

bool IsStandby(const OwnedChunk& chunk) {
  return chunk.moved_to.token() != 0;
}

}  // namespace

// Lets the verification and the import's thread agree on a position. Holds the cursor that the source's snapshot must
// reach, the position of that snapshot, and this shard's view at the same position.
class VerifyRun::Meeting {
 public:
  using View = std::shared_ptr<const storage::ReadView>;

  void SetCursor(Position cursor) {
    Set([&] { cursor_ = cursor; });
  }
  void SetSource(Position source) {
    Set([&] { source_position_ = source; });
  }
  void SetView(View view) {
    Set([&] { view_ = std::move(view); });
  }
  void Fail(const absl::Status& status) {
    Set([&] {
      if (failed_.ok()) failed_ = status;
    });
  }
  absl::StatusOr<Position> Cursor() { return Await(cursor_); }
  absl::StatusOr<Position> Source() { return Await(source_position_); }
  absl::StatusOr<View> TakeView() { return Await(view_); }

 private:
  template <typename Function>
  void Set(const Function& set) {
    std::lock_guard lock(mutex_);
    set();
    changed_.notify_all();
  }
  template <typename T>
  absl::StatusOr<T> Await(std::optional<T>& value) {
    std::unique_lock lock(mutex_);
    changed_.wait(lock, [&] { return value || !failed_.ok(); });
    if (!value) return failed_;
    return *value;
  }

  std::mutex mutex_;
  std::condition_variable changed_;
  std::optional<Position> cursor_;
  std::optional<Position> source_position_;
  std::optional<View> view_;
  absl::Status failed_;
};

bool VerifyRun::IsPassing(const absl::Status& status) {
  switch (status.code()) {
    case absl::StatusCode::kUnavailable:
    case absl::StatusCode::kDeadlineExceeded:
    case absl::StatusCode::kAborted:
    case absl::StatusCode::kCancelled:
    case absl::StatusCode::kResourceExhausted:
      return true;
    default:
      return false;
  }
}

VerifyRun::VerifyRun(const ImportHost* host, ImportSource* source, const Options& options, Post post)
    : host_(host),
      source_(source),
      options_(options),
      post_(std::move(post)),
      part_bytes_(options.part_bytes),
      thread_([this] { Run(); }) {}

VerifyRun::~VerifyRun() {
  Cancel();
  thread_.join();
}

void VerifyRun::Cancel() {
  std::lock_guard lock(mutex_);
  cancelled_ = true;
  changed_.notify_all();
}

bool VerifyRun::Cancelled() const {
  std::lock_guard lock(mutex_);
  return cancelled_;
}

v1::VerifyStatus VerifyRun::Status() const {
  std::lock_guard lock(mutex_);
  return status_;
}

bool VerifyRun::AwaitResume() {
  constexpr std::chrono::milliseconds kBetweenLooksAtThePace{50};
  while (Paused()) {
    round_.reset();
    std::unique_lock lock(mutex_);
    status_.clear_error();
    if (changed_.wait_for(lock, kBetweenLooksAtThePace, [this] { return cancelled_; })) return false;
  }
  return true;
}

void VerifyRun::Run() {
  YieldToRequests();
  std::chrono::milliseconds pause = kFirstVerifyPause;
  int64_t reached = 0;
  while (AwaitResume()) {
    const absl::Status status = Verify();
    std::unique_lock lock(mutex_);
    if (std::exchange(reached, status_.bytes()) != status_.bytes()) pause = kFirstVerifyPause;
    if (cancelled_) return;
    status_.set_error(status.ok() ? remark_ : std::string(MessageOf(status)));
    if (status.ok() || !IsPassing(status)) {
      status_.set_equal(status.ok());
      status_.set_done(true);
      return;
    }
    changed_.wait_for(lock, pause, [this] { return cancelled_; });
    if (cancelled_) return;
    pause = std::min(2 * pause, kGreatestVerifyPause);
  }
}

absl::StatusOr<OwnedChunk> VerifyRun::Chunk() const {
  const std::shared_ptr<const Ownership> ownership = host_->ownership();
  const OwnedChunk* const chunk = ownership->FindImport(options_.copy, options_.move.id);
  if (chunk == nullptr) return FailedPrecondition("copy ", options_.copy.value(), " is not being imported");
  return *chunk;
}

absl::Status VerifyRun::Verify() {
  while (audit_ == 0) {
    TERRANE_ASSIGN_OR_RETURN(const OwnedChunk chunk, Chunk());
    TERRANE_RETURN_IF_ERROR(Compare(chunk));
    const storage::ChunkDigest scanned = round_->scan.total();
    TERRANE_ASSIGN_OR_RETURN(const storage::ChunkDigest running, Running(chunk, *round_));
    const bool owner_is_damaged = IsStandby(chunk) && !round_->different.empty() && round_->source_running == scanned;
    if ((round_->different.empty() || owner_is_damaged) && !round_->repaired && scanned == running) {
      if (owner_is_damaged) {
        remark_ = "the new owner's disk is damaged, and a rollback returns to sound data (terrane verify)";
        LogError("verify", "the new owner's disk differs from its running digest, and the old copy does not",
                 {{"migration", options_.move.id}, {"range", round_->different.front().ToString()}});
      }
      audit_ = static_cast<uint64_t>(host_->clock->Now().count());
      compared_at_ = host_->store->AppliedPosition();
      round_.reset();
      break;
    }
    TERRANE_RETURN_IF_ERROR(MayMend(scanned, running));
    for (; !round_->different.empty(); round_->different.pop_front()) {
      round_->repaired = true;
      TERRANE_RETURN_IF_ERROR(Repair(chunk, round_->different.front()));
    }
    // Forget the round first: if the outcome of Recertify is unknown, the same correction must not be made again.
    const bool repaired = round_->repaired;
    round_.reset();
    // The data on disk equals the source, so the scan is right and the running digest is wrong.
    if (!repaired) TERRANE_RETURN_IF_ERROR(Recertify(chunk, scanned - running));
    if (++rounds_ == kMaxRounds) return DataLoss("source and target still differ after ", kMaxRounds, " rounds");
  }
  TERRANE_ASSIGN_OR_RETURN(const OwnedChunk chunk, Chunk());
  TERRANE_RETURN_IF_ERROR(ImportMarks(*host_, source_, chunk, options_.move));
  return AuditOthers(chunk);
}

// Repairs and Recertify are log entries, which all replicas apply. An entry that corrects a damaged replica would
// falsify the running digests of the sound ones.
absl::Status VerifyRun::MayMend(const storage::ChunkDigest& scanned, const storage::ChunkDigest& running) const {
  if (scanned == running || !host_->peers) return absl::OkStatus();
  const std::vector<PeerReplica> others = host_->peers()->Others();
  if (std::none_of(others.begin(), others.end(), [](const PeerReplica& other) { return other.voter; })) {
    return absl::OkStatus();
  }
  absl::Status damaged = DataLoss("copy ", options_.copy.value(), " is damaged on the target's leader: its scan gives ",
                                  scanned.ToString(), ", its running digest is ", running.ToString());
  LogError("verify", "this replica's copy is damaged", {{"migration", options_.move.id}, {"status", damaged}});
  return damaged;
}

// All replicas compute their running digests from the same entries. So it is enough that each compares its own disk
// with its own digest.
absl::Status VerifyRun::AuditOthers(const OwnedChunk& chunk) const {
  if (!host_->peers) return absl::OkStatus();
  const std::unique_ptr<PeerReplicas> peers = host_->peers();
  return AuditPeers(peers.get(), {.copy = options_.copy, .range = chunk.range, .position = compared_at_, .run = audit_},
                    [this] { return Cancelled(); });
}

absl::Status VerifyRun::CheckWanted() const {
  return Cancelled() ? MakeStatus(absl::StatusCode::kCancelled, "the verification was stopped") : absl::OkStatus();
}

absl::Status VerifyRun::Compare(const OwnedChunk& chunk) {
  if (!round_) round_.emplace(Round{.scan = LongScan(options_.copy, chunk.range), .different = {}});
  while (!round_->scan.done()) {
    const absl::Status status = ComparePart(chunk, &*round_);
    if (status.ok()) continue;
    if (round_->lost) {
      LogWarn("verify", "the oplog was trimmed while a part was hashed; the comparison begins again with smaller parts",
              {{"copy", options_.copy}, {"migration", options_.move.id}, {"part_bytes", part_bytes_}});
      part_bytes_ = std::max(part_bytes_ / 2, options_.range_bytes);
      round_.reset();
    }
    return status;
  }
  return absl::OkStatus();
}

std::shared_ptr<VerifyRun::Meeting> VerifyRun::Meet() {
  auto meeting = std::make_shared<Meeting>();
  post_(
      [meeting, store = host_->store, copy = options_.copy](ImportTail& tail) -> absl::Status {
        meeting->SetCursor(tail.read_to());
        const absl::StatusOr<Position> source = meeting->Source();
        if (!source.ok()) return absl::OkStatus();  // the verification failed, not this task
        TERRANE_RETURN_IF_ERROR(tail.To(*source));
        TERRANE_ASSIGN_OR_RETURN(Meeting::View view, store->View(copy));
        meeting->SetView(std::move(view));
        return absl::OkStatus();
      },
      [meeting](const absl::Status& status) {
        if (!status.ok()) meeting->Fail(status);
      });
  return meeting;
}

absl::Status VerifyRun::ComparePart(const OwnedChunk& chunk, Round* round) {
  const std::shared_ptr<Meeting> meeting = Meet();
  TERRANE_ASSIGN_OR_RETURN(const Position cursor, meeting->Cursor());
  v1::HashRangeRequest request;
  *request.mutable_move() = ToProto(options_.move);
  request.set_copy_id(chunk.import->source_copy.value());
  *request.mutable_range() = ToProto(round->scan.rest());
  request.set_range_bytes(options_.range_bytes);
  request.set_min_position(cursor.value());
  request.set_max_bytes(part_bytes_);
  *request.mutable_chunk() = ToProto(chunk.range);
  if (options_.pace) *request.mutable_pace() = options_.pace();
  const KeyRange before = round->scan.rest();
  bool begun = false;
  std::optional<storage::ChunkDigest> source_running;
  absl::Status status = source_->HashRange(request, [&](const v1::RangeDigest& theirs) -> absl::Status {
    TERRANE_RETURN_IF_ERROR(CheckWanted());
    if (Paused()) return absl::CancelledError("the move is paused");
    if (!std::exchange(begun, true)) {
      if (theirs.has_running()) source_running = storage::FromProto(theirs.running());
      TERRANE_RETURN_IF_ERROR(BeginPart(meeting.get(), Position(theirs.position()), round));
    }
    return theirs.has_range() ? TakeDigest(chunk, theirs, source_running, round) : absl::OkStatus();
  });
  if (status.ok() && !round->scan.done() && round->scan.rest() == before) {
    status = Unavailable("the source stopped in the middle of its hashes");
  }
  // The source has found its own damage after the last sub-range.
  if (IsStandby(chunk) && round->scan.done() && source_running == round->scan.total()) return absl::OkStatus();
  if (!status.ok()) meeting->Fail(status);
  return status;
}

absl::Status VerifyRun::BeginPart(Meeting* meeting, Position source, Round* round) {
  meeting->SetSource(source);
  TERRANE_ASSIGN_OR_RETURN(Meeting::View view, meeting->TakeView());
  const absl::Status status = round->scan.Continue(std::move(view), [this] { return CheckWanted(); });
  if (!absl::IsOutOfRange(status)) return status;
  round->lost = true;
  return Aborted("the comparison begins again: ", MessageOf(status));
}

absl::StatusOr<storage::ChunkDigest> VerifyRun::Hash(const storage::ReadView& view, const KeyRange& part) const {
  const v1::MovePace pace = options_.pace ? options_.pace() : v1::MovePace();
  const auto continues = [&] {
    if (host_->pacer != nullptr)
      host_->pacer->Pace(kScanStepBytes / Pacer::kHashedForOneCopied, Pacer::Side::kTarget, pace,
                         [this] { return Cancelled(); });
    return !Cancelled();
  };
  const IdleWork work;
  return HashSubRanges(
      view, options_.copy, part, INT64_MAX, [](const KeyRange&, const storage::ChunkDigest&) { return true; },
      continues);
}

absl::Status VerifyRun::TakeDigest(const OwnedChunk& chunk, const v1::RangeDigest& theirs,
                                   const std::optional<storage::ChunkDigest>& source_running, Round* round) {
  const KeyRange part = FromProto(theirs.range());
  if (round->scan.done() || part.min != round->scan.rest().min || !chunk.range.Contains(part)) {
    return Internal("the source hashed ", part.ToString(), " out of order");
  }
  TERRANE_ASSIGN_OR_RETURN(const storage::ChunkDigest ours, Hash(*round->scan.view(), part));
  const bool equal = ours == storage::FromProto(theirs.digest());
  const storage::ChunkDigest total = round->scan.total() + ours;
  // Check this before the part counts as compared. Then the next try asks another replica for the same part.
  if (part.max == chunk.range.max && equal && round->different.empty() && source_running && total != *source_running) {
    return rpc::WithReason(
        DataLoss("the source's copy ", chunk.import->source_copy.value(), " is damaged: both sides have ",
                 total.ToString(), " on disk, its running digest is ", source_running->ToString()),
        v1::ErrorDetail::DIGEST_MISMATCH);
  }
  round->source_running = source_running;
  round->scan.Add(part, ours);
  if (!equal) round->different.push_back(part);
  std::lock_guard lock(mutex_);
  status_.set_documents(total.documents.count);
  status_.set_bytes(total.documents.bytes + total.retries.bytes);
  status_.clear_error();
  return absl::OkStatus();
}

absl::StatusOr<storage::ChunkDigest> VerifyRun::Running(const OwnedChunk& chunk, const Round& round) const {
  TERRANE_ASSIGN_OR_RETURN(const Ownership ownership, LoadOwnership(*round.scan.view(), options_.copy));
  const OwnedChunk* then = ownership.Find(options_.copy, chunk.range);
  if (then == nullptr) return FailedPrecondition("copy ", options_.copy.value(), " is gone");
  return then->digest;
}

absl::Status VerifyRun::Repair(const OwnedChunk& chunk, const KeyRange& range) {
  LogWarn("verify", "a range differs from the source and is copied again",
          {{"copy", options_.copy}, {"migration", options_.move.id}, {"range", range.ToString()}});
  {
    std::lock_guard lock(mutex_);
    *status_.add_repaired() = ToProto(range);
  }
  auto done = std::make_shared<std::promise<absl::Status>>();
  std::future<absl::Status> future = done->get_future();
  post_(
      [this, source_copy = chunk.import->source_copy, range](ImportTail& tail) {
        return RepairRange(*host_, source_,
                           {.move = options_.move,
                            .source_copy = source_copy,
                            .copy = options_.copy,
                            .range = range,
                            .min_position = tail.read_to()});
      },
      [done](absl::Status status) { done->set_value(std::move(status)); });
  return future.get();
}

absl::Status VerifyRun::Recertify(const OwnedChunk& chunk, const storage::ChunkDigest& difference) {
  LogWarn("verify", "the copy equals the source on disk, but its running digest is wrong; correcting the digest",
          {{"copy", options_.copy}, {"migration", options_.move.id}});
  v1::ShardEntry entry;
  v1::Recertify* recertify = entry.mutable_recertify();
  recertify->set_copy_id(options_.copy.value());
  *recertify->mutable_range() = ToProto(chunk.range);
  ToProto(difference, recertify->mutable_difference());
  return ProposeImportEntry(*host_, std::move(entry), options_.move).status();
}

}  // namespace terrane::shard
