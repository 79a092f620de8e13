#include "shard/write/change_run.h"

#include <algorithm>
#include <utility>

#include "cluster/routing/retry_records.h"
#include "cluster/routing/statement_keys.h"
#include "common/base/status.h"
#include "common/limits/feature_level.h"
#include "migration/ownership/session_marks.h"
#include "net/rpc/status.h"
#include "net/rpc/transaction_errors.h"
#include "shard/attempt_gate.h"
#include "shard/request_gate.h"
#include "shard/state/carried_retries.h"
#include "shard/state/unique_check.h"
#include "shard/transaction/transaction_path.h"
#include "shard/transaction/transaction_statement.h"
#include "shard/write/patches.h"

namespace terrane::shard {
namespace v1 = terrane::v1;
using replication::ProposeResult;
namespace {

constexpr size_t kMostSharedBytes = 4 << 20;

bool IsInsert(const Target& target) {
  return target.statement->kind() == v1::WriteStatement::INSERT;
}

// Whether the applier has refused an entry for what one of its documents holds.
bool BlamesDocument(const absl::Status& refusal) {
  return absl::IsAlreadyExists(refusal) || absl::IsInvalidArgument(refusal);
}

// Whether the search of this statement could find the document.
bool MayFind(const Target& search, std::string_view shard_key, std::optional<std::string_view> document) {
  return routing::KeysOf(*search.statement).Contains(shard_key) &&
         search.modification->Matches(document).value_or(true);
}

// For the proxy, which collects the writes of a transaction. An upsert may leave its key before it has a document there.
// The delete of a changed shard key says what the insert needs to stand for the whole update.
void AddStep(std::optional<std::string_view> old, bool tells_key_change, v1::Change* change) {
  const bool had_document = old.has_value();
  if (change->deleted() ? !had_document : change->document().empty()) return;
  v1::WriteStep& step = *change->add_steps();
  step.set_kind(change->deleted()    ? v1::ChangeNote::DELETE
                : !had_document      ? v1::ChangeNote::INSERT
                : change->replaced() ? v1::ChangeNote::REPLACE
                                     : v1::ChangeNote::UPDATE);
  if (step.kind() == v1::ChangeNote::UPDATE) step.mutable_paths()->swap(*change->mutable_paths());
  if (!old || !change->deleted() || change->document().empty() || !tells_key_change) return;
  step.set_part_of(change->replaced() ? v1::ChangeNote::REPLACE : v1::ChangeNote::UPDATE);
  if (!change->replaced()) step.mutable_paths()->swap(*change->mutable_paths());
  step.mutable_before()->assign(*old);
}

// MongoDB writes these also if the document stays as it is. So programs can use them to lock it.
bool AlwaysWrites(const v1::WriteStatement& statement) {
  if (statement.kind() == v1::WriteStatement::REPLACE) {
    const auto first = document::Fields(statement.update()).begin();
    return first != std::default_sentinel && first->name != "_id";
  }
  const std::optional<document::ValueView> pushes = document::FindDirect(statement.update(), "$push");
  if (!pushes || pushes->type() != document::Type::kDocument) return false;
  for (const document::Field& push : document::Fields(pushes->AsDocument())) {
    if (push.value.type() != document::Type::kDocument) continue;
    const std::optional<document::ValueView> each = document::FindDirect(push.value.AsDocument(), "$each");
    if (!each || each->type() != document::Type::kArray) continue;
    if (document::FindDirect(push.value.AsDocument(), "$sort") ||
        document::Fields(each->AsDocument()).begin() != std::default_sentinel)
      return true;
  }
  return false;
}

absl::Status CheckKind(const v1::RetryRecord& record, const v1::WriteStatement& statement) {
  if (!record.of_key_change()) return routing::CheckRecordFits(record, statement);
  if (statement.kind() == v1::WriteStatement::INSERT || statement.kind() == v1::WriteStatement::DELETE ||
      !routing::FitsChecksum(record, statement.checksum()))
    return routing::RetryIdOfAnotherWrite();
  // The write has run as a transaction, which its proxy must finish.
  return rpc::WithReason(absl::AlreadyExistsError("an update with this retry id has changed the shard key"),
                         v1::ErrorDetail::SHARD_KEY_CHANGED);
}

}  // namespace

void Target::ClearResult() {
  is_done = false;
  entry.reset();
  time = 0;
  taken.clear();
  writing = nullptr;
  if (is_settled) return;
  is_repeated = false;
  error = absl::OkStatus();
  counts.Clear();
}

void Target::Repeat(v1::RetryRecord record) {
  is_repeated = true;
  error = CheckKind(record, *statement);
  // Another page of a change of all matches counts it.
  const bool is_of_many = statement->scope() == v1::WriteStatement::ALL || statement->of_many();
  if (!error.ok() || (is_of_many && (record.carried() || record.follows() != follows))) return;
  counts.set_matched(record.matched());
  counts.set_modified(record.modified());
  counts.set_deleted(record.deleted());
  counts.set_inserted(record.inserted());
  counts.set_upserted_id(std::move(*record.mutable_upserted_id()));
  if (record.has_answer()) counts.mutable_answer()->Swap(record.mutable_answer());
}

bool ConcernsRequest(const absl::Status& error) {
  return absl::IsUnavailable(error) || absl::IsAborted(error) || absl::IsDeadlineExceeded(error) ||
         absl::IsCancelled(error) || absl::IsDataLoss(error) || absl::IsInternal(error);
}

Task<> ChangeRun::Change(std::span<Target> targets) {
  const auto may_insert = [](const Target& target) { return IsInsert(target) || target.statement->upsert(); };
  checks_ids_ = route_.checks_ids() && std::ranges::any_of(targets, may_insert) && IdHolders::CanFind(core_, copy());
  const std::string group = GroupOf(targets);
  Turn turn = Turn::kAlone;
  if (!group.empty()) {
    TERRANE_CO_ASSIGN_OR_RETURN(turn, co_await Callback<absl::StatusOr<Turn>>([&](auto then) {
                                  groups_.Join(group, {this, targets.data(), then});
                                }));
    if (turn == Turn::kShared) co_return absl::OkStatus();
    targets[0].ClearResult();
  }
  std::vector<LatchName> latches;
  latches.reserve(targets.size());
  for (const Target& target : targets) {
    if (!target.place.second.empty()) latches.push_back(DocumentLatch(copy(), target.place.first, target.place.second));
    if (MayBringNewId(target)) latches.push_back(IdLatch(CollectionId(route_.collection_id()), target.place.second));
  }
  hold_ = co_await Callback<Latches::Hold>([&](auto then) { Acquire(std::move(latches), then); });
  WaitingGroups::Group waiting;
  if (turn == Turn::kFirst) waiting = groups_.Close(group);

  bool may_miss_deletes = checks_ids_ && core_.early_writes->Any();
  while (true) {
    WaitingGroups::Group sharing;
    absl::StatusOr<Proposal> proposal = Draft(targets, &waiting, &sharing);
    if (!proposal.ok()) waiting.insert(waiting.end(), sharing.begin(), sharing.end());
    for (const WaitingGroups::Waiter& other : std::exchange(waiting, {})) other.resume(Turn::kAlone);
    if (!proposal.ok()) co_return proposal.status();
    if (proposal->has_met_id && sharing.empty() && std::exchange(may_miss_deletes, false)) {
      // A client may have been told that the other document is deleted.
      for (Target& target : targets) target.ClearResult();
      TERRANE_CO_RETURN_IF_ERROR(co_await AfterAnsweredWrites(""));
      continue;
    }
    if (proposal->entries.empty()) {
      const bool is_page = request_.statements(0).scope() == v1::WriteStatement::ALL;
      co_return is_page || std::ranges::any_of(targets, &Target::is_repeated) ? absl::OkStatus() : CheckOpen();
    }

    const bool has_several = proposal->entries[0].write().changes_size() > 1;
    const std::vector<ProposeResult> results = co_await Callback<std::vector<ProposeResult>>([&](auto then) {
      // The others may want another durability.
      const auto durable = sharing.empty() ? std::optional(request_.durable()) : std::nullopt;
      Propose(proposal->term, std::move(proposal->entries), then, durable);
    });
    const absl::Status first = core_.proposer->StatusOf(results[0]);
    absl::StatusOr<Turn> of_others = first.ok() ? Turn::kShared : Turn::kAlone;
    if (!first.ok() && !BlamesDocument(first)) of_others = first;
    // Each write that shares the entry has added one change to it.
    uint64_t time = entry_times_.last() - std::min<uint64_t>(sharing.size() * entry_times_.step, entry_times_.span);
    for (Target& target : targets) target.time = target.entry ? time : 0;
    for (const WaitingGroups::Waiter& other : sharing) {
      other.target->time = time = std::min(time + entry_times_.step, entry_times_.last());
      other.resume(of_others);
    }
    if (results.size() > 1 || !has_several || !BlamesDocument(first)) co_return TakeResults(targets, results);

    // Nothing is changed, and the culprit is not known. So the first half tries alone.
    const auto done = static_cast<size_t>(std::ranges::count_if(targets, &Target::is_done));
    for (Target& target : targets) target.ClearResult();
    targets = targets.first((done + 1) / 2);
    TERRANE_CO_RETURN_IF_ERROR(co_await OnWorker());
  }
}

std::string ChangeRun::GroupOf(std::span<const Target> targets) const {
  if (targets.size() != 1 || call_.statement != nullptr) return "";
  const Target& only = targets[0];
  const auto [shard_key, id] = only.place;
  if (only.statement->scope() != v1::WriteStatement::NAMED || only.modification == nullptr ||
      only.modification->pattern().by_insertion() || !core_.latches->Holds(DocumentLatch(copy(), shard_key, id)))
    return "";
  // All that an entry and its proposal say about its changes.
  return StrCat(route_.collection_id(), " ", route_.copy_id(), " ", route_.token(), " ", route_.writer(), " ",
                route_.name_revision(), " ", validator_epoch_, " ", shard_key.size(), " ", shard_key, id);
}

absl::StatusOr<ChangeRun::Proposal> ChangeRun::Draft(std::span<Target> targets, WaitingGroups::Group* waiting,
                                                     WaitingGroups::Group* sharing) {
  TERRANE_ASSIGN_OR_RETURN(const Ground ground, Stand());
  const storage::ReadView& view = *ground.view;
  // The statements of a request belong to one write, so they end together.
  const int64_t number = std::ranges::min_element(request_.statements(), {}, &v1::WriteStatement::number)->number();
  TERRANE_RETURN_IF_ERROR(CheckNotEnded(view, request_.session(), number));
  TERRANE_RETURN_IF_ERROR(Look(view, targets));
  TERRANE_RETURN_IF_ERROR(Prefetch(view, targets));
  const std::shared_ptr<const IndexesOfCopy> schema = core_.applier->IndexesOf(copy());
  Drafting drafting{.draft = ChangeDraft({NewEntry(), schema, request_.ordered(), call_.statement != nullptr}),
                    .misses = {},
                    .schema = schema,
                    .term = ground.term};
  if (call_.statement != nullptr) call_.statement->NoteEntries(schema == nullptr ? 0 : schema->schema_revision);
  for (const Target& target : targets) {
    if (MayBringNewId(target)) drafting.latched_ids.push_back(target.place.second);
  }
  std::ranges::sort(drafting.latched_ids);
  for (Target& target : targets) {
    if (drafting.draft.IsFull()) break;
    // The proxy looks for duplicates after the request. No statement may have freed their values by then.
    if (drafting.has_taken && !IsInsert(target) && target.statement->scope() != v1::WriteStatement::ALL &&
        !target.statement->of_many())
      break;
    if (&target != targets.data() && !IsInsert(target)) TERRANE_RETURN_IF_ERROR(call_.Check(*core_.clock));
    TERRANE_ASSIGN_OR_RETURN(target.is_done, Decide(view, &target, &drafting));
    if (!target.is_done) target.ClearResult();
    if (!target.is_done || EndsWith(target) || drafting.may_be_refused) break;
    drafting.has_taken = drafting.has_taken || !target.taken.empty();
  }
  if (drafting.locked != 0 && !targets[0].is_done) return rpc::LockedByOpenTransaction(drafting.locked);
  if (!waiting->empty() && targets[0].entry) AddChangesOf(view, targets[0], &drafting, waiting, sharing);
  Proposal proposal{ground.term, drafting.draft.TakeEntries(), drafting.has_met_id};
  TERRANE_RETURN_IF_ERROR(PrepareEntries(view, &proposal.entries));
  return proposal;
}

absl::Status ChangeRun::Prefetch(const storage::ReadView& view, std::span<Target> targets) const {
  if (targets.size() < 2) return absl::OkStatus();
  if (!std::ranges::all_of(targets, IsInsert)) {
    if (!core_.store->IsDiskSlow()) return absl::OkStatus();
    storage::PrefetchList list;
    for (const Target& target : targets) {
      if (!target.place.second.empty()) list.AddDocument(copy(), target.place.first, target.place.second);
    }
    return view.Prefetch(list);
  }
  // Inserts expect to find nothing, which the store shows much faster for all at once.
  std::vector<storage::ReadView::DocumentName> names;
  std::vector<int64_t> numbers;
  for (const Target& target : targets) {
    names.push_back({target.place.first, target.place.second});
    numbers.push_back(target.statement->number());
  }
  TERRANE_ASSIGN_OR_RETURN(const std::vector<bool> exist, view.HaveDocuments(copy(), names));
  for (size_t i = 0; i < targets.size(); ++i) targets[i].may_exist = exist[i];
  if (request_.session().empty()) return absl::OkStatus();
  TERRANE_ASSIGN_OR_RETURN(const std::vector<bool> recorded,
                           view.HaveRetries(copy(), names, request_.session(), numbers));
  for (size_t i = 0; i < targets.size(); ++i) targets[i].may_have_record = recorded[i];
  return absl::OkStatus();
}

absl::StatusOr<bool> ChangeRun::Decide(const storage::ReadView& view, Target* target, Drafting* drafting) const {
  if (target->is_settled) return true;
  const ChangeDraft& draft = drafting->draft;
  const auto [shard_key, id] = target->place;
  if (target->choice != nullptr) {
    // The search has not seen these changes.
    for (const auto& [place, version] : draft.versions()) {
      if (place != target->place && MayFind(*target, place.first, version.document)) return false;
    }
    if (id.empty()) {
      drafting->misses.push_back(target);
      return true;
    }
  }
  if (!draft.MayBuildOn(target->place)) return false;
  if (target->may_have_record && !request_.session().empty()) {
    v1::RetryId retry;
    retry.set_session(request_.session());
    retry.set_statement(target->statement->number());
    TERRANE_ASSIGN_OR_RETURN(auto record, FindRecord(view, copy(), shard_key, id, retry));
    if (record) {
      target->Repeat(*std::move(record));
      return true;
    }
  }
  if (target->statement->may_be_retry() && call_.statement == nullptr) {
    TERRANE_ASSIGN_OR_RETURN(const bool has_left_some, HasLeftRetries(view, copy(), shard_key, id));
    if (has_left_some) {
      target->error = rpc::WithReason(InvalidArgument("the document has retry records under another shard key"),
                                      v1::ErrorDetail::RECORDS_ELSEWHERE);
      return true;
    }
  }
  if (const v1::WriteTickets* const own = target->own_ticket; own != nullptr || target->statement->has_tickets()) {
    target->writing = BeginWriteOfAttempt(core_, own != nullptr ? *own : target->statement->tickets(), drafting->term,
                                          copy(), Token(route_.token()), shard_key);
    if (target->writing == nullptr && own != nullptr) target->error = OtherAttemptInTheWay();
    if (target->writing == nullptr) return true;
  }

  std::optional<std::string> stored;
  const ChangeDraft::Version* const version = draft.Find(target->place);
  if (version == nullptr && target->may_exist) {
    TERRANE_ASSIGN_OR_RETURN(stored, view.GetDocument(copy(), shard_key, id));
  }
  const std::optional<std::string_view> old = version != nullptr ? version->document : stored;
  v1::Change change;
  target->has_vanished = false;
  target->error = IsInsert(*target) ? MakeInsert(target, old.has_value(), &change) : MakeChange(target, old, &change);
  if (ConcernsRequest(target->error)) return target->error;
  if (target->has_vanished) return false;
  const bool stores = !change.document().empty() && !change.deleted();
  if (target->error.ok() && stores && !old) TERRANE_RETURN_IF_ERROR(CheckArraysAllowed(core_, copy(), shard_key));
  if (target->error.ok() && stores && !old && MayBringNewId(*target)) {
    TERRANE_ASSIGN_OR_RETURN(const bool is_decided, CheckNewId(target, &change, drafting));
    if (!is_decided) return false;
  }
  if (target->error.ok() && stores) CheckOtherChunks(target, change, old, *drafting);
  if (!target->error.ok()) {
    if (target->choice != nullptr) drafting->misses.push_back(target);
    return true;
  }
  // The later entries of the request would take effect all the same.
  if (stores && old && target->statement->scope() == v1::WriteStatement::ALL && call_.statement == nullptr) {
    TERRANE_ASSIGN_OR_RETURN(drafting->may_be_refused, MeetsUniqueValue(view, *old, change.document(), drafting));
  }
  change.set_added(IsInsert(*target) && version == nullptr);
  if (!AddChange(target, std::move(change), old, drafting)) return false;
  // A unique index may still refuse the upsert. Then it searches again.
  if (target->choice != nullptr && !old && drafting->schema != nullptr && drafting->schema->ChecksUnique())
    drafting->misses.push_back(target);
  return true;
}

absl::Status ChangeRun::MakeInsert(Target* target, bool exists, v1::Change* change) const {
  const v1::WriteStatement& statement = *target->statement;
  if (exists) {
    return rpc::WithReason(absl::AlreadyExistsError("a document with this _id under this shard key is there already"),
                           v1::ErrorDetail::DUPLICATE_KEY);
  }
  std::optional<std::string> filled;
  if (!statement.made_by_update()) {
    TERRANE_ASSIGN_OR_RETURN(filled, WithTimestamps(core_, route_, statement.update()));
  }
  const std::string& bson = filled ? *filled : statement.update();
  if (!check_of_inserts_) check_of_inserts_ = DocumentCheck::Of(core_, call_, route_);
  TERRANE_RETURN_IF_ERROR(check_of_inserts_->Check(bson));
  change->set_document(bson);
  target->counts.set_inserted(1);
  return absl::OkStatus();
}

absl::Status ChangeRun::MakeChange(Target* target, std::optional<std::string_view> old, v1::Change* change) const {
  const v1::WriteStatement& statement = *target->statement;
  const Modification& modification = *target->modification;
  const Choice* const choice = target->choice;
  const auto [shard_key, id] = target->place;
  const int64_t wall_ms = core_.clock->Wall().count();
  TERRANE_ASSIGN_OR_RETURN(const bool matches, modification.Matches(old));
  if (choice != nullptr && choice->upsert) {
    target->has_vanished = matches;  // another write has inserted it
    if (matches) return absl::OkStatus();
    return modification.Insert(*choice->upsert, shard_key, id, old.has_value(), change, &target->counts);
  }
  if (matches && modification.HasPlace(*old, choice != nullptr ? choice->place : statement.sort_key()))
    return modification.Change(*old, shard_key, wall_ms, change, &target->counts);
  target->has_vanished = choice != nullptr;
  if (statement.scope() != v1::WriteStatement::NAMED || !statement.upsert() || modification.deletes())
    return absl::OkStatus();
  TERRANE_ASSIGN_OR_RETURN(std::string upsert, modification.Upsert(shard_key, wall_ms));
  return modification.Insert(std::move(upsert), shard_key, id, old.has_value(), change, &target->counts);
}

bool ChangeRun::AddChange(Target* target, v1::Change change, std::optional<std::string_view> old,
                          Drafting* drafting) const {
  const v1::WriteStatement& statement = *target->statement;
  const bool is_named =
      statement.scope() == v1::WriteStatement::NAMED && statement.sort_key().empty() && !statement.of_many();
  const bool has_found = target->counts.matched() + target->counts.inserted() > 0;
  // A repeated request must not let a statement find what a later one has written. So it needs a record of its miss, or
  // the later one waits for the next request.
  const bool records = !request_.session().empty() && (has_found || (is_named && request_.keeps_misses()));
  const auto may_find = [&](const Target* miss) { return MayFind(*miss, target->place.first, change.document()); };
  if (!change.document().empty() && std::ranges::any_of(drafting->misses, may_find)) return false;
  if (!records && change.document().empty() && !change.deleted()) return true;
  if (!PassesLocks(*target, change, old, drafting)) return false;

  change.mutable_shard_key()->assign(target->place.first);
  change.mutable_id()->assign(target->place.second);
  change.set_named(is_named);
  if (records && call_.statement != nullptr) {
    change.set_retry(NewRetry({}, target->counts));
    if (old && change.document().empty() && !change.deleted()) change.set_replaced(AlwaysWrites(statement));
  } else if (records) {
    if (!record_head_.has_id()) {
      record_head_.mutable_id()->set_session(request_.session());
      record_head_.set_expires_ms(ExpiryOfRetries());
    }
    record_head_.mutable_id()->set_statement(statement.number());
    record_head_.set_checksum(statement.checksum());
    record_head_.set_follows(target->follows);
    record_head_.set_of_one(statement.scope() != v1::WriteStatement::ALL && !statement.of_many() &&
                            core_.proposer->Knows(kVersion03Level));
    record_head_.SerializeToString(change.mutable_retry());
    target->counts.AppendToString(change.mutable_retry());
  }
  if (call_.statement != nullptr) AddStep(old, core_.proposer->Knows(kVersion03Level), &change);
  target->changes_key = change.deleted() && !change.document().empty();
  target->entry = drafting->draft.Add(std::move(change), old);
  return target->entry.has_value();
}

// A write that leaves its document as it is does not wait.
bool ChangeRun::PassesLocks(const Target& target, const v1::Change& change, std::optional<std::string_view> old,
                            Drafting* drafting) const {
  WriteLocks& locks = core_.transactions->write_locks();
  if (call_.statement != nullptr || !locks.Any() || (change.document().empty() && !change.deleted())) return true;
  const auto passes = [&](LatchName name) {
    drafting->locked = locks.Pass(name) ? 0 : name;
    return drafting->locked == 0;
  };
  // Writes that share an entry pass together.
  const LatchName latch = DocumentLatch(copy(), target.place.first, target.place.second);
  if (latch != drafting->passed && !passes(latch)) return false;
  drafting->passed = latch;
  const std::shared_ptr<const IndexesOfCopy> schema = core_.applier->IndexesOf(copy());
  if (change.deleted() || schema == nullptr || !schema->ChecksUnique()) return true;
  const DocumentVersions versions(old, change.document());
  for (const CopyIndex& index : schema->indexes) {
    if (!index.ChecksUnique() || index.Keeps(versions)) continue;
    const auto entries = index.key->EntriesOf(change.document());
    const auto is_free = [&](const std::string& values) { return passes(LockOfValues(copy(), index, values)); };
    if (entries.ok() && !std::ranges::all_of(entries->values, is_free)) return false;
  }
  return true;
}

bool ChangeRun::EndsWith(const Target& target) const {
  // The next statement must see the document under its new key. Outside of transactions, the proxy puts it there.
  if (target.error.ok()) return target.changes_key;
  if (rpc::AsksForTransaction(target.error)) return target.statement->scope() != v1::WriteStatement::ALL;
  return request_.ordered() || target.statement->scope() == v1::WriteStatement::ALL ||
         rpc::ReasonOf(target.error) == v1::ErrorDetail::SHARD_KEY_CHANGED ||
         rpc::ReasonOf(target.error) == v1::ErrorDetail::RECORDS_ELSEWHERE;
}

// A write without a change of its own keeps waiting, because its answer would rest on changes that may yet be lost.
void ChangeRun::AddChangesOf(const storage::ReadView& view, const Target& own, Drafting* drafting,
                             WaitingGroups::Group* waiting, WaitingGroups::Group* sharing) const {
  using RetryId = std::pair<std::string_view, int64_t>;
  std::vector<RetryId> added = {{request_.session(), own.statement->number()}};
  drafting->draft.ShareLastEntry();
  std::erase_if(*waiting, [&](const WaitingGroups::Waiter& other) {
    const RetryId id(other.run->request_.session(), other.target->statement->number());
    if (drafting->draft.bytes() > kMostSharedBytes || !other.run->call_.Check(*core_.clock).ok() ||
        (!id.first.empty() && std::ranges::count(added, id) > 0) || !CheckNotEnded(view, id.first, id.second).ok())
      return false;
    other.target->is_done = other.run->Decide(view, other.target, drafting).value_or(false) && other.target->entry;
    if (!other.target->is_done) return false;
    added.push_back(id);
    sharing->push_back(other);
    return true;
  });
}

absl::Status ChangeRun::PrepareEntries(const storage::ReadView& view, std::vector<v1::ShardEntry>* entries) const {
  if (call_.statement != nullptr) return absl::OkStatus();
  const std::shared_ptr<const IndexesOfCopy> schema = core_.applier->IndexesOf(copy());
  // Otherwise the apply thread, and all writes behind this one, would wait for these reads.
  if (schema != nullptr && schema->ChecksUnique() && core_.store->IsDiskSlow()) {
    storage::PrefetchList list;
    for (const v1::ShardEntry& entry : *entries) {
      for (const v1::Change& change : entry.write().changes()) {
        std::optional<std::string> old;
        if (!change.added()) old = view.GetDocument(copy(), change.shard_key(), change.id()).value_or(std::nullopt);
        AddUniqueReads(copy(), *schema, old, change.document(), &list);
      }
    }
    TERRANE_RETURN_IF_ERROR(view.Prefetch(list));
  }
  // A capped collection removes documents without their latches.
  if (!core_.proposer->Knows(kPatchesLevel) || (schema != nullptr && schema->options.has_capped_bytes()))
    return absl::OkStatus();
  for (v1::ShardEntry& entry : *entries) UsePatches(view, copy(), entry.mutable_write()->mutable_changes());
  return absl::OkStatus();
}

absl::Status ChangeRun::TakeResults(std::span<Target> targets, const std::vector<ProposeResult>& results) const {
  const auto is_closed = [](const absl::Status& refusal) {
    return rpc::ReasonOf(refusal) == v1::ErrorDetail::WRITES_CLOSED;
  };
  std::vector<absl::Status> statuses;
  for (const ProposeResult& result : results) {
    statuses.push_back(core_.proposer->StatusOf(result));
    if (result.outcome == replication::ProposeOutcome::kUnknown) return statuses.back();
  }
  if (std::ranges::all_of(statuses, &absl::Status::ok)) return absl::OkStatus();
  const bool has_answer = std::ranges::any_of(statuses, &absl::Status::ok) ||
                          std::ranges::any_of(statuses, BlamesDocument) ||
                          (is_closed(statuses[0]) && std::ranges::any_of(targets, &Target::is_repeated));
  if (!has_answer) return statuses[0];

  std::vector<int> changes(results.size());
  for (const Target& target : targets) {
    if (target.entry) ++changes[*target.entry];
  }
  bool is_unsure = false;  // later answers may rest on a refused change
  for (Target& target : targets) {
    if (is_unsure && (request_.ordered() || (!target.entry && !target.is_repeated))) target.ClearResult();
    if (!target.entry || statuses[*target.entry].ok()) continue;
    target.error = statuses[*target.entry];
    const bool is_culprit = BlamesDocument(target.error) && changes[*target.entry] == 1;
    target.is_done = is_culprit || is_closed(target.error);
    is_unsure = is_unsure || !is_culprit || request_.ordered();
  }
  return absl::OkStatus();
}

}  // namespace terrane::shard
