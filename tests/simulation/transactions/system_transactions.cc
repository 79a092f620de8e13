#include "simulation/transactions/system_transactions.h"

#include <algorithm>

#include "common/limits/feature_level.h"
#include "migration/ownership/convert.h"
#include "net/rpc/transaction_errors.h"
#include "simulation/system.h"
#include "simulation/system_documents.h"
#include "simulation/transactions/system_transaction_ledger.h"
#include "simulation/transactions/system_transaction_plan.h"

namespace terrane::simulation {

using testing::TransactionOutcome;

constexpr int kTransactionClients = 3;

// Runs one transaction at a time, and asks until it knows the outcome. Some of its questions are answered much later.
class TransactionClient {
 public:
  TransactionClient(SimulatedSystem* system, TransactionLedger* ledger, int number, char busy_group,
                    const bool* needs_no_token)
      : system_(*system),
        world_(system->world),
        ledger_(*ledger),
        needs_no_token_(*needs_no_token),
        busy_group_(busy_group) {
    id_.set_session(StrCat("session", number, "        ").substr(0, 16));
  }

  bool went_on() const { return went_on_; }
  bool stopped() const { return current_ == nullptr; }

  void Next() {
    // After the faults, the run only waits for moves and for one more commit of each client.
    const Time pause = world_.Between(0ms, went_on_ ? 1s : system_.think_max + 20ms);
    // Clients that begin on the same beat have more conflicts.
    constexpr Time kBeat = 50ms;
    system_.bystander->After(pause + kBeat - (world_.now() + pause) % kBeat, [this] {
      if (world_.now() < system_.rest_until) return Next();
      plan_ = ChooseTransaction(world_.random(), busy_group_);
      Begin(system_.AnyProxy());
    });
  }

  // Instead of Next: reads its group in one transaction, and appends to it when the successor may have taken over.
  void Glance() {
    goes_on_ = false;
    plan_.statements = {{.kind = Statement::Kind::kScanGroup, .name = {busy_group_, '0'}}};
    Begin(system_.AnyProxy());
    Within(60ms, [this] {
      if (!stopped()) return;
      plan_.form = Form::kPlain;
      plan_.statements.front().kind = Statement::Kind::kAppend;
      Begin(system_.AnyProxy());
    });
  }

 private:
  using Answer = absl::StatusOr<Message>;
  using Form = TransactionPlan::Form;
  struct Run {
    TransactionRecord* record = nullptr;
    Proxy* proxy = nullptr;  // gets the statements
    bool sends_token = true;
    std::string token;
  };
  static constexpr Time kTimeout = 2s;

  void Within(Time most, std::function<void()> then) {
    system_.bystander->After(world_.Between(0ms, most), std::move(then));
  }
  // Some calls end while their entry is on its way.
  Time SomeTimeout() { return world_.Chance(150) ? world_.Between(1ms, 8ms) : kTimeout; }

  void Begin(Proxy* proxy) {
    const bool owes_commit = goes_on_ && !went_on_;
    if (system_.stopping && !owes_commit) return;
    id_.set_statement(id_.statement() + 10);  // a batch needs a number for each operation
    current_ = ledger_.Begin(id_);
    for (Statement& statement : plan_.statements) {
      if (statement.kind == Statement::Kind::kAppend) statement.value = static_cast<int64_t>(++system_.next_value);
    }
    const Run run{current_, proxy, !needs_no_token_ || world_.Chance(200)};
    locks_ = world_.Chance(400);
    if (plan_.form == Form::kTransaction) return RunStatement(run);
    if (!plan_.statements.front().writes()) return ReadPlainly(run);
    current_->statements = plan_.statements;
    if (plan_.form == Form::kPlain) return WritePlainly(run);
    Apply(run);
    SometimesRepeat([this, run] { Apply(run); });
  }

