#include "simulation/transactions/system_unique_clients.h"

#include "document/builder.h"
#include "net/rpc/part_status.h"
#include "net/rpc/transaction_errors.h"
#include "simulation/system.h"

namespace terrane::simulation {

// One request with all its tries. It ends with the first whole answer, but the ledger hears of each.
class UniqueClients::Run : public std::enable_shared_from_this<Run> {
 public:
  Run(SimulatedSystem* system, UniqueLedger* ledger, UniquePlan plan, std::function<void()> then)
      : system_(*system), world_(system->world), ledger_(*ledger), plan_(std::move(plan)), then_(std::move(then)) {}

  void Begin() {
    int64_t number = first();
    for (const UniqueLedger::Intent& intent : plan_.intents) ledger_.Begin(number++, intent);
    if (plan_.form == Form::kTransaction) return BeginTransaction();
    Try();
    if (world_.Chance(150)) TryWithin(10ms);
    if (world_.Chance(150)) TryWithin(1s);
  }

 private:
  using Answer = absl::StatusOr<Message>;
  using Form = UniquePlan::Form;
  static constexpr Time kTimeout = 2s;

  static bool IsPassing(const absl::Status& status) {
    return rpc::IsUnanswered(status) || rpc::ReasonOf(status) == v1::ErrorDetail::CLOCK_AHEAD;
  }
  int64_t first() const { return plan_.id.statement(); }
  void End() {
    if (then_) std::exchange(then_, nullptr)();
  }
  void TryWithin(Time most) {
    system_.bystander->After(world_.Between(0ms, most), [self = shared_from_this()] { self->Try(); });
  }

  void Try() {
    if (plan_.form == Form::kFind) {
      v1::FindOneRequest find;
      find.set_collection(kCollection);
      find.set_filter(document::Builder().Append("v", plan_.intents[0].sought).Finish());
      return Send(find, &Run::TakeFound);
    }
    if (plan_.form == Form::kTransaction) return Send(commit_, &Run::TakeCommit);
    if (plan_.form != Form::kSwap) return Send(Bulk(), &Run::TakeBulk);
    v1::ApplyRequest swap;
    *swap.mutable_retry() = plan_.id;
    for (const v1::BulkOperation& operation : plan_.operations) {
      v1::ApplyOperation& added = *swap.add_operations();
      added.set_collection(kCollection);
      added.set_must_match(true);
      *added.mutable_operation() = operation;
    }
    Send(swap, &Run::TakeSwap);
  }

  v1::BulkWriteRequest Bulk() const {
    v1::BulkWriteRequest bulk;
    bulk.set_collection(kCollection);
    bulk.set_unordered(plan_.form == Form::kUnordered);
    if (plan_.form != Form::kTransaction) *bulk.mutable_retry() = plan_.id;
    bulk.mutable_operations()->Add(plan_.operations.begin(), plan_.operations.end());
    return bulk;
  }

  // `take` returns false if a part of the answer is missing.
  template <typename Request>
  void Send(const Request& request, bool (Run::*take)(const Answer&, Time)) {
    Proxy* const proxy = proxy_ != nullptr ? std::exchange(proxy_, nullptr) : system_.AnyProxy();
    const Time timeout = world_.Chance(100) ? world_.Between(1ms, 15ms) : kTimeout;
    system_.AskProxy(proxy, request, timeout,
                     [this, self = shared_from_this(), take, sent = world_.now()](const Answer& answer) {
                       if (!IsPassing(answer.status()) && (this->*take)(answer, sent)) return End();
                       if (then_) TryWithin(world_.Chance(700) ? 30ms : 400ms);
                     });
  }

  void Refused(int64_t number, Time sent, const absl::Status& status) {
    if (rpc::ReasonOf(status) == v1::ErrorDetail::DUPLICATE_KEY) return ledger_.RefusedAsDuplicate(number, sent);
    // A stored outcome does not say why.
    if (absl::IsFailedPrecondition(status) && MessageOf(status).find("refused before") != std::string_view::npos)
      return ledger_.Refused(number, sent);
    world_.Fail(StrCat("request ", number, " is told: ", status.ToString()));
  }

  static int64_t DocumentsOf(const v1::BulkResult& result) {
    const bool has_inserted = !result.inserted_id().empty() || !result.upserted_id().empty();
    return has_inserted ? 1 : std::max(result.matched(), result.deleted());
  }

  bool TakeFound(const Answer& answer, Time sent) {
    if (!answer.ok()) {
      Refused(first(), sent, answer.status());
    } else if (const auto& response = static_cast<const v1::FindOneResponse&>(**answer); !response.found()) {
      ledger_.ReadNothing(first(), sent);
    } else if (NumberIn(response.document(), "v") != plan_.intents[0].sought) {
      world_.Fail(StrCat("request ", first(), " finds a document with another value"));
    }
    return true;
  }

