#include "simulation/names/system_names_clients.h"

#include <algorithm>
#include <utility>

#include "document/builder.h"
#include "net/rpc/part_status.h"
#include "net/rpc/transaction_errors.h"
#include "simulation/system.h"
#include "simulation/system_documents.h"

namespace terrane::simulation {
namespace {

using document::Builder;

constexpr Time kTimeOfRequestByName = 1500ms;
// In different chunks. Each is the `_id` of a document that updates change, and begins the ids of new documents.
constexpr const char* kLetters[] = {"a", "f", "k"};

}  // namespace

NamesClients::NamesClients(SimulatedSystem* system, NamesLedger* ledger)
    : system_(*system), world_(system->world), ledger_(*ledger) {}

void NamesClients::Start() {
  system_.bystander->After(world_.Between(0ms, system_.winding_up ? 200ms : 30ms), [this] {
    if (system_.stopping) return;
    Start();
    if (world_.now() < system_.rest_until) return;
    const uint64_t choice = world_.random().Below(100);
    if (choice < 20) return Read();
    if (choice < 70) return WriteBulk();
    if (choice < 80) return ApplyBatch();
    v1::CommitRequest commit;
    commit.mutable_transaction()->set_session(StrCat("session ", 10'000'000 + ++sessions_));
    RunTransaction(system_.AnyProxy(), commit, {});
  });
}

std::string NamesClients::SomeName() {
  const auto& all = ledger_.names();
  const std::vector<std::string>& names =
      world_.Chance(700) ? all.begin()->second : all.rbegin()->second;  // the chunks of the first one move
  const size_t age = world_.Chance(550) ? 0 : 1 + world_.random().Below(2);
  return names[names.size() - 1 - std::min(age, names.size() - 1)];
}

std::string NamesClients::SomeLetter() {
  return kLetters[world_.random().Below(std::size(kLetters))];
}

v1::BulkOperation NamesClients::Insert(const std::string& name, std::vector<int64_t>* writes) {
  const int64_t number = writes->emplace_back(ledger_.BeginWrite(name, /*inserts=*/true));
  v1::BulkOperation operation;
  operation.set_insert(Builder().Append("_id", StrCat(SomeLetter(), number)).Append("v", number).Finish());
  return operation;
}

v1::BulkOperation NamesClients::Update(const std::string& name, bool of_many, std::vector<int64_t>* writes) {
  const int64_t number = writes->emplace_back(ledger_.BeginWrite(name, /*inserts=*/false));
  document::ArrayBuilder all;
  for (const char* const letter : kLetters) all.Add(document::Value::String(letter));
  v1::BulkOperation operation;
  v1::BulkOperation::Update& update = *operation.mutable_update();
  update.set_filter(of_many ? Builder().Append("_id", Builder().Append("$in", all)).Finish() : FilterOf(SomeLetter()));
  update.set_update(Builder().Append("$set", Builder().Append("v", number)).Finish());
  update.set_multi(of_many);
  update.set_upsert(!of_many);
  return operation;
}

template <typename Request, typename Then>
void NamesClients::Send(Proxy* proxy, const Request& request, Then then) {
  ++running_;
  system_.AskProxy(proxy, request, kTimeOfRequestByName, [this, then = std::move(then)](const Answer& answer) {
    --running_;
    then(answer);
  });
}

void NamesClients::Acknowledge(const std::vector<int64_t>& writes) {
  for (const int64_t write : writes) ledger_.Acknowledged(write);
  ++acknowledged_;
  world_.Probe("write by name acknowledged");
}

void NamesClients::Judge(const absl::Status& status, bool is_of_transaction) {
  const v1::ErrorDetail::Reason reason = rpc::ReasonOf(status);
  if (reason == v1::ErrorDetail::STALE_NAME) world_.Probe("a cut-off proxy gave an error");
  if (status.ok() || reason == v1::ErrorDetail::NO_SUCH_COLLECTION) return;
  if (is_of_transaction && rpc::MayRunAgain(status)) return world_.Probe("transaction by name aborted");
  // Renames alone cause no error. A simulated move may take longer than a request has time.
  const bool may_fail = system_.options.faults || system_.options.moves;
  if (may_fail && (rpc::IsUnanswered(status) || reason == v1::ErrorDetail::CLOCK_AHEAD)) return;
  world_.Fail(StrCat("a client is told: ", status.ToString()));
}

void NamesClients::Read() {
  v1::FindOneRequest find;
  find.set_collection(SomeName());
  find.set_filter(FilterOf(SomeLetter()));
  Send(system_.AnyProxy(), find, [this, name = find.collection(), ticket = ledger_.BeginRead()](const Answer& answer) {
    if (!answer.ok()) return Judge(answer.status(), /*is_of_transaction=*/false);
    const auto& response = static_cast<const v1::FindOneResponse&>(**answer);
    if (response.found()) ledger_.Read(name, ticket, response.document());
  });
}

void NamesClients::WriteBulk() {
  v1::BulkWriteRequest bulk;
  std::vector<int64_t> writes;
  bulk.set_collection(SomeName());
  bulk.set_unordered(world_.Chance(500));
  const bool only_inserts = world_.Chance(500);
  for (uint64_t count = world_.Chance(500) ? 1 : 2 + world_.random().Below(6); count > 0; --count) {
    *bulk.add_operations() = only_inserts || world_.Chance(300)
                                 ? Insert(bulk.collection(), &writes)
                                 : Update(bulk.collection(), world_.Chance(300), &writes);
  }
  Send(system_.AnyProxy(), bulk, [this, bulk, writes](const Answer& answer) {
    if (absl::IsNotFound(answer.status())) {
      for (const int64_t write : writes) ledger_.Refused(write);
    }
    if (!answer.ok()) return Judge(answer.status(), /*is_of_transaction=*/false);
    for (const v1::BulkResult& result : static_cast<const v1::BulkWriteResponse&>(**answer).results()) {
      const absl::Status status = rpc::StatusOfPart(result);
      const int64_t write = writes[static_cast<size_t>(result.index())];
      Judge(status, /*is_of_transaction=*/false);
      if (absl::IsNotFound(status)) world_.Probe("a rename has divided a bulk");
      // An update of many documents may have changed a part of them.
      if (absl::IsNotFound(status) && !bulk.operations(result.index()).update().multi()) ledger_.Refused(write);
      if (status.ok() && (result.modified() > 0 || !result.inserted_id().empty() || !result.upserted_id().empty()))
        Acknowledge({write});
    }
  });
}

void NamesClients::ApplyBatch() {
  v1::ApplyRequest batch;
  std::vector<int64_t> writes;
  for (int i = 0; i < 2; ++i) {
    v1::ApplyOperation& operation = *batch.add_operations();
    operation.set_collection(SomeName());
    *operation.mutable_operation() = Insert(operation.collection(), &writes);
  }
  Send(system_.AnyProxy(), batch, [this, writes](const Answer& answer) {
    answer.ok() ? Acknowledge(writes) : Judge(answer.status(), /*is_of_transaction=*/false);
  });
}

void NamesClients::RunTransaction(Proxy* proxy, const v1::CommitRequest& commit, std::vector<int64_t> writes) {
  v1::StatementRequest statement;
  *statement.mutable_transaction() = commit.transaction();
  statement.set_index(std::ssize(writes));
  statement.set_locks(writes.empty() && world_.Chance(400));
  v1::BulkWriteRequest& bulk = *statement.mutable_bulk_write();
  bulk.set_collection(SomeName());
  *bulk.add_operations() = Insert(bulk.collection(), &writes);
  Send(proxy, statement, [this, proxy, commit, writes](const Answer& answer) {
    if (!answer.ok()) {
      v1::AbortRequest abort;
      *abort.mutable_transaction() = commit.transaction();
      Send(proxy, abort, [](const Answer&) {});
      return Judge(answer.status(), /*is_of_transaction=*/true);
    }
    v1::CommitRequest next = commit;
    next.set_recovery_token(static_cast<const v1::StatementResponse&>(**answer).recovery_token());
    ++running_;
    system_.bystander->After(world_.Between(0ms, world_.Chance(700) ? 5ms : 300ms), [this, proxy, next, writes] {
      --running_;
      writes.size() < 3 && world_.Chance(500) ? RunTransaction(proxy, next, writes) : Commit(proxy, next, writes);
    });
  });
}

void NamesClients::Commit(Proxy* proxy, const v1::CommitRequest& commit, const std::vector<int64_t>& writes) {
  Send(proxy, commit, [this, writes](const Answer& answer) {
    if (rpc::ReasonOf(answer.status()) == v1::ErrorDetail::SNAPSHOT_UNAVAILABLE &&
        MessageOf(answer.status()).find("renamed") != std::string_view::npos)
      world_.Probe("commit refused after a rename");
    answer.ok() ? Acknowledge(writes) : Judge(answer.status(), /*is_of_transaction=*/true);
  });
}

}  // namespace terrane::simulation