  void RunStatement(Run run) {
    const std::vector<Statement>& before = run.record->statements;
    if (before.size() == plan_.statements.size()) return CommitOrAbort(run);
    Statement statement = plan_.statements[before.size()];
    if (statement.kind == Statement::Kind::kRewrite) statement.seen = before.back().seen;
    v1::StatementRequest request = statement.ToRequest();
    *request.mutable_transaction() = id_;
    request.set_index(std::ssize(before));
    request.set_locks(locks_);
    system_.AskProxy(run.proxy, request, kTimeout, [this, run, statement](const Answer& answer) mutable {
      if (!answer.ok()) return Refused(run, answer.status());
      const auto& response = static_cast<const v1::StatementResponse&>(**answer);
      if (!statement.TakeAnswer(response))
        world_.Fail("a statement returns a document twice, or one that does not match");
      if (run.record->snapshot == 0) run.record->snapshot = run.proxy->SnapshotOf(id_);
      run.record->statements.push_back(statement);
      run.token = response.recovery_token();
      // Some transactions stay open across a move or an election.
      Within(!system_.winding_up && world_.Chance(60) ? 500ms : 3ms, [this, run] { RunStatement(run); });
    });
  }

  void CommitOrAbort(const Run& run) {
    if (world_.Chance(40)) {
      v1::AbortRequest request;
      *request.mutable_transaction() = id_;
      return system_.AskProxy(run.proxy, request, kTimeout, [this, run](const Answer& answer) {
        End(run, TransactionOutcome::kAborted, "transaction aborted by its client");
        if (answer.ok()) Commit(run, system_.AnyProxy());  // must fail
      });
    }
    Commit(run, run.proxy);
    if (run.token.empty()) return;  // nobody stores the outcome of a transaction that has only read
    if (!run.sends_token && system_.faults && run.proxy->alive() && world_.Chance(40)) {
      world_.Probe("proxy stopped during a commit without a token");
      Within(2ms, [this, run] { run.proxy->Pause(world_.now() + world_.Between(50ms, 1500ms)); });
      Within(20ms, [this, run] { Commit(run, system_.AnyProxy()); });
    }
    if (!run.sends_token && world_.Chance(50)) Within(10ms, [this, run] { AbortLate(run); });
    SometimesRepeat([this, run] {
      if (run.record == current_) world_.Probe("two commits at once");
      Commit(run, world_.Chance(300) ? run.proxy : system_.AnyProxy());
    });
  }

  void AbortLate(const Run& run) {
    v1::AbortRequest request;
    *request.mutable_transaction() = run.record->id;
    system_.AskProxy(system_.AnyProxy(), request, kTimeout, [this, run](const Answer& answer) {
      if (answer.ok() || rpc::MayRunAgain(answer.status()))
        End(run, TransactionOutcome::kAborted, "transaction aborted by its client");
    });
  }

  // At once, when the answer is overdue, or long after it.
  void SometimesRepeat(const std::function<void()>& ask) {
    if (world_.Chance(100)) Within(4ms, ask);
    if (world_.Chance(100)) Within(3s, ask);
    Within(1s, [this, record = current_, ask] {
      if (record == current_) ask();
    });
  }

  void Commit(const Run& run, Proxy* proxy) {
    v1::CommitRequest request;
    *request.mutable_transaction() = run.record->id;
    if (run.sends_token) request.set_recovery_token(run.token);
    system_.AskProxy(proxy, request, SomeTimeout(), [this, run, proxy](const Answer& answer) {
      // A proxy demands the token until it has heard of the upgrade.
      if (rpc::IsUnanswered(answer.status()) || (!run.sends_token && absl::IsInvalidArgument(answer.status())))
        return AskAgain(run, [this, run] { Commit(run, system_.AnyProxy()); });
      if (!run.sends_token && !run.token.empty() && proxy != run.proxy)
        world_.Probe(answer.ok() ? "commit found without a token" : "abort found without a token");
      if (rpc::ReasonOf(answer.status()) == v1::ErrorDetail::OUTCOME_FORGOTTEN && system_.outcomes_expire) {
        world_.Probe("outcome forgotten");
        return End(run, TransactionOutcome::kUnknown, "transaction ended with unknown outcome");
      }
      if (!answer.ok()) return Refused(run, answer.status());
      if (run.record == current_ && proxy != run.proxy) world_.Probe("commit recovered at another proxy");
      if (run.record == current_ && !run.token.empty() && system_.winding_up) went_on_ = true;
      End(run, TransactionOutcome::kCommitted, run.token.empty() ? "transaction only read" : "transaction committed");
    });
  }

