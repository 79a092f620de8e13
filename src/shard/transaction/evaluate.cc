// Runs a read or write as a statement of a transaction. The steps, in this order:
//   1. lock the claimed documents, so that they do not change after the snapshot
//   2. move the clock to the transaction's time, so that all later entries have later times
//   3. wait until the log has reserved that time, so that the same holds for later leaders
//   4. wait for the entries with earlier times
//   5. wait for the transactions that were prepared up to that time, because their commits may count before it
//   6. run the request over the overlay, and lock what it changes
//   7. wait for the writes of these documents that have begun before their locks, because they cause a conflict
#include <algorithm>

#include "cluster/routing/named_documents.h"
#include "cluster/routing/statement_keys.h"
#include "common/base/error_kind.h"
#include "migration/ownership/convert.h"
#include "net/frames/methods.h"
#include "net/rpc/transaction_errors.h"
#include "shard/request_gate.h"
#include "shard/transaction/transaction_path.h"
#include "shard/transaction/transaction_statement.h"

namespace terrane::shard {

namespace v1 = terrane::v1;

namespace {

constexpr size_t kFewNamed = 4;  // a statement about more documents goes to a worker

// Whether a search may meet a document that the transaction has locked.
template <typename Request>
bool MayMeet(const Request& request, const Prepared& prepared) {
  const auto in_chunk = [&](const v1::Route& route) {
    return prepared.LocksIn(CopyId(route.copy_id()), FromProto(route.range()));
  };
  if constexpr (requires { request.others(); }) {
    if (std::any_of(request.others().begin(), request.others().end(), in_chunk)) return true;
  }
  const CopyId copy(request.route().copy_id());
  if constexpr (std::is_same_v<Request, v1::ShardWriteRequest>) {
    return std::ranges::any_of(request.statements(), [&](const v1::WriteStatement& statement) {
      return prepared.LocksIn(copy, routing::KeysOf(statement));
    });
  }
  if constexpr (requires { request.key(); }) {
    if (request.has_key()) return prepared.LocksIn(copy, RangeOfKey(request.key().shard_key()));
  }
  if constexpr (requires { request.range(); }) {
    if (request.has_range()) return prepared.LocksIn(copy, FromProto(request.range()));
  }
  return in_chunk(request.route());
}

// Its callbacks keep it alive.
class StatementRun : public std::enable_shared_from_this<StatementRun> {
 public:
  StatementRun(const Core* core, CallState call, const v1::ShardEvaluateRequest* request,
               v1::ShardEvaluateResponse* response, DoneCallback done)
      : core_(*core), call_(std::move(call)), request_(*request), response_(*response), done_(std::move(done)) {}

  // Returns false if the statement is not one for this method.
  template <typename Path, typename State, typename Request, typename Response>
  bool Bind(Path* path, void (Path::*method)(State, const Request*, Response*, DoneCallback)) {
    if (request_.method() != frames::kMethodOf<Request>) return false;
    const auto messages = std::make_shared<std::pair<Request, Response>>();
    if (!messages->first.ParseFromString(request_.request())) return false;
    copy_ = CopyId(messages->first.route().copy_id());
    named_ = routing::NamedDocuments(messages->first);
    result_ = &messages->second;
    may_meet_ = [request = &messages->first](const Prepared& prepared) { return MayMeet(*request, prepared); };
    run_ = [this, path, method, messages](DoneCallback done) {
      (path->*method)(call_, &messages->first, &messages->second, std::move(done));
    };
    return true;
  }

  void Start() {
    if (!run_) return done_(absl::UnimplementedError("this shard cannot run such a statement in a transaction"));
    if (!call_.may_block &&
        (named_.empty() || named_.size() > kFewNamed || !request_.claims().empty() || request_.has_kept()))
      return done_(NeedsWorker());
    const absl::StatusOr<Term> term = core_.proposer->ServingTerm();
    if (!term.ok()) return done_(term.status());
    term_ = *term;
    if (absl::Status old = core_.proposer->CheckKnows(kTransactionsLevel, "transactions"); !old.ok()) {
      return done_(absl::IsUnavailable(old) ? old : rpc::WithReason(old, v1::ErrorDetail::NOT_IN_TRANSACTION));
    }
    own_ = core_.transactions->kept_changes().Take(request_);
    response_.set_needs_all_own(own_ == nullptr);
    if (own_ == nullptr || request_.kept().more_follow()) return End(absl::OkStatus());
    core_.transactions->KeepHistory(core_.transactions->LengthOfSnapshot(request_.only_reads()));
    response_.set_written_until(core_.proposer->WrittenUntil());
    if (request_.claims().empty()) return ChooseTime();
    locks().Claim(LockHolder::Of(request_.transaction()), claims(), std::chrono::milliseconds(request_.claim_ms()),
                  [self = shared_from_this()] { self->OnWorker(&StatementRun::AwaitWritersOfClaims); });
  }

 private:
  WriteLocks& locks() const { return core_.transactions->write_locks(); }
  std::vector<LatchName> claims() const { return {request_.claims().begin(), request_.claims().end()}; }

  void AwaitWritersOfClaims() {
    core_.latches->Acquire(claims(), [self = shared_from_this()](Latches::Hold hold) {
      hold.Release();
      self->ChooseTime();
    });
  }

