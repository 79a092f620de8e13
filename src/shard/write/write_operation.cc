#include "shard/write/write_operation.h"

#include <algorithm>

#include "common/feature_level.h"
#include "common/status.h"
#include "document/builder.h"
#include "document/object_id.h"
#include "document/server_timestamps.h"
#include "document/update/update_request.h"
#include "rpc/status.h"
#include "rpc/transaction_errors.h"
#include "shard/read/copy_schema.h"
#include "shard/read/request_query.h"
#include "shard/state/apply_prefetch.h"
#include "shard/state/write_gate.h"
#include "shard/transaction/transaction_path.h"
#include "shard/transaction/transaction_statement.h"
#include "shard/write/patches.h"

namespace terrane::shard {
namespace v1 = terrane::v1;
using replication::ProposeResult;

namespace {

document::NextTimestamp TimestampsOf(Proposer* proposer) {
  return [proposer] { return document::TimestampOf(proposer->NextTime()); };
}

}  // namespace

absl::Status CheckAnswersLevel(const Core& core) {
  TERRANE_RETURN_IF_ERROR(core.proposer->ServingTerm().status());
  return core.proposer->CheckKnows(kAnswersLevel, "find-and-modify and bulk writes");
}

absl::Status WriteOperation::Admit(size_t bytes) {
  TERRANE_RETURN_IF_ERROR(call_.Check(*core_.clock));
  TERRANE_RETURN_IF_ERROR(core_.proposer->ServingTerm().status());
  core_.counts->writes.fetch_add(1, std::memory_order_relaxed);
  TERRANE_RETURN_IF_ERROR(CheckOwned());
  if (const std::shared_ptr<const IndexesOfCopy> schema = core_.applier->IndexesOf(copy())) {
    if (schema->options.has_view_on())
      return rpc::WithReason(FailedPrecondition("this is a view, so it cannot be written to"),
                             v1::ErrorDetail::IS_A_VIEW);
    if (schema->options.has_capped_bytes() && call_.statement != nullptr)
      return rpc::WithReason(FailedPrecondition("a transaction cannot write to a capped collection"),
                             v1::ErrorDetail::NOT_IN_TRANSACTION);
  }
  return CheckSpace(bytes);
}

absl::Status WriteOperation::CheckSpace(size_t bytes) const {
  if (bytes == 0) return absl::OkStatus();
  absl::Status status = core_.store->CheckSpace(bytes);
  if (status.ok()) return status;
  if (core_.hand_on_for_space && core_.hand_on_for_space(bytes)) return rpc::NotLeader("");
  return rpc::WithReason(status, v1::ErrorDetail::DISK_RESERVE);
}

absl::Status WriteOperation::CheckOpen() const {
  return CheckWriteGate(core_.applier->IndexesOf(copy()).get(), route_.writer());
}

absl::StatusOr<WriteOperation::Ground> WriteOperation::Stand() {
  TERRANE_RETURN_IF_ERROR(call_.Check(*core_.clock));
  TERRANE_ASSIGN_OR_RETURN(const Term term, core_.proposer->ServingTerm());
  if (const Locks& locks = core_.applier->locks(); locks.Any() && WaitsForLocks()) {
    blocker_ = locks.Find([this](const Prepared& prepared) {
      return std::ranges::any_of(hold_.names(), [&prepared](LatchName name) { return prepared.Locks(name); });
    });
    if (blocker_ != nullptr) return rpc::DocumentLocked();
  }
  auto view = core_.store->View(copy(), call_.reach());
  // Part of the copy may have been removed since Admit. Then this error names the new owner.
  TERRANE_RETURN_IF_ERROR(CheckOwned());
  if (!view.ok()) return Unavailable("the copy is being removed");
  unconfirmed_ = term;
  if (call_.statement != nullptr) {
    TERRANE_ASSIGN_OR_RETURN(*view, call_.statement->Overlay(*view, copy()));
  }
  return Ground{term, *std::move(view)};
}

v1::ShardEntry WriteOperation::NewEntry() const {
  v1::ShardEntry entry;
  v1::WriteEntry* write = entry.mutable_write();
  write->set_collection_id(route_.collection_id());
  write->set_copy_id(route_.copy_id());
  write->set_token(route_.token());
  write->set_writer(route_.writer());
  return entry;
}

absl::StatusOr<std::optional<std::string>> WriteOperation::WithTimestamps(std::string_view bson) const {
  if (!route_.fills_timestamps() || !document::HasEmptyTimestamps(bson, {})) return std::nullopt;
  TERRANE_ASSIGN_OR_RETURN(const document::ShardKeyPattern pattern, PatternOf(core_, copy()));
  return document::FillEmptyTimestamps(bson, pattern.paths(), TimestampsOf(core_.proposer));
}

void WriteOperation::Shorten(const storage::ReadView& view, std::vector<v1::ShardEntry>* entries) const {
  if (call_.statement != nullptr || !core_.proposer->Knows(kPatchesLevel)) return;
  // A capped collection removes documents without their latches.
  const std::shared_ptr<const IndexesOfCopy> schema = core_.applier->IndexesOf(copy());
  if (schema != nullptr && schema->options.has_capped_bytes()) return;
  for (v1::ShardEntry& entry : *entries) UsePatches(view, copy(), entry.mutable_write()->mutable_changes());
}

absl::Status WriteOperation::PrefetchUniqueValues(const storage::ReadView& view,
                                                  const std::vector<v1::ShardEntry>& entries) const {
  if (call_.statement != nullptr || !core_.store->IsDiskSlow()) return absl::OkStatus();
  const std::shared_ptr<const IndexesOfCopy> indexes = core_.applier->IndexesOf(copy());
  if (indexes == nullptr || !indexes->ChecksUnique()) return absl::OkStatus();
  storage::PrefetchList list;
  for (const v1::ShardEntry& entry : entries) {
    for (const v1::Change& change : entry.write().changes()) {
      std::optional<std::string> old;
      if (!change.added()) old = view.GetDocument(copy(), change.shard_key(), change.id()).value_or(std::nullopt);
      AddUniqueReads(copy(), *indexes, old, change.document(), &list);
    }
  }
  return view.Prefetch(list);
}

void WriteOperation::Propose(Term term, std::vector<v1::ShardEntry> entries,
                             std::function<void(std::vector<ProposeResult>)> then,
                             std::optional<v1::Durability> durable) {
  if (call_.statement != nullptr) return then(call_.statement->Collect(std::move(entries)));
  struct Answers {
    std::vector<ProposeResult> results;
    size_t missing;
    size_t early_missing;  // entries that may not be durable yet
    std::optional<uint64_t> early;
    std::function<void(std::vector<ProposeResult>)> then;
  };
  auto answers = std::make_shared<Answers>();
  answers->results.resize(entries.size());
  answers->missing = answers->early_missing = entries.size();
  answers->then = std::move(then);
  for (size_t i = 0; i < entries.size(); ++i) {
    // All callbacks run on the apply thread, so no lock is needed.
    auto done = [self = shared_from_this(), answers, i](ProposeResult result) {
      if (result.outcome == replication::ProposeOutcome::kApplied) self->unconfirmed_.reset();
      answers->results[i] = std::move(result);
      if (--answers->missing > 0) return;
      if (!answers->early) return answers->then(std::move(answers->results));
      self->hold_.Release();
      self->core_.early_writes->End(*answers->early);
    };
    replication::ReplicatedLog::Early early;
    if (durable) {
      early.when_synced = *durable == v1::LEADER;
      early.tell = [self = shared_from_this(), answers] {
        if (--answers->early_missing > 0) return;
        answers->early = self->core_.early_writes->Begin(self->early_name_);
        self->Answer(absl::OkStatus());
      };
    }
    core_.proposer->Propose(term, std::move(entries[i]), std::move(done), std::move(early), validator_epoch_);
  }
}

void WriteOperation::AfterEarlyWrites(const KeyRange& keys, std::function<void()> then, std::string except) {
  if (call_.statement != nullptr) return then();
  const auto after_inserts = [self = shared_from_this(), then = std::move(then),
                              except = std::move(except)](const absl::Status& status) {
    if (!status.ok()) return self->Finish(status);
    if (!self->core_.early_writes->Any()) return then();
    const auto on_worker = [self, then] {
      if (!self->core_.executor->Post(then)) self->Finish(Unavailable("the server is overloaded or stopping"));
    };
    self->core_.early_writes->WhenEnded(on_worker, except);
  };
  if (!core_.applier->locks().Any() || !core_.transactions->AwaitOrderedInserts({{copy(), keys}}, after_inserts))
    after_inserts(absl::OkStatus());
}

void WriteOperation::Finish(absl::Status status) {
  hold_.Release();
  if (absl::IsUnavailable(status) && rpc::ReasonOf(status) == v1::ErrorDetail::DOCUMENT_LOCKED)
    return AnswerWhenUnlocked(status);
  // These only ask to repeat the request, so they need no confirmation.
  if (!unconfirmed_ || absl::IsUnavailable(status) || absl::IsAborted(status)) return Answer(std::move(status));
  const Term term = *unconfirmed_;
  replication::ReplicatedLog* log = core_.proposer->log();
  // The view was taken before this check, and a replica that has the lease in this term also led at that time.
  if (log->HasLease() && StillLeads(term).ok()) return Answer(std::move(status));
  log->ReadIndex([self = shared_from_this(), term, status = std::move(status)](absl::Status confirmed) {
    // A new leader may have confirmed the read after this replica lost its leadership.
    if (confirmed.ok()) confirmed = self->StillLeads(term);
    self->Answer(confirmed.ok() ? status : confirmed);
  });
}

// The latches are released before. Otherwise two transactions and two writers could wait for each other across shards.
void WriteOperation::AnswerWhenUnlocked(const absl::Status& locked) {
  // Without a blocker, the applier has refused a unique value.
  Locks::Condition blocks = core_.transactions->PreparedByNow(copy());
  if (blocker_ != nullptr) blocks = [blocker = blocker_](const Prepared& one) { return &one == blocker.get(); };
  const auto answer = [self = shared_from_this(), locked](bool) { self->Answer(locked); };
  if (!core_.transactions->AwaitUnlocked(std::move(blocks), answer)) Answer(locked);
}

absl::Status WriteOperation::StillLeads(Term term) const {
  TERRANE_ASSIGN_OR_RETURN(const Term now, core_.proposer->ServingTerm());
  return now == term ? absl::OkStatus() : Unavailable("the leader changed during the request");
}

std::string WriteOperation::NewRetry(const v1::RetryId& id, v1::RetryRecord counts) const {
  if (call_.statement != nullptr) {  // it is not stored, and only says whether the document has matched
    counts.clear_answer();
    return counts.SerializeAsString();
  }
  *counts.mutable_id() = id;
  counts.set_expires_ms(ExpiryOfRetries());
  return counts.SerializeAsString();
}

// Other leaders decide by their own clocks when a record expires. So a slow clock here must not shorten its life (trap T44).
int64_t WriteOperation::ExpiryOfRetries() const {
  return (std::max(core_.clock->Wall(), core_.proposer->LogWall()) + core_.retry_lifetime).count();
}

absl::Status WriteOperation::CheckKind(const v1::RetryRecord& record, WriteKind kind, bool returns) {
  if (record.of_key_change() && kind == WriteKind::kUpdate) {
    return rpc::WithReason(absl::AlreadyExistsError("an update with this retry id has changed the shard key"),
                           v1::ErrorDetail::SHARD_KEY_CHANGED);
  }
  if (returns && record.answer_dropped())
    return FailedPrecondition(
        "this write has taken effect before, but the document that it returned is no longer known");
  const bool found_nothing = record.matched() + record.deleted() + record.inserted() == 0;
  const WriteKind stored = found_nothing && kind != WriteKind::kInsert             ? kind
                           : record.deleted() > 0                                  ? WriteKind::kDelete
                           : record.inserted() > 0 && record.upserted_id().empty() ? WriteKind::kInsert
                                                                                   : WriteKind::kUpdate;
  if (stored == kind && record.has_answer() == returns && record.decision() == v1::RetryRecord::NO_TRANSACTION)
    return absl::OkStatus();
  return InvalidArgument("this retry id was used for another write. Take a new one for each write");
}

absl::StatusOr<std::optional<v1::RetryRecord>> WriteOperation::FindRecord(const storage::ReadView& view, CopyId copy,
                                                                          std::string_view shard_key,
                                                                          std::string_view id,
                                                                          const v1::RetryId& retry) {
  TERRANE_ASSIGN_OR_RETURN(const auto bytes, view.GetRetry(copy, shard_key, id, retry.session(), retry.statement()));
  if (!bytes) return std::nullopt;
  v1::RetryRecord record;
  if (!record.ParseFromString(*bytes)) return DataLoss("a stored retry record is damaged");
  return record;
}

absl::StatusOr<Modification> Modification::Parse(const Core& core, const CallState& call, const v1::Route& route,
                                                 v1::ShardModifyRequest::Kind kind, std::string_view filter,
                                                 std::string_view update, int64_t now_ms) {
  const CopyId copy(route.copy_id());
  Modification result;
  result.kind_ = kind;
  result.now_ms_ = now_ms;
  TERRANE_ASSIGN_OR_RETURN(result.pattern_, PatternOf(core, copy));
  result.check_ = DocumentCheck::Of(core, call, route);
  result.next_timestamp_ = TimestampsOf(core.proposer);
  result.fills_timestamps_ = route.fills_timestamps() && kind == v1::ShardModifyRequest::REPLACE;
  result.allows_missing_key_ = route.allows_missing_key() && core.proposer->Knows(kOptionsLevel);
  result.replaces_exactly_ = result.allows_missing_key_ && route.writer() != 0;
  if (!filter.empty()) {
    TERRANE_ASSIGN_OR_RETURN(result.filter_, ParseFilter(filter, now_ms));
    TERRANE_RETURN_IF_ERROR(BindFilter(result.check_.schema.get(), &result.filter_));
    result.matches_everything_ = false;
    result.collation_ = document::Collation::OfFilter(filter);
  }
  if (!result.collation_.is_simple()) {
    TERRANE_ASSIGN_OR_RETURN(result.plain_filter_, ParseFilter(document::Collation::RemovedFrom(filter), now_ms));
  }
  if (kind == v1::ShardModifyRequest::DELETE) return result;

  auto parsed = kind == v1::ShardModifyRequest::UPDATE ? document::ParseUpdateRequest(update, result.collation_)
                                                       : document::Update::Parse(update);
  if (!parsed.ok()) return rpc::WithReason(parsed.status(), v1::ErrorDetail::BAD_UPDATE);
  result.update_ = *std::move(parsed);
  const bool replaces = kind == v1::ShardModifyRequest::REPLACE;
  if (result.update_.is_replacement() != replaces) {
    return rpc::WithReason(InvalidArgument(replaces ? "a replacement must not contain operators"
                                                    : "an update must contain operators, such as $set"),
                           v1::ErrorDetail::BAD_UPDATE);
  }
  if (!replaces) {
    result.may_change_shard_key_ = result.update_.may_change_every_path();
    for (const std::string& path : result.update_.paths()) {
      if (result.pattern_.DependsOn(path)) result.may_change_shard_key_ = true;
    }
  }
  return result;
}

void Modification::FillTimestamps(std::string* bson) const {
  if (!fills_timestamps_) return;
  if (auto filled = document::FillEmptyTimestamps(*bson, pattern_.paths(), next_timestamp_)) *bson = *std::move(filled);
}

std::span<const std::string> Modification::KeptPaths() const {
  if (replaces_exactly_) return {};
  return pattern_.paths();
}

absl::Status Modification::CheckShardKey(std::string_view document, std::string_view shard_key) const {
  auto encoded = pattern_.EncodeWithNulls(document);
  if (pattern_.by_insertion() || (encoded.ok() && *encoded == shard_key)) return absl::OkStatus();
  if (!allows_missing_key_) encoded = pattern_.EncodeFromDocument(document);
  if (!encoded.ok()) return rpc::WithReason(encoded.status(), v1::ErrorDetail::SHARD_KEY_MISSING);

  return rpc::WithReason(InvalidArgument("an update must not change the value of the shard key ", pattern_.ToString(),
                                         ", unless it changes one document, no resharding runs, and it is part of a "
                                         "transaction or a single update with that key in its filter"),
                         v1::ErrorDetail::SHARD_KEY_CHANGED);
}

absl::StatusOr<std::string> Modification::Apply(std::string_view document, std::string_view shard_key,
                                                int64_t wall_ms) const {
  auto changed = update_.ApplyToMatch(filter_, document, wall_ms, KeptPaths(), next_timestamp_);
  if (!changed.ok()) return rpc::WithReason(changed.status(), v1::ErrorDetail::BAD_UPDATE);
  FillTimestamps(&*changed);
  if (may_change_shard_key_) {
    absl::Status status = CheckShardKey(*changed, shard_key);
    if (rpc::ReasonOf(status) == v1::ErrorDetail::SHARD_KEY_MISSING) {
      // The old document had the shard key, so the update has removed it.
      return rpc::WithReason(Annotate(status, "an update must leave a valid shard key"),
                             v1::ErrorDetail::SHARD_KEY_CHANGED);
    }
    if (!allows_key_change_) TERRANE_RETURN_IF_ERROR(status);
  }
  TERRANE_RETURN_IF_ERROR(check_.Check(*changed, document));
  return changed;
}

void Modification::AllowKeyChange(const Core& core, const CallState& call, CopyId copy) {
  if (call.statement == nullptr || !may_change_shard_key_ || deletes() || !call.statement->may_change_key()) return;
  // A resharding would get the deletion and the insert in any order, perhaps under the same new key.
  const auto ownership = core.applier->View();
  const auto is_resharded = [](const OwnedChunk* chunk) { return !chunk->next_shard_key.empty(); };
  allows_key_change_ =
      core.proposer->Knows(kPrepareLevel) && std::ranges::none_of(ownership->OfCopy(copy), is_resharded);
}

absl::Status Modification::Return(const v1::ReturnedDocument& returned) {
  returns_ = true;
  returns_after_ = returned.after() && !deletes();
  if (returned.projection().empty()) return absl::OkStatus();
  TERRANE_ASSIGN_OR_RETURN(projection_, ParseProjection(returned.projection(), now_ms_, collation_));
  return absl::OkStatus();
}

absl::Status Modification::SetAnswer(std::optional<std::string_view> before, std::optional<std::string_view> after,
                                     v1::RetryRecord* counts) const {
  if (!returns_) return absl::OkStatus();
  const std::optional<std::string_view> document = returns_after_ ? after : before;
  v1::RetryRecord::Answer* answer = counts->mutable_answer();
  answer->set_found(document.has_value());
  if (!document) return absl::OkStatus();
  document::Evaluation evaluation(now_ms_, static_cast<uint64_t>(now_ms_), collation_);
  TERRANE_ASSIGN_OR_RETURN(*answer->mutable_document(), Project(projection_, *document, filter_, &evaluation));
  return absl::OkStatus();
}

absl::Status Modification::Change(std::string_view document, std::string_view shard_key, int64_t wall_ms,
                                  v1::Change* change, v1::RetryRecord* counts) const {
  counts->set_matched(1);
  if (deletes()) {
    counts->set_deleted(1);
    change->set_deleted(true);
    return SetAnswer(document, std::nullopt, counts);
  }
  TERRANE_ASSIGN_OR_RETURN(std::string changed, Apply(document, shard_key, wall_ms));
  TERRANE_RETURN_IF_ERROR(SetAnswer(document, changed, counts));
  if (changed == document) return absl::OkStatus();
  counts->set_modified(1);
  if (allows_key_change_ && !CheckShardKey(changed, shard_key).ok()) change->set_deleted(true);
  change->set_document(std::move(changed));
  change->set_replaced(kind_ == v1::ShardModifyRequest::REPLACE);
  return absl::OkStatus();
}

absl::StatusOr<std::string> Modification::Upsert(std::optional<std::string_view> shard_key, int64_t wall_ms) const {
  auto made = update_.ApplyAsUpsert(plain_filter_.value_or(filter_), wall_ms, KeptPaths(), next_timestamp_);
  if (!made.ok()) return rpc::WithReason(made.status(), v1::ErrorDetail::BAD_UPDATE);
  std::string document = document::WithId(*made);
  FillTimestamps(&document);
  if (shard_key) {
    const absl::Status key = CheckShardKey(document, *shard_key);
    if (!allows_key_change_ || rpc::ReasonOf(key) != v1::ErrorDetail::SHARD_KEY_CHANGED) TERRANE_RETURN_IF_ERROR(key);
  }
  TERRANE_RETURN_IF_ERROR(check_.Check(document));
  return document;
}

absl::Status Modification::Insert(std::string document, std::string_view shard_key, std::string_view id,
                                  bool id_is_taken, v1::Change* change, v1::RetryRecord* counts) const {
  TERRANE_ASSIGN_OR_RETURN(const std::string own_id, document::EncodeIdFromDocument(document));
  if (own_id != id) return InvalidArgument("the upserted document has another _id than the request");
  std::string named_id = document::Builder().Append("_id", *document::FindDirect(document, "_id")).Finish();
  if (id_is_taken) {
    v1::ErrorDetail detail;
    detail.set_reason(v1::ErrorDetail::DUPLICATE_KEY);
    detail.mutable_duplicate()->set_index("_id_");
    detail.mutable_duplicate()->set_key(document::Builder().Append("_id", 1).Finish());
    detail.mutable_duplicate()->set_values(std::move(named_id));
    return rpc::WithDetail(absl::AlreadyExistsError("a document with this _id is there, but the filter excludes it"),
                           detail);
  }
  counts->set_inserted(1);
  counts->set_upserted_id(std::move(named_id));
  TERRANE_RETURN_IF_ERROR(SetAnswer(std::nullopt, document, counts));
  if (allows_key_change_ && !CheckShardKey(document, shard_key).ok()) change->set_deleted(true);
  change->set_document(std::move(document));
  return absl::OkStatus();
}

}  // namespace terrane::shard