  void Apply(const Run& run) {
    v1::ApplyRequest request;
    *request.mutable_retry() = run.record->id;
    for (const Statement& statement : run.record->statements) {
      v1::ApplyOperation* operation = request.add_operations();
      operation->set_collection(kCollection);
      *operation->mutable_operation() = statement.ToOperation();
    }
    system_.AskProxy(system_.AnyProxy(), request, SomeTimeout(), [this, run](const Answer& answer) {
      if (rpc::IsUnanswered(answer.status())) return AskAgain(run, [this, run] { Apply(run); });
      if (absl::IsFailedPrecondition(answer.status())) return End(run, TransactionOutcome::kAborted, "batch refused");
      if (!answer.ok()) return Unexpected(answer.status());
      const auto& counts = static_cast<const v1::ApplyResponse&>(**answer);
      if (counts.inserted() + counts.matched() != std::ssize(run.record->statements)) {
        world_.Fail(StrCat("a batch has wrong counts: ", counts.ShortDebugString()));
      }
      if (run.record != current_) world_.Probe("batch acknowledged again");
      End(run, TransactionOutcome::kCommitted, "batch committed");
    });
  }

  void WritePlainly(const Run& run) {
    v1::UpdateRequest request = run.record->statements.front().ToRequest().update();
    *request.mutable_retry() = id_;
    system_.AskProxy(system_.AnyProxy(), request, kTimeout, [this, run](const Answer& answer) {
      if (rpc::IsUnanswered(answer.status())) return AskAgain(run, [this, run] { WritePlainly(run); });
      if (!answer.ok()) return Unexpected(answer.status());
      End(run, TransactionOutcome::kCommitted, "plain write among transactions");
    });
  }

  void ReadPlainly(const Run& run) {
    system_.AskProxy(system_.AnyProxy(), plan_.statements.front().ToRequest().find_one(), kTimeout,
                     [this, run](const Answer& answer) {
                       if (rpc::IsUnanswered(answer.status())) return AskAgain(run, [this, run] { ReadPlainly(run); });
                       if (!answer.ok()) return Unexpected(answer.status());
                       Statement& read = run.record->statements.emplace_back(plan_.statements.front());
                       read.seen[read.name] = ContentOf(static_cast<const v1::FindOneResponse&>(**answer).document());
                       End(run, TransactionOutcome::kCommitted, "plain read among transactions");
                     });
  }

  void AskAgain(const Run& run, std::function<void()> ask) {
    if (run.record == current_) Within(world_.Chance(800) ? 10ms : 400ms, std::move(ask));
  }

  void Unexpected(const absl::Status& status) {
    world_.Fail(StrCat("a client of transactions is told: ", status.ToString()));
  }

  void Refused(const Run& run, const absl::Status& status) {
    constexpr TransactionOutcome kAborted = TransactionOutcome::kAborted;
    if (rpc::IsUnanswered(status)) {
      // Its proxy may still renew its locks.
      v1::AbortRequest request;
      *request.mutable_transaction() = run.record->id;
      system_.AskProxy(run.proxy, request, kTimeout, [](const Answer&) {});
      return End(run, kAborted, "statement not answered");
    }
    switch (rpc::ReasonOf(status)) {
      case v1::ErrorDetail::WRITE_CONFLICT:
        return End(run, kAborted, "write conflict", /*repeat=*/world_.Chance(800));
      case v1::ErrorDetail::SNAPSHOT_UNAVAILABLE:
        return End(run, kAborted, "snapshot unavailable");
      case v1::ErrorDetail::NO_SUCH_TRANSACTION:
        return End(run, kAborted, "no such transaction");
      case v1::ErrorDetail::CLOCK_AHEAD:
        return End(run, kAborted, "snapshot too far ahead of a shard's clock");
      default:
        return Unexpected(status);
    }
  }

