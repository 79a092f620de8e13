#include "metadata/catalog/step_keeper.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "common/base/plural.h"
#include "common/base/random.h"
#include "common/base/status.h"
#include "common/limits/request_settings.h"
#include "common/runtime/logging.h"
#include "metadata/catalog/collection_steps.h"
#include "metadata/catalog/index_backend.h"
#include "metadata/catalog/write_gate_frontend.h"
#include "metadata/node.h"
#include "metadata/server/find_shard.h"
#include "metadata/waiting.h"
#include "net/rpc/leader_client.h"
#include "net/rpc/status.h"
#include "terrane/v1/shard.stubs.h"

namespace terrane::metadata {
namespace {

using v1::CatalogStep;
using StepContest = v1::CatalogStepRequest::Contest;

constexpr std::chrono::milliseconds kBetweenRoundsOfSteps(500);
// For the shards, in one call or for one step of a round. The caller, or the next round, tries again.
constexpr std::chrono::seconds kPatienceOfSteps(2);
// A transaction takes another one's collection only after this time. Otherwise those that begin together could take it
// from each other for ever.
constexpr std::chrono::seconds kTimeOfFirstCreator(3);
// Shards keep an outcome for at least 20 minutes. Later, a missing one proves nothing.
constexpr std::chrono::minutes kOutcomeIsKept(15);
constexpr size_t kLongestWhat = 1024;

v1::StepChange ChangeOfStep(v1::StepChange::Action action, uint64_t id) {
  v1::StepChange change;
  change.set_action(action);
  change.mutable_step()->set_id(id);
  return change;
}

absl::StatusOr<v1::CommandResult> CommitStepChange(Node& node, v1::StepChange change, MonotonicTime deadline,
                                                   const std::string& request_id = "") {
  v1::MetadataCommand command;
  command.set_request_id(request_id.empty() ? NewUniqueBytes() : request_id);
  *command.mutable_change_step() = std::move(change);
  return node.Commit(std::move(command), deadline);
}

absl::Status CheckStepChange(const v1::StepChange& change) {
  const CatalogStep& step = change.step();
  if (step.id() == 0) return InvalidArgument("change.step.id is missing");
  if (change.action() < v1::StepChange::BEGIN || change.action() > v1::StepChange::UNDO)
    return InvalidArgument("change.action: only the metadata service may do that");
  if (change.action() == v1::StepChange::COMMIT && step.primary_collection() == 0)
    return InvalidArgument("change.step.primary_collection is missing");
  if (change.action() != v1::StepChange::BEGIN) return absl::OkStatus();
  if (!CatalogStep::Kind_IsValid(step.kind())) return InvalidArgument("change.step.kind is unknown");
  if (step.what().empty() || step.what().size() > kLongestWhat)
    return InvalidArgument("change.step.what must have 1 to ", kLongestWhat, " bytes");
  if (step.has_transaction() != (step.kind() == CatalogStep::TRANSACTION))
    return InvalidArgument("change.step.transaction: exactly the steps of transactions have one");
  if (step.kind() != CatalogStep::REPLACEMENT && (step.writer() != 0) != (step.kind() == CatalogStep::RESTORE))
    return InvalidArgument("change.step.writer: a restore needs one, and a transaction has none");
  return CheckGateNumber(step.writer(), "change.step.writer");
}

// The transactions that have created a collection.
struct Creators {
  std::vector<CatalogStep> steps;
  bool is_bare = false;