  void ChooseTime() {
    if (absl::Status late = call_.Check(*core_.clock); !late.ok()) return End(late);
    if (absl::Status deposed = core_.proposer->ServingTerm().status(); !deposed.ok()) return End(deposed);
    // If it is too far ahead, the proxy finds out when the transaction needs the shard that it comes from.
    if (request_.least_time() != 0) core_.proposer->ReadTime(request_.least_time()).IgnoreError();
    const absl::StatusOr<uint64_t> time = core_.proposer->ReadTime(request_.time());
    if (!time.ok()) return End(time.status());
    // A new transaction takes a time after the reservation's entry. If the entry has taken longer than it reserves, the
    // time from before it has to do.
    TimeReservation& reservation = core_.transactions->reservation();
    const bool covered = reservation.Covers(term_, *time);
    if (covered || time_ == 0) time_ = *time;
    if (covered || reservation.Covers(term_, time_)) return AwaitEarlierEntries();
    reservation.Extend(term_, time_, [self = shared_from_this()](const absl::Status& status) {
      status.ok() ? self->OnWorker(&StatementRun::ChooseTime) : self->End(status);
    });
  }

  void AwaitEarlierEntries() {
    // A write holds the latches of its documents until it is applied. A fence holds none, and concerns all documents.
    const auto latched = [this](const DocumentPlace& one) {
      return core_.latches->Holds(DocumentLatch(copy_, one.first, one.second));
    };
    const bool concerned = named_.empty() || core_.proposer->GateMayChange() || std::ranges::any_of(named_, latched);
    if (concerned &&
        core_.proposer->AwaitUpTo(time_, [self = shared_from_this()] { self->OnWorker(&StatementRun::AwaitLocks); }))
      return;
    AwaitLocks();
  }

  void AwaitLocks() {
    if (!core_.applier->locks().Any()) return Run();
    const auto blocks = [this](const Prepared& prepared) {
      const auto is_locked = [&](const DocumentPlace& one) {
        return prepared.Locks(DocumentLatch(copy_, one.first, one.second));
      };
      return prepared.time() <= time_ &&
             (named_.empty() ? may_meet_(prepared) : std::ranges::any_of(named_, is_locked));
    };
    const auto then = [self = shared_from_this()](bool unlocked) {
      unlocked ? self->OnWorker(&StatementRun::Run) : self->End(rpc::DocumentLocked());
    };
    if (!core_.transactions->AwaitUnlocked(blocks, then)) Run();
  }

  void Run() {
    call_.statement = &statement_.emplace(&core_, term_, time_, own_, &request_, &response_);
    run_([self = shared_from_this()](absl::Status status) {
      if (!self->statement_->failure().ok()) status = self->statement_->failure();
      if (status.ok()) status = self->core_.applier->history().CheckKept(self->time_);
      status.ok() ? self->AwaitWritersOfLocks() : self->End(std::move(status));
    });
  }

  void AwaitWritersOfLocks() {
    std::vector<LatchName> busy = statement_->BusyLatches();
    if (busy.empty()) return End(absl::OkStatus());
    core_.latches->Acquire(std::move(busy), [self = shared_from_this()](Latches::Hold hold) {
      hold.Release();
      self->End(self->statement_->CheckBusyDocuments());
    });
  }

  void OnWorker(void (StatementRun::*step)()) {
    call_.may_block = true;
    if (core_.executor->Post([self = shared_from_this(), step] { (*self.*step)(); })) return;
    End(Unavailable("the server is overloaded or stopping"));
  }

  void End(absl::Status status) {
    core_.transactions->kept_changes().GiveBack(request_, std::move(own_), core_.clock->Now());
    if (response_.needs_all_own() || request_.kept().more_follow()) return done_(absl::OkStatus());
    if (status.ok()) {
      response_.set_time(time_);
      result_->SerializeToString(response_.mutable_response());
    } else if (rpc::ReasonOf(status) == v1::ErrorDetail::WRITE_CONFLICT) {
      core_.transactions->EndOpen(LockHolder::Of(request_.transaction()));
    } else if (!request_.claims().empty() || rpc::MayRunAgain(status)) {
      locks().EndClaims(LockHolder::Of(request_.transaction()));
    }
    done_(std::move(status));
  }

  const Core& core_;
  CallState call_;
  const v1::ShardEvaluateRequest& request_;
  v1::ShardEvaluateResponse& response_;
  const DoneCallback done_;
  std::function<void(DoneCallback)> run_;  // owns what the next three refer to
  Locks::Condition may_meet_;
  routing::DocumentNames named_;
  const google::protobuf::MessageLite* result_ = nullptr;
  CopyId copy_;
  Term term_;
  uint64_t time_ = 0;
  std::shared_ptr<MemoryOverlay> own_;
  std::optional<TransactionStatement> statement_;
};

}  // namespace

void TransactionPath::Evaluate(CallState call, const v1::ShardEvaluateRequest* request,
                               v1::ShardEvaluateResponse* response, DoneCallback done) {
  const auto run = std::make_shared<StatementRun>(core_, std::move(call), request, response, std::move(done));
  const auto bind = [&run](auto* path, auto... methods) { return (run->Bind(path, methods) || ...); };
  bind(reads_, &ReadPath::Get, &ReadPath::Scan, &ReadPath::Sorted, &ReadPath::Count, &ReadPath::FindFirst,
       &ReadPath::Aggregate);
  bind(writes_, &WritePath::Write, &WritePath::Modify, &WritePath::Insert, &WritePath::ModifyUnsharded,
       &WritePath::ModifyMany, &WritePath::FindAndModify, &WritePath::Bulk);
  run->Start();
}

}  // namespace terrane::shard