  void End(const Run& run, TransactionOutcome outcome, const char* probe, bool repeat = false) {
    ledger_.Told(run.record, outcome);
    if (run.record != current_) return;
    world_.Probe(probe);
    current_ = nullptr;
    if (!goes_on_) return;
    repeat ? Begin(run.proxy) : Next();  // the same proxy knows what to claim
  }

  SimulatedSystem& system_;
  World& world_;
  TransactionLedger& ledger_;
  const bool& needs_no_token_;
  const char busy_group_;
  v1::RetryId id_;  // this field and the next two: of the last transaction
  TransactionPlan plan_;
  bool locks_ = false;
  TransactionRecord* current_ = nullptr;  // null between transactions
  bool goes_on_ = true;                   // after a transaction, with the next one
  bool went_on_ = false;                  // it has committed since the faults ended
};

TransactionWorkload::TransactionWorkload(SimulatedSystem* system)
    : system_(*system), ledger_(std::make_unique<TransactionLedger>(&system->world)) {}

TransactionWorkload::~TransactionWorkload() = default;

void TransactionWorkload::Start() {
  const char busy_group = kDocumentGroups[system_.world.random().Below(kDocumentGroups.size())];
  for (int number = 0; number < kTransactionClients; ++number) {
    clients_.push_back(
        std::make_unique<TransactionClient>(&system_, ledger_.get(), number, busy_group, &needs_no_token_));
    clients_.back()->Next();
  }
  // Without a token, nothing tells that a transaction is older than its outcome's life.
  if (system_.outcomes_expire || system_.world.Chance(400)) return;
  v1::MetadataCommand raise;
  raise.mutable_raise_level()->set_level(kFeatureLevel);
  system_.AskMetadata(raise, [this](const v1::CommandResult&) { needs_no_token_ = true; });
}

void TransactionWorkload::Applied(const std::string& shard, const v1::ShardEntry& entry) {
  ledger_->Applied(shard, entry);
}

void TransactionWorkload::Glance(const v1::KeyRange& range) {
  if (clients_.empty() || system_.world.now() < system_.rest_until) return;
  for (const char group : kDocumentGroups) {
    if (!shard::FromProto(range).Contains(KeyOf(std::string{group, '0'}))) continue;
    const int number = kTransactionClients + static_cast<int>(glancers_.size());
    glancers_
        .emplace_back(std::make_unique<TransactionClient>(&system_, ledger_.get(), number, group, &needs_no_token_))
        ->Glance();
  }
}

bool TransactionWorkload::WentOn() const {
  return std::ranges::all_of(clients_, &TransactionClient::went_on);
}

bool TransactionWorkload::Stopped() const {
  return std::ranges::all_of(clients_, &TransactionClient::stopped) &&
         std::ranges::all_of(glancers_, &TransactionClient::stopped);
}

void TransactionWorkload::Judge(std::function<void()> then) {
  Statement scan{.kind = Statement::Kind::kScanAll};
  const auto judge = [this, scan,
                      then = std::move(then)](const absl::StatusOr<std::vector<std::string>>& found) mutable {
    if (!found.ok()) return system_.world.Fail(StrCat("the last scan fails: ", found.status().ToString()));
    v1::StatementResponse response;
    response.mutable_find()->mutable_documents()->Add(found->begin(), found->end());
    if (!scan.TakeAnswer(response)) return system_.world.Fail("the last scan returns a document twice");
    ledger_->CheckAtEnd(scan.seen);
    then();
  };
  system_.proxies[0]->Find(scan.ToRequest().find(), 20s, judge);
}

}  // namespace terrane::simulation
