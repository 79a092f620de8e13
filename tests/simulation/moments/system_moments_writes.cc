// How the clients of SystemOptions::moments write.
#include <utility>

#include "document/builder.h"
#include "net/rpc/part_status.h"
#include "net/rpc/transaction_errors.h"
#include "simulation/moments/system_moments_clients.h"
#include "simulation/system.h"
#include "simulation/system_documents.h"

namespace terrane::simulation {
namespace {

absl::Status StatusOfWrite(const absl::StatusOr<Message>& answer) {
  const auto* const bulk = answer.ok() ? dynamic_cast<const v1::BulkWriteResponse*>(answer->get()) : nullptr;
  if (bulk == nullptr) return answer.status();
  return bulk->results().empty() ? Unavailable("it was not begun") : rpc::StatusOfPart(bulk->results(0));
}

}  // namespace

MomentClient::MomentClient(SimulatedSystem* system, MomentsLedger* ledger, size_t number, uint64_t marked_permille)
    : system_(*system),
      world_(system->world),
      ledger_(*ledger),
      name_(StrCat("client ", number)),
      marked_permille_(marked_permille) {
  id_.set_session(StrCat("session ", 10'000'000 + number));
}

void MomentClient::TellTime(Proxy* proxy, const Then& send) {
  const std::chrono::milliseconds wait = proxy->hybrid().ObserveClient(time_);
  if (wait == 0ms) return send();
  system_.bystander->After(wait, [this, proxy, send] { TellTime(proxy, send); });
}

void MomentClient::Write(Proxy* proxy, const std::vector<size_t>& documents, Then then) {
  TellTime(proxy, [this, proxy, documents, then = std::move(then)] { BeginWrite(proxy, documents, then); });
}

void MomentClient::BeginWrite(Proxy* proxy, const std::vector<size_t>& documents, Then then) {
  const Attempt attempt{ledger_.BeginWrite({name_, WitnessOf(*proxy)}), WitnessOf(*proxy), std::move(then)};
  id_.set_statement(id_.statement() + static_cast<int64_t>(kMomentDocuments));  // a number for each operation
  v1::BulkWriteRequest bulk;
  bulk.set_collection(kCollection);
  for (const size_t document : documents) *bulk.add_operations() = ChooseOperation(attempt.write, document);
  if (documents.size() == 1) {
    *bulk.mutable_retry() = id_;
    return SendUntilAnswered(proxy, bulk, attempt);
  }
  if (world_.Chance(400)) return BeginTransaction(proxy, bulk, attempt);
  v1::ApplyRequest batch;
  *batch.mutable_retry() = id_;
  for (const v1::BulkOperation& operation : bulk.operations()) {
    v1::ApplyOperation& added = *batch.add_operations();
    added.set_collection(kCollection);
    *added.mutable_operation() = operation;
  }
  SendUntilAnswered(proxy, batch, attempt);
}

v1::BulkOperation MomentClient::ChooseOperation(int64_t write, size_t document) {
  v1::BulkOperation operation;
  const std::string id = IdOfMomentDocument(document);
  if (const int64_t deleted = world_.Chance(200) ? ledger_.ReserveDeletion(write, document) : 0; deleted != 0) {
    operation.mutable_remove()->set_filter(document::Builder().Append("_id", id).Append("w", deleted).Finish());
    return operation;
  }
  v1::BulkOperation::Update& update = *operation.mutable_update();
  update.set_filter(FilterOf(id));
  update.set_update(DocumentVersion::Choose(world_.random(), document, write, marked_permille_).ToUpdate());
  update.set_upsert(true);
  return operation;
}

void MomentClient::BeginTransaction(Proxy* proxy, const v1::BulkWriteRequest& bulk, const Attempt& attempt) {
  v1::StatementRequest statement;
  *statement.mutable_transaction() = id_;
  *statement.mutable_bulk_write() = bulk;
  statement.set_locks(world_.Chance(400));
  system_.AskProxy(proxy, statement, kTimeout, [this, proxy, attempt](const Answer& answer) {
    if (!answer.ok()) {
      if (!rpc::IsUnanswered(answer.status()) && !rpc::MayRunAgain(answer.status()))
        world_.Fail(StrCat("a statement is told: ", answer.status().ToString()));
      AbortEverywhere();
      return attempt.then();
    }
    v1::CommitRequest commit;
    *commit.mutable_transaction() = id_;
    commit.set_recovery_token(static_cast<const v1::StatementResponse&>(**answer).recovery_token());
    if (!commit.recovery_token().empty()) return SendUntilAnswered(proxy, commit, attempt);
    AbortEverywhere();
    attempt.then();
  });
}

template <typename Request>
void MomentClient::SendUntilAnswered(Proxy* proxy, const Request& request, const Attempt& attempt) {
  if (WitnessOf(*proxy) != attempt.first_proxy) ledger_.ForgetWitness(attempt.write, attempt.first_proxy);
  system_.AskProxy(proxy, request, kTimeout, [this, proxy, request, attempt](const Answer& answer) {
    const absl::Status status = StatusOfWrite(answer);
    if (rpc::IsUnanswered(status)) {
      return system_.bystander->After(world_.Between(0ms, 30ms), [this, request, attempt] {
        Proxy* const next = system_.AnyProxy();
        TellTime(next, [this, next, request, attempt] { SendUntilAnswered(next, request, attempt); });
      });
    }
    if (status.ok()) {
      HearTime(proxy);
      ledger_.Acknowledged(attempt.write, {name_, WitnessOf(*proxy)});
      const bool is_plain = std::is_same_v<Request, v1::BulkWriteRequest>;
      world_.Probe(is_plain ? "write beside searches acknowledged" : "commit beside searches acknowledged");
    } else if (rpc::MayRunAgain(status)) {
      AbortEverywhere();
    } else {
      world_.Fail(StrCat("write ", attempt.write, " is told: ", status.ToString()));
    }
    attempt.then();
  });
}

void MomentClient::AbortEverywhere() {
  v1::AbortRequest abort;
  *abort.mutable_transaction() = id_;
  for (const auto& proxy : system_.proxies) system_.AskProxy(proxy.get(), abort, kTimeout, [](const Answer&) {});
}

}  // namespace terrane::simulation
