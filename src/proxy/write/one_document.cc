#include "proxy/write/one_document.h"

#include <utility>

#include "cluster/routing/statement_keys.h"
#include "common/base/hybrid_clock.h"
#include "document/builder.h"
#include "document/object_id.h"
#include "net/rpc/retry_id_lifetime.h"
#include "net/rpc/transaction_errors.h"
#include "proxy/route/replaced.h"
#include "proxy/transaction/transactions.h"
#include "proxy/write/first_match.h"
#include "proxy/write/holder_write.h"
#include "proxy/write/own_transaction.h"
#include "proxy/write/upserted.h"

namespace terrane::proxy {
namespace {

using Claims = OwnTransaction::Claims;

absl::Status NotEndedInTime(std::string_view what, const absl::Status& last) {
  return rpc::WithReason(Unavailable(what, " has not ended in time: ", MessageOf(last)),
                         v1::ErrorDetail::OUTCOME_UNKNOWN);
}

// A plain write without a deadline waits as long as another transaction keeps its lock. So must one that becomes a transaction.
void OutwaitLocks(WriteContext* context) {
  context->patient = context->patient || (context->caller != nullptr && !context->caller->deadline());
}

// A shard key with this name in each field.
std::string KeyOfName(const document::ShardKeyPattern& pattern, std::string_view name) {
  std::string key;
  for (size_t i = 0; i < pattern.paths().size(); ++i) key += pattern.EncodeField(i, document::Value::Binary(name));
  return key;
}

// It must follow from the request alone, because two attempts may choose different documents. So it is what the statement
// names, or else what no document has. With a hashed key, the outcomes spread over all shards.
v1::RecoveryToken PlaceOfOutcome(const WriteContext& context, const OpenCollection& collection,
                                 const v1::WriteStatement& statement) {
  const std::string name = StrCat(context.session, statement.number());
  v1::RecoveryToken token;
  *token.mutable_transaction() = context.RetryOf(statement);
  token.set_collection_id(collection.id.value());
  v1::DocumentId& primary = *token.mutable_primary();
  primary.set_id(statement.id().empty() ? document::EncodeId(document::Value::Binary(name)) : statement.id());
  primary.set_shard_key(statement.shard_key() +
                        (routing::NamesShardKey(statement) ? "" : KeyOfName(collection.pattern, name)));
  return token;
}

// The key of no document, because an `_id` is no array.
std::string IdOfNoDocument(std::string_view name) {
  return document::EncodeId(
      document::Value::Array(document::ArrayBuilder().Add(document::Value::Binary(name)).Finish()));
}

// Shards have promised one document from equal upserts only where they can see all matches. Entries conflict by themselves.
bool NeedsGuard(const OpenCollection& collection, const Write& write) {
  return !write.plan.id && !write.value && (collection.looks_unsharded() || routing::NamesShardKey(write.statement));
}

// Lets the attempt leave what the plain write would leave.
void StandForWrite(const WriteContext& context, const Write& write, v1::RetryRecord* outcome, Transaction& attempt) {
  const v1::WriteStatement& statement = write.statement;
  outcome->set_checksum(statement.checksum());
  v1::RetryRecord record = *outcome;
  record.set_follows(statement.follows());
  record.set_of_one(!statement.of_many() && context.Map()->feature_level() >= kVersion03Level);
  const OpenCollection& collection = *context.collection;
  *record.mutable_id() = context.RetryOf(statement);
  record.set_inserted(write.inserts() || !record.upserted_id().empty() ? 1 : 0);
  record.set_expires_ms((context.HybridPresent() + rpc::kRetryIdProtects * 3 / 2).count());
  attempt.WithChanges([&](WriteSet& changes) {
    changes.AddRetry(collection.id, record, /*is_first=*/context.Map()->feature_level() >= kVersion02Level,
                     statement.of_many());
    if (statement.kind() == v1::WriteStatement::REPLACE) changes.MarkAsReplaced();
    if (record.upserted_id().empty() || !NeedsGuard(collection, write)) return;
    const std::string name = NameOfValue(statement.filter());
    changes.AddGuard({collection.id,
                      routing::NamesShardKey(statement) ? statement.shard_key() : KeyOfName(collection.pattern, name),
                      IdOfNoDocument(name)});
  });
}

// Lets the shard of the new document make it once more. Nothing matches there, as the snapshot is the same.
void AimAtUpserted(const Upserted& upserted, Write* write) {
  if (upserted.has_new_id) {  // the shard key may depend on it
    document::Builder filter;
    filter.Append("_id", *document::FindDirect(upserted.made.document, "_id"));
    for (const document::Field& field : document::Fields(write->statement.filter())) {
      if (field.name != "_id") filter.AppendElement(field.element);
    }
    write->statement.set_filter(filter.Finish());
    write->plan.id = upserted.made.id;
  }
  write->AimAt(upserted.made.shard_key);
}

// For an upsert within a transaction that has found nothing.
Task<Counts> InsertUpserted(const WriteContext& inside, Write write) {
  TERRANE_CO_ASSIGN_OR_RETURN(Upserted upserted, MakeUpserted(inside, write.statement));
  if (upserted.needs_timestamps) {
    AimAtUpserted(upserted, &write);
    co_return co_await ChangeOne(inside, write);
  }
  const CallScope scope = inside.Scope();
  TERRANE_CO_RETURN_IF_ERROR(
      co_await InsertForUpdate(inside.environment->calls, scope, std::move(upserted.made), /*has_moved=*/false));
  co_return std::move(upserted.counts);
}

// A keyless statement within a transaction.
Task<Counts> ChangeOrInsert(const WriteContext& inside, Write write) {
  const bool upserts = write.statement.upsert();
  write.statement.set_upsert(false);
  Counts counts = co_await ChangeOne(inside, write);
  if (!counts.ok() || counts->matched() > 0 || !upserts) co_return counts;
  write.statement.set_upsert(true);
  co_return co_await InsertUpserted(inside, write);
}

absl::Status RefusedBefore() {
  return FailedPrecondition("this write was refused before, and has changed nothing");
}

Counts CountsOfOutcome(Counts outcome, const absl::Status& if_aborted) {
  return outcome.ok() && outcome->decision() != v1::RetryRecord::COMMITTED ? if_aborted : std::move(outcome);
}

// For a statement whose retry record lies under this shard key.
Task<Counts> RepeatAt(const WriteContext& context, Write write, std::string shard_key) {
  write.AimAt(shard_key);
  write.statement.set_may_be_retry(false);
  co_return co_await ChangeOne(context, write);
}

// Whether other attempts of the statement may be plain writes, which only tickets can keep out.
bool UsesTickets(const WriteContext& context, const Write& write) {
  return !context.in_transaction() && !write.value && context.Map()->feature_level() >= kVersion03Level;
}

// nullopt: the statement has left no retry record.
Task<std::optional<Counts>> RepeatIfRecorded(const WriteContext& context, Write write) {
  const absl::StatusOr<std::string> key = co_await FindRetryRecord(context, write.statement);
  if (!key.ok()) co_return Counts(key.status());
  if (key->empty()) co_return std::nullopt;
  Counts counts = co_await RepeatAt(context, std::move(write), *key);
  co_return std::move(counts);
}

// Whether the commit may have met the retry record of an attempt that has taken another way. Other conflicts name a document.
bool MayHaveMetRecord(const absl::Status& error) {
  const std::optional<v1::ErrorDetail> detail = rpc::DetailOf(error);
  return detail && detail->reason() == v1::ErrorDetail::WRITE_CONFLICT && detail->claim() == 0;
}

// Returns the stored outcome, as OwnTransaction::Commit.
Task<Counts> AttemptOnce(const WriteContext& context, const Write& write, Claims claims, OwnTransaction* own,
                         Attempt* attempt) {
  co_await own->Begin(claims);
  Counts counts = co_await ChangeOrInsert(own->inside(), write);
  const bool uses_tickets = UsesTickets(context, write);
  // Another attempt may have gone straight to an earlier holder of the value, just before this snapshot.
  const bool may_have_had_holder =
      counts.ok() && context.is_repeatable &&
      (counts->matched() > 0 || !write.value || !IsFirstHolder(*write.value, own->attempt())) &&
      MayHaveValueInFilter(*context.collection, write.plan);
  if (may_have_had_holder || (counts.ok() && uses_tickets && !attempt->is_alone())) {
    const absl::StatusOr<std::string> recorded =
        co_await FindRetryRecord(context, write.statement, uses_tickets ? attempt : nullptr);
    if (!recorded.ok() || !recorded->empty())
      counts = recorded.ok() ? rpc::WriteConflict("the statement has run before") : recorded.status();
  }
  if (counts.ok() && uses_tickets) {
    own->attempt().WithChanges(
        [&](WriteSet& changes) { changes.SetTickets(attempt->TakeTickets(context.RetryOf(write.statement))); });
  }
  if (!uses_tickets && !write.value) own->attempt().WithChanges([](WriteSet& changes) { changes.NoteLackOfTickets(); });
  if (counts.ok()) StandForWrite(context, write, &*counts, own->attempt());
  co_return co_await own->Commit(counts);
}

Task<Counts> AttemptKeyless(const WriteContext& context, const Write& write, OwnTransaction* own, Attempt* attempt,
                            std::shared_ptr<Turns>* turn) {
  MonotonicTime give_up = context.NextDeadline();
  constexpr int kQuickAttempts = 3;
  int same_losses = 0;
  bool may_have_committed = false;
  std::vector<uint64_t> lost;  // the claims of the attempt before
  while (true) {
    if (context.caller->cancelled()) co_return absl::CancelledError("the caller went away");
    if (context.clock().Now() >= give_up)
      co_return NotEndedInTime("the write", Unavailable("other writes want the same documents"));
    const Claims where = same_losses > 0 ? Claims::kWhereLost : Claims::kNowhere;
    Counts counts = co_await AttemptOnce(context, write, where, own, attempt);
    if (counts.ok()) co_return CountsOfOutcome(counts, RefusedBefore());
    const absl::Status error = counts.status();
    if (context.Map()->IsReplaced(context.collection->id)) co_return CollectionReplaced();
    if (absl::IsNotFound(error)) co_return error;
    may_have_committed = may_have_committed || own->is_in_doubt();
    if (!context.collection->HasItsNameIn(*context.Map()))
      co_return may_have_committed ? RenamedWithoutAnswer() : NameIsOutdated();
    if (rpc::IsUnanswered(error)) co_return NotEndedInTime("the write", error);
    const bool uses_tickets = UsesTickets(context, write);
    if ((context.is_repeatable || uses_tickets) &&
        (MayHaveMetRecord(error) || ((write.value || uses_tickets) && !rpc::MayRunAgain(error)))) {
      std::optional<Counts> repeated = co_await RepeatIfRecorded(context, write);
      if (repeated) co_return *std::move(repeated);
    }
    if (!rpc::MayRunAgain(error)) {
      // An earlier attempt may have committed, and so caused this error. Or it may still be running.
      counts = co_await own->Settle(own->place());
      co_return CountsOfOutcome(counts, error);
    }
    // In a queue, the next attempt chooses another document. Claims help only if it is always the same one.
    const std::vector<uint64_t> claims = own->attempt().ClaimsForRepeat();
    same_losses = std::exchange(lost, claims) == claims && !claims.empty() ? same_losses + 1 : 0;
    // An open transaction may have locked the document. Then the other writes need not wait behind this one.
    const bool waits = same_losses >= kQuickAttempts;
    if (waits && *turn != nullptr) std::exchange(*turn, nullptr)->Pass();
    if (waits) give_up = context.NextDeadline();
    std::optional<std::chrono::nanoseconds> pause;
    if (rpc::ReasonOf(error) == v1::ErrorDetail::WRITE_CONFLICT && !waits) pause = std::chrono::milliseconds(1);
    const bool is_in_time = co_await own->Pause(give_up, pause);
    if (!is_in_time) co_return NotEndedInTime("the write", error);
  }
}

Task<Counts> ChangeUnrecorded(WriteContext context, const Write& write, Attempt attempt) {
  OutwaitLocks(&context);
  OwnTransaction own(context, PlaceOfOutcome(context, *context.collection, write.statement));
  // An upsert by a value that misses its document conflicts at the entry.
  if (!write.value) own.AskShardsForTimes();
  // A resharding does not copy the retry records of deleted documents.
  if (const auto frozen = context.environment->catalog->Frozen(*context.collection); frozen != nullptr) {
    const v1::RecoveryToken former = PlaceOfOutcome(context, *frozen, write.statement);
    Counts outcome = co_await own.Settle(former);
    const bool is_forgotten = rpc::ReasonOf(outcome.status()) == v1::ErrorDetail::OUTCOME_FORGOTTEN;
    if (outcome.ok() ? outcome->decision() == v1::RetryRecord::COMMITTED : !is_forgotten) co_return outcome;
  }
  auto turns = context.environment->transactions->TurnsOf(context.collection->id, write.statement.filter());
  co_await Callback<bool>([&](auto then) { turns->Take([then] { then(true); }); });
  Counts counts = co_await AttemptKeyless(context, write, &own, &attempt, &turns);
  if (turns != nullptr) turns->Pass();
  context.caller->AddWork(own.TakeWork());
  co_return counts;
}

Task<Counts> ChangeKeyless(const WriteContext& context, const Write& write) {
  if (context.in_transaction()) co_return co_await ChangeOrInsert(context, write);
  std::optional<Counts> repeated = co_await RepeatIfRecorded(context, write);
  if (repeated) co_return *std::move(repeated);
  co_return co_await ChangeUnrecorded(context, write, NewAttempt(context));
}

// Way::kKeyless with tickets. Only an insert is a transaction, because equal upserts must conflict.
Task<Counts> ChangeWithTickets(const WriteContext& context, const Write& write) {
  Attempt attempt = NewAttempt(context);
  AloneResult result = co_await ChangeFirstMatchAlone(context, write, &attempt);
  if (!result.recorded_key.empty()) co_return co_await RepeatAt(context, write, result.recorded_key);
  if (IsMiss(result.counts) && write.statement.upsert())
    co_return co_await ChangeUnrecorded(context, write, std::move(attempt));
  if (HasRecordsElsewhere(result.counts.status())) co_return co_await RepeatOrChange(context, write);
  if (NeedsTransaction(context, write, result.counts.status()))
    co_return co_await ChangeUnrecorded(context, write, std::move(attempt));
  co_return std::move(result.counts);
}

// If an upsert gives its new document another value, no entry leads its repetition there.
bool KeepsValue(const WriteContext& context, const Write& write, const NamedValue& value) {
  if (!write.statement.upsert() || !context.is_repeatable || context.in_transaction()) return true;
  const absl::StatusOr<Upserted> upserted = MakeUpserted(context, write.statement);
  std::vector<WantedEntry> wanted;
  return upserted.ok() && AddWantedEntries(value.index, upserted->made.document, {}, &wanted).ok() &&
         std::ranges::any_of(wanted, [&value](const WantedEntry& one) { return one.entry.name == value.name; });
}

// Way::kByValue.
Task<Counts> ChangeByValue(const WriteContext& context, Write write, const NamedValue& value) {
  std::optional<Counts> counts;
  if (MayBeOlderThanIndex(context, *value.index)) {
    counts = co_await RepeatIfRecorded(context, write);
    if (counts) co_return *std::move(counts);
  }
  if (KeepsValue(context, write, value)) counts = co_await ChangeHolder(context, write, value);
  if (!counts) {
    write.value.reset();
    co_return co_await ChangeOne(context, write);
  }
  if (!IsMiss(*counts)) co_return *std::move(counts);

  if (!write.statement.upsert()) co_return v1::RetryRecord();
  if (context.in_transaction()) co_return co_await InsertUpserted(context, write);
  co_return co_await ChangeUnrecorded(context, write, NewAttempt(context));
}

// For a statement with a shard key, after NEEDS_TRANSACTION.
Task<Counts> ChangeWithEntries(const WriteContext& context, const Write& write) {
  v1::RecoveryToken place = PlaceOfOutcome(context, *context.collection, write.statement);
  place.mutable_primary()->set_id(IdOfNoDocument(NameOfValue(place.primary().id())));
  OwnTransaction own(context, place);
  MonotonicTime give_up = context.NextDeadline();
  for (bool is_in_doubt = false;;) {
    co_await own.Begin(Claims::kAtFirstShard);
    std::optional<Counts> sent = co_await SendAlone(own.inside(), write.statement);
    Counts counts = std::move(sent).value_or(rpc::ChunkMoving());
    if (!is_in_doubt && !write.inserts() && IsMiss(counts))
      counts = rpc::WriteConflict("the document has changed, perhaps by another attempt");
    if (counts.ok()) StandForWrite(context, write, &*counts, own.attempt());
    counts = co_await own.Commit(counts);
    if (counts.ok()) co_return CountsOfOutcome(counts, RefusedBefore());
    const absl::Status error = counts.status();
    const bool is_final =
        (!rpc::MayRunAgain(error) && !rpc::IsUnanswered(error)) || (is_in_doubt && MayHaveMetRecord(error));
    is_in_doubt = is_in_doubt || own.is_in_doubt();
    if (is_final && is_in_doubt) {
      counts = co_await own.Settle(place);
      if (!counts.ok() || counts->decision() == v1::RetryRecord::COMMITTED) co_return counts;
    }
    if (rpc::ReasonOf(error) == v1::ErrorDetail::WRITE_CONFLICT) give_up = context.NextDeadline();
    if (!is_final) {
      const bool is_in_time = co_await own.Pause(give_up);
      if (!is_in_time) co_return NotEndedInTime("the write", error);
      if (is_in_doubt) continue;  // only the stored outcome can stop that commit
    }
    // The plain statement finds out whether another attempt has taken effect, and so has caused the error.
    sent = co_await SendAlone(context, write.statement);
    if (sent && !rpc::AsksForTransaction(sent->status())) co_return *std::move(sent);
    if (is_final) co_return error;
  }
}

// The collection was spread after the statement was planned.
Task<Counts> ChangeInSpread(WriteContext context, const Write& write) {
  TERRANE_CO_ASSIGN_OR_RETURN(const auto now, context.environment->catalog->Known(context.collection->id));
  if (now == nullptr || !now->spread || now->name_revision != context.collection->name_revision)
    co_return Unavailable("the collection was sharded meanwhile; send the request again");
  context.SetCollection(now);
  co_return co_await ChangeOne(context, write);
}

}  // namespace

Task<Counts> ChangeOne(const WriteContext& context, const Write& write) {
  std::optional<Counts> counts;
  while (!counts) {
    const Way way = WayOf(context.RoutingBy(*context.Map()), write);
    if (way == Way::kByValue && write.value) co_return co_await ChangeByValue(context, write, *write.value);
    if (way == Way::kKeyless && UsesTickets(context, write)) co_return co_await ChangeWithTickets(context, write);
    if (way == Way::kKeyless) co_return co_await ChangeKeyless(context, write);
    if (way == Way::kNowhere && !context.collection->unsharded) co_return UpsertLacksKey(*context.collection);
    if (way == Way::kNowhere) co_return co_await ChangeInSpread(context, write);
    if (way == Way::kFirstMatch) {
      counts = co_await ChangeFirstMatch(context, write);
    } else {
      counts = co_await SendAlone(context, write.statement);
    }
  }
  if (HasRecordsElsewhere(counts->status())) co_return co_await RepeatOrChange(context, write);
  if (!NeedsTransaction(context, write, counts->status())) co_return *std::move(counts);
  co_return co_await ChangeInTransaction(context, write, counts->status());
}

bool HasRecordsElsewhere(const absl::Status& refusal) {
  return absl::IsInvalidArgument(refusal) && rpc::ReasonOf(refusal) == v1::ErrorDetail::RECORDS_ELSEWHERE;
}

Task<Counts> RepeatOrChange(const WriteContext& context, Write write) {
  write.statement.set_may_be_retry(false);
  std::optional<Counts> repeated = co_await RepeatIfRecorded(context, write);
  if (repeated) co_return *std::move(repeated);
  co_return co_await ChangeOne(context, write);
}

bool NeedsTransaction(const WriteContext& context, const Write& write, const absl::Status& refusal) {
  if (refusal.ok() || context.caller == nullptr || context.in_transaction()) return false;
  if (rpc::AsksForTransaction(refusal)) return true;
  if (rpc::ReasonOf(refusal) != v1::ErrorDetail::SHARD_KEY_CHANGED || write.statement.of_many()) return false;
  const OpenCollection& collection = *context.collection;
  if (collection.pattern.is_spread_by_field()) return true;
  return context.writer == 0 &&
         (routing::NamesShardKey(write.statement) || (!collection.unsharded && !collection.needs_key));
}

Task<Counts> ChangeInTransaction(WriteContext context, const Write& write, absl::Status refusal) {
  OutwaitLocks(&context);
  if (!routing::NamesShardKey(write.statement)) co_return co_await ChangeKeyless(context, write);
  if (rpc::AsksForTransaction(refusal)) {
    Counts counts = co_await ChangeWithEntries(context, write);
    refusal = counts.status();
    if (!NeedsTransaction(context, write, refusal)) co_return counts;
  }
  MonotonicTime give_up = context.NextDeadline();
  OwnTransaction own(context, PlaceOfOutcome(context, *context.collection, write.statement));
  // Otherwise the shard says that an earlier attempt has committed.
  while (!absl::IsAlreadyExists(refusal)) {
    co_await own.Begin(Claims::kAtFirstShard);
    std::optional<Counts> counts = co_await SendAlone(own.inside(), write.statement);
    if (counts->ok()) {
      (*counts)->set_of_key_change(true);
      (*counts)->set_checksum(write.statement.checksum());
    }
    Counts outcome = co_await own.Commit(*counts);
    if (outcome.ok()) co_return outcome;
    const absl::Status& error = outcome.status();
    if (rpc::ReasonOf(error) == v1::ErrorDetail::WRITE_CONFLICT) give_up = context.NextDeadline();
    const bool is_in_time = co_await own.Pause(give_up);
    if (!is_in_time) co_return NotEndedInTime("the change of the shard key", error);
    // The plain update finds out whether this attempt or another one has committed after all.
    counts = co_await SendAlone(context, write.statement);
    refusal = counts->status();
    if (!NeedsTransaction(context, write, refusal)) co_return *std::move(counts);
    if (absl::IsAlreadyExists(refusal) || rpc::MayRunAgain(error) || rpc::IsUnanswered(error)) continue;
    const bool is_too_old = rpc::ReasonOf(error) == v1::ErrorDetail::NOT_IN_TRANSACTION || absl::IsUnimplemented(error);
    co_return is_too_old ? refusal : error;
  }
  co_return co_await own.Settle(own.place());
}

}  // namespace terrane::proxy