  bool AnyIs(CatalogStep::Stage stage) const { return std::ranges::count(steps, stage, &CatalogStep::stage) > 0; }
};

Creators ReadCreators(const Node& node, uint32_t id) {
  return node.Read([id](const State& state) {
    Creators creators;
    const State::CollectionEntry* const entry = state.FindCollection(CollectionId(id));
    if (entry == nullptr || entry->record.state() == v1::Collection::DROPPING) return creators;
    for (const CatalogStep* step : state.steps().CreatorsOf(id)) creators.steps.push_back(*step);
    creators.is_bare = IsBare(entry->record);
    return creators;
  });
}

// For a collection whose gate is closed. The leader of its shard logs the gate, awaits the transactions that were
// prepared before, and then counts.
absl::StatusOr<bool> IsEmptyBehindGate(Node& node, uint32_t id, MonotonicTime deadline) {
  const auto read = [id](const State& state) -> std::optional<std::pair<v1::Collection, v1::Chunk>> {
    const State::CollectionEntry* const entry = state.FindCollection(CollectionId(id));
    if (entry == nullptr || entry->record.state() == v1::Collection::DROPPING || !entry->record.unsharded())
      return std::nullopt;
    return std::pair(entry->record, entry->chunks.begin()->second);
  };
  const auto before = node.Read(read);
  if (!before) return false;
  const auto& [collection, chunk] = *before;
  if (collection.state() == v1::Collection::CREATING) return Unavailable(collection.name(), " is still being created");
  const Waiting<absl::StatusOr<migration::StepAnswer>> waiting;
  node.shards().Send(chunk.shard(), IndexesStep(collection, chunk.copy_id()), kPatienceOfSteps,
                     [waiting](absl::StatusOr<migration::StepAnswer> answer) { waiting.Set(std::move(answer)); });
  TERRANE_ASSIGN_OR_RETURN(const migration::StepAnswer answer,
                           waiting.Wait(deadline).value_or(Unavailable("shard ", chunk.shard(), " does not answer")));
  // A copy that a move has left behind loses its documents.
  const auto after = node.Read(read);
  if (!after || after->second.copy_id() != chunk.copy_id() || after->second.token() != chunk.token())
    return Unavailable(collection.name(), " has just moved");
  return std::get<v1::IndexesStatus>(answer).documents() == 0;
}

}  // namespace

void StepKeeper::Start() {
  loop_.Start([this] {
    for (MonotonicTime last = node_.clock()->Now(); loop_.Pause(kBetweenRoundsOfSteps);) {
      const MonotonicTime now = node_.clock()->Now();
      if (node_.CheckLeader().ok()) Round(now - std::exchange(last, now));
    }
  });
}

void StepKeeper::Round(std::chrono::nanoseconds passed) {
  const Term term = node_.log().Leader().term;
  std::vector<CatalogStep> due;
  node_.Read([&](const State& state) {
    const MutexLock lock(mutex_);
    if (std::exchange(term_, term) != term) leases_.Clear();
    leases_.Pass(passed, state.steps().open());
    for (const auto& [id, step] : state.steps().open()) {
      const bool is_due = step.stage() == CatalogStep::INTERRUPTED
                              ? leases_.HasComeBack(step)
                              : step.stage() == CatalogStep::UNDOING || leases_.HasEnded(step);
      if (is_due) due.push_back(step);
    }
  });
  // Those of transactions may have to wait for a silent shard.
  std::stable_partition(due.begin(), due.end(),
                        [](const CatalogStep& step) { return step.kind() != CatalogStep::TRANSACTION; });
  for (const CatalogStep& step : due) {
    if (loop_.stopping()) return;
    const MonotonicTime deadline = node_.clock()->Now() + kPatienceOfSteps;
    absl::Status status;
    if (step.stage() == CatalogStep::INTERRUPTED) {
      status = CommitStepChange(node_, ChangeOfStep(v1::StepChange::REVIVE, step.id()), deadline).status();
    } else if (step.stage() == CatalogStep::UNDOING) {
      status = EndUndo(step.id(), deadline);
    } else {
      status = step.stage() == CatalogStep::COMMITTING ? Settle(step, /*gives_up=*/true, deadline)
                                                       : Undo(step.id(), CatalogStep::RUNNING, deadline);
      if (status.ok()) LogWarn("metadata", "has ended a step whose owner was silent", {{"step", step.what()}});
    }
    if (!status.ok()) LogDebug("metadata", "cannot end a step yet", {{"step", step.what()}, {"status", status}});
  }
  if (const absl::Status lifted = LiftAbandonedLocks(); !lifted.ok())
    LogDebug("metadata", "cannot lift a lock of fsync yet", {{"status", lifted}});
}

absl::Status StepKeeper::LiftAbandonedLocks() {
  v1::MetadataCommand command;
  node_.Read([&command](const State& state) {
    const std::vector<std::string> words = absl::StrSplit(state.Setting(kWriteLocksSetting), ' ', absl::SkipEmpty());
    std::vector<std::string> rest = words;
    for (const std::string& word : words) {
      if (!word.starts_with(kWaitingLockPrefix)) continue;
      const std::string lock = word.substr(kWaitingLockPrefix.size());
      if (uint64_t step = 0; absl::SimpleAtoi(lock, &step) && state.steps().Find(step) != nullptr) continue;
      std::erase(rest, word);
      std::erase(rest, lock);
    }
    if (rest.size() == words.size()) return;
    command.mutable_set_setting()->set_name(kWriteLocksSetting);
    command.mutable_set_setting()->set_expected(state.Setting(kWriteLocksSetting));
    command.mutable_set_setting()->set_value(absl::StrJoin(rest, " "));
  });
  if (!command.has_set_setting()) return absl::OkStatus();
  command.set_request_id(NewUniqueBytes());
  return node_.Commit(std::move(command), node_.clock()->Now() + kPatienceOfSteps).status();
}

absl::Status StepKeeper::Renew(uint64_t step) {
  TERRANE_RETURN_IF_ERROR(node_.CheckLeader());
  return node_.Read([&](const State& state) {
    const CatalogStep* const open = state.steps().Find(step);
    if (open == nullptr) return rpc::WithReason(Aborted("the step has ended"), v1::ErrorDetail::STEP_ENDED);
    const MutexLock lock(mutex_);
    leases_.Renew(*open);
    return absl::OkStatus();
  });
}

absl::Status StepKeeper::Serve(const v1::CatalogStepRequest& request, v1::CatalogStepResponse* response,
                               MonotonicTime deadline) {
  if (request.request_case() == v1::CatalogStepRequest::REQUEST_NOT_SET) return InvalidArgument("request is missing");
  if (request.has_change()) TERRANE_RETURN_IF_ERROR(CheckStepChange(request.change()));
  TERRANE_RETURN_IF_ERROR(node_.Barrier(deadline));
  if (request.has_change()) return Serve(request.change(), request.request_id(), response, deadline);
  if (request.has_contest()) {
    TERRANE_ASSIGN_OR_RETURN(const bool is_decided, Contest(request.contest(), /*wants_bare=*/true, deadline));
    response->set_undecided(!is_decided);
    return absl::OkStatus();
  }
  node_.Read([&](const State& state) {
    const CatalogStep* const step = request.has_find_transaction()
                                        ? state.steps().OfTransaction(request.find_transaction())
                                        : state.steps().OfRestore();
    if (step != nullptr) *response->mutable_step() = *step;
  });
  return absl::OkStatus();
}

absl::Status StepKeeper::Serve(const v1::StepChange& change, const std::string& request_id,
                               v1::CatalogStepResponse* response, MonotonicTime deadline) {
  TERRANE_ASSIGN_OR_RETURN(const v1::CommandResult result, CommitStepChange(node_, change, deadline, request_id));
  const CatalogStep& step = *response->mutable_step() = result.step();
  const MonotonicTime until = std::min<MonotonicTime>(deadline, node_.clock()->Now() + kPatienceOfSteps);
  if (change.action() != v1::StepChange::UNDO)
    return step.kind() == CatalogStep::TRANSACTION ? absl::OkStatus() : AwaitShards(step, until);
  // The undo is decided. If a shard is silent, a later round completes it.
  if (EndUndo(step.id(), until).ok()) AwaitShards(step, until).IgnoreError();
  return absl::OkStatus();
}

absl::Status StepKeeper::AwaitShards(const CatalogStep& step, MonotonicTime deadline) const {
  std::vector<v1::Collection> collections;
  node_.Read([&](const State& state) {
    for (const CatalogStep::Part& part : step.parts()) {
      const State::CollectionEntry* const entry = state.FindCollection(CollectionId(part.collection_id()));
      if (entry != nullptr && entry->record.state() == v1::Collection::READY && HasSchemaForShards(entry->record))
        collections.push_back(entry->record);
    }
  });
  for (const v1::Collection& collection : collections) {
    if (!indexes_.AwaitShards(CollectionId(collection.id()), collection.schema_revision(), deadline))
      return Unavailable("not all shards of ", collection.name(), " have its new write gate yet");
  }
  return absl::OkStatus();
}

absl::Status StepKeeper::MakeWay(const std::string& name, bool wants_bare, MonotonicTime deadline) {
  StepContest contest;
  contest.set_wish(StepContest::USE);
  node_.Read([&](const State& state) {
    const State::CollectionEntry* const entry = state.FindCollection(name);
    if (entry != nullptr && !state.steps().CreatorsOf(entry->record.id()).empty())
      contest.set_collection_id(entry->record.id());
  });
  if (contest.collection_id() == 0) return absl::OkStatus();
  TERRANE_RETURN_IF_ERROR(node_.Barrier(deadline));
  TERRANE_ASSIGN_OR_RETURN(const bool is_decided, Contest(contest, wants_bare, deadline));
  return is_decided ? absl::OkStatus() : Unavailable("a transaction that has created ", name, " is just ending");
}

absl::Status StepKeeper::UndoIndexesOf(const std::string& name, MonotonicTime deadline) {
  std::vector<uint64_t> rivals;
  node_.Read([&](const State& state) {
    const State::CollectionEntry* const entry = state.FindCollection(name);
    for (const auto& [id, step] : state.steps().open()) {
      const CatalogStep::Part* const part = entry != nullptr ? PartOf(step, entry->record.id()) : nullptr;
      if (part != nullptr && part->role() == CatalogStep::Part::INDEXED && !part->indexes().empty() &&
          step.stage() == CatalogStep::RUNNING)
        rivals.push_back(id);
    }
  });
  for (const uint64_t id : rivals) TERRANE_RETURN_IF_ERROR(Undo(id, CatalogStep::RUNNING, deadline));
  return absl::OkStatus();
}

absl::StatusOr<bool> StepKeeper::Contest(const StepContest& contest, bool wants_bare, MonotonicTime deadline) {
  const uint32_t id = contest.collection_id();
  const MonotonicTime until = std::min<MonotonicTime>(deadline, node_.clock()->Now() + kPatienceOfSteps);
  const bool looks = contest.wish() == StepContest::LOOK;
  const bool shares = contest.wish() == StepContest::SHARE;
  Creators creators = ReadCreators(node_, id);
  if (shares && std::ranges::count(creators.steps, contest.step(), &CatalogStep::id) > 0) return true;
  if (!looks && wants_bare && creators.is_bare && !creators.AnyIs(CatalogStep::UNDOING)) {
    v1::StepChange change = ChangeOfStep(shares ? v1::StepChange::SHARE : v1::StepChange::RELEASE, contest.step());
    change.set_collection_id(id);
    const absl::Status status = CommitStepChange(node_, std::move(change), deadline).status();
    if (rpc::ReasonOf(status) == v1::ErrorDetail::WRITES_CLOSED) return false;  // it has just got an index
    return status.ok() ? absl::StatusOr<bool>(true) : status;
  }
  for (const CatalogStep& step : creators.steps) {
    const bool is_young = shares && node_.clock()->Wall() - WallTime(step.since_ms()) < kTimeOfFirstCreator;
    // After an error the step still has the collection, and the caller asks again.
    if (step.stage() == CatalogStep::COMMITTING) {
      Settle(step, /*gives_up=*/false, until).IgnoreError();
    } else if (!looks && step.stage() == CatalogStep::UNDOING) {
      EndUndo(step.id(), until).IgnoreError();
    } else if (!looks && !is_young && !creators.AnyIs(CatalogStep::COMMITTING)) {
      Undo(step.id(), CatalogStep::RUNNING, until).IgnoreError();
    }
  }
  return looks || ReadCreators(node_, id).steps.empty();
}

absl::Status StepKeeper::Settle(const CatalogStep& step, bool gives_up, MonotonicTime deadline) {
  const auto keep = [&] {
    return CommitStepChange(node_, ChangeOfStep(v1::StepChange::KEEP, step.id()), deadline).status();
  };
  v1::FindShardRequest find;
  find.set_collection_id(step.primary_collection());
  find.set_shard_key(step.primary_shard_key());
  TERRANE_ASSIGN_OR_RETURN(const v1::FindShardResponse owner,
                           node_.Read([&find](const State& state) { return FindShardIn(state, find); }));
  // Where the outcome is lost, the step is kept: an index too many does less harm than a missing one.
  if (owner.gone()) return gives_up ? keep() : absl::OkStatus();
  v1::AskOutcomeRequest question;
  *question.mutable_route() = owner.route();
  question.mutable_primary()->set_shard_key(step.primary_shard_key());
  question.mutable_primary()->set_id(step.primary_id());
  *question.mutable_transaction() = *question.mutable_attempt() = step.transaction();
  question.set_give_up(gives_up);
  question.set_replaced(owner.replaced());
  const std::string& shard = owner.route().shard();
  std::vector<std::string> endpoints = node_.Endpoints(shard);
  if (endpoints.empty()) return Unavailable("no endpoint of shard ", shard, " is known");
  rpc::LeaderClient client(pool_, std::move(endpoints), "shard " + shard, shard);
  v1::AskOutcomeResponse answer;
  TERRANE_RETURN_IF_ERROR(
      client.Call(deadline, [&](const std::shared_ptr<grpc::Channel>& channel, grpc::ClientContext* context) {
        answer.Clear();
        return v1::ShardTransactions::NewStub(channel)->AskOutcome(context, question, &answer);
      }));
  if (!answer.has_resolve()) return gives_up ? Unavailable("shard ", shard, " has no outcome") : absl::OkStatus();
  if (answer.committed() || node_.clock()->Wall() - WallTime(step.since_ms()) > kOutcomeIsKept) return keep();
  return Undo(step.id(), CatalogStep::COMMITTING, deadline);
}

absl::Status StepKeeper::Undo(uint64_t id, CatalogStep::Stage stage, MonotonicTime deadline) {
  v1::StepChange change = ChangeOfStep(v1::StepChange::UNDO, id);
  change.mutable_step()->set_stage(stage);
  TERRANE_RETURN_IF_ERROR(CommitStepChange(node_, std::move(change), deadline).status());
  return EndUndo(id, deadline);
}

absl::Status StepKeeper::EndUndo(uint64_t id, MonotonicTime deadline) {
  const CatalogStep step = node_.Read([id](const State& state) {
    const CatalogStep* const open = state.steps().Find(id);
    return open != nullptr && open->stage() == CatalogStep::UNDOING ? *open : CatalogStep();
  });
  if (step.id() == 0) return absl::OkStatus();
  v1::StepChange change = ChangeOfStep(v1::StepChange::END_UNDO, id);
  for (const CatalogStep::Part& part : step.parts()) {
    if (step.kind() != CatalogStep::TRANSACTION || part.role() != CatalogStep::Part::CREATED) continue;
    TERRANE_ASSIGN_OR_RETURN(const bool is_empty, IsEmptyBehindGate(node_, part.collection_id(), deadline));
    if (is_empty) change.add_empty(part.collection_id());
  }
  return CommitStepChange(node_, std::move(change), deadline).status();
}

void WarnOfSteps(const State& state, v1::StatusResponse* status) {
  const CatalogStep* const restore = state.steps().OfRestore();
  if (!state.Setting(kRestoreSetting).empty()) {
    const std::string closed =
        restore == nullptr
            ? ""
            : StrCat("It keeps ", tools::Plural(restore->parts_size(), "collection"), " closed to writes. ");
    status->add_warnings(
        StrCat("a restore has not finished, so documents or indexes are missing. ", closed,
               restore == nullptr || restore->stage() != CatalogStep::INTERRUPTED
                   ? "If its command has ended, repeat it with --resume"
                   : StrCat("Its command has ended, so repeat it with --resume. Or open the collections as they are: "
                            "terrane settings reset ",
                            kRestoreSetting)));
  }
  for (const auto& [id, step] : state.steps().open()) {
    for (const CatalogStep::Part& part : step.parts()) {
      const State::CollectionEntry* const entry = state.FindCollection(CollectionId(part.collection_id()));
      if (part.role() == CatalogStep::Part::CLOSED && entry != nullptr)
        status->add_warnings(StrCat("writes to ", entry->record.name(), " wait for ", step.what()));
    }
  }
}

}  // namespace terrane::metadata