  bool TakeBulk(const Answer& answer, Time sent) {
    if (!answer.ok()) {
      Refused(first(), sent, answer.status());
      return true;
    }
    const auto& response = static_cast<const v1::BulkWriteResponse&>(**answer);
    if (world_.tracing()) world_.Trace(StrCat("unique: write ", first(), " is told ", response.ShortDebugString()));
    for (const v1::BulkResult& result : response.results()) {
      const absl::Status status = rpc::StatusOfPart(result);
      if (IsPassing(status)) return false;
      const int64_t number = first() + result.index();
      status.ok() ? ledger_.Changed(number, sent, DocumentsOf(result)) : Refused(number, sent, status);
    }
    return response.next() == 0;
  }

  bool TakeSwap(const Answer& answer, Time sent) {
    if (answer.ok()) world_.Probe("values swapped");
    if (answer.ok() || absl::IsFailedPrecondition(answer.status())) {
      for (const int64_t number : {first(), first() + 1}) ledger_.Changed(number, sent, answer.ok() ? 1 : 0);
    } else {
      Refused(first(), sent, answer.status());
    }
    return true;
  }

  void BeginTransaction() {
    v1::StatementRequest statement;
    *statement.mutable_transaction() = *commit_.mutable_transaction() = plan_.id;
    *statement.mutable_bulk_write() = Bulk();
    statement.set_locks(world_.Chance(400));
    proxy_ = system_.AnyProxy();
    system_.AskProxy(proxy_, statement, kTimeout, [this, self = shared_from_this()](const Answer& answer) {
      if (!answer.ok()) {
        if (!IsPassing(answer.status()) && !rpc::MayRunAgain(answer.status()))
          Refused(first(), world_.now(), answer.status());
        return Abort();
      }
      const auto& response = static_cast<const v1::StatementResponse&>(**answer);
      if (DocumentsOf(response.bulk_write().results(0)) == 0) {
        ledger_.FoundNothing(first());
        return Abort();
      }
      commit_.set_recovery_token(response.recovery_token());
      // Some stay open while the index goes through its stages.
      TryWithin(ledger_.index().global().stage() < v1::GlobalIndex::ANNOUNCED ? 1s : 30ms);
    });
  }

  void Abort() {
    v1::AbortRequest abort;
    *abort.mutable_transaction() = plan_.id;
    for (const auto& proxy : system_.proxies) system_.AskProxy(proxy.get(), abort, kTimeout, [](const Answer&) {});
    End();
  }

  bool TakeCommit(const Answer& answer, Time sent) {
    if (answer.ok()) {
      ledger_.Changed(first(), sent, 1);
      return true;
    }
    if (!rpc::MayRunAgain(answer.status())) Refused(first(), sent, answer.status());
    Abort();  // another proxy may have given this answer
    return true;
  }

  SimulatedSystem& system_;
  World& world_;
  UniqueLedger& ledger_;
  const UniquePlan plan_;
  std::function<void()> then_;
  Proxy* proxy_ = nullptr;  // for the next try; null: any
  v1::CommitRequest commit_;
};

UniqueClients::UniqueClients(SimulatedSystem* system, UniqueLedger* ledger)
    : system_(*system), ledger_(*ledger), planner_(&system->world, ledger) {}

void UniqueClients::Start(bool is_spread) {
  constexpr int kUniqueClients = 5;
  is_spread_ = is_spread;
  early_collision_permille_ = system_.world.Chance(400) ? 300 : 0;
  for (int i = 0; i < kUniqueClients; ++i) Next();
}

void UniqueClients::RemoveDuplicates(std::function<void()> then) {
  early_collision_permille_ = 0;
  Begin(planner_.Clearing(), std::move(then));
}

void UniqueClients::Next() {
  World& world = system_.world;
  // Clients that begin on the same beat have more conflicts.
  constexpr Time kBeat = 100ms;
  const Time rest = system_.winding_up ? 3 * kBeat : 0ms;
  system_.bystander->After(rest + kBeat - world.now() % kBeat + world.Between(0ms, 15ms), [this, &world] {
    if (system_.stopping) return;
    if (world.now() < system_.rest_until) return Next();
    const bool may_collide = ledger_.IsEnforced() || world.Chance(early_collision_permille_);
    Begin(planner_.Choose(is_spread_, may_collide), [this] { Next(); });
  });
}

void UniqueClients::Begin(UniquePlan plan, std::function<void()> then) {
  ++begun_;
  std::make_shared<Run>(&system_, &ledger_, std::move(plan), [this, then = std::move(then)] {
    ++ended_;
    then();
  })->Begin();
}

}  // namespace terrane::simulation
