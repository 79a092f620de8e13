// The common part of all writes. Private to the write path.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "document/collation.h"
#include "document/filter.h"
#include "document/projection.h"
#include "document/shard_key.h"
#include "document/update.h"
#include "shard/core.h"
#include "shard/request_gate.h"
#include "shard/write/document_check.h"
#include "storage/read_view.h"
#include "terrane/v1/shard.pb.h"

namespace terrane::shard {

// Largest size of a log entry. A larger write becomes several entries.
inline constexpr size_t kMaxEntryBytes = 8 << 20;

// Whether this replica leads and all replicas know what find-and-modify and bulk writes add to retry records.
absl::Status CheckAnswersLevel(const Core& core);

enum class WriteKind { kInsert, kUpdate, kDelete };

// Runs its steps one after another, on whichever thread continues it. Its callbacks keep it alive.
class WriteOperation : public std::enable_shared_from_this<WriteOperation> {
 public:
  virtual ~WriteOperation() = default;

 protected:
  WriteOperation(const Core* core, CallState call, const terrane::v1::Route* route, DoneCallback done)
      : core_(*core), call_(std::move(call)), route_(*route), done_(std::move(done)) {}

  CopyId copy() const { return CopyId(route_.copy_id()); }

  // Whether this shard still owns the data of the request and may write to it, by CheckKeys or CheckRange. The data
  // that the request refers to lives as long as the operation.
  virtual absl::Status CheckOwned() const = 0;
  // Checks that this replica leads, owns the data and has space for `bytes`. 0: no check of the space, because deletes
  // must work on a full disk.
  absl::Status Admit(size_t bytes);
  absl::Status CheckSpace(size_t bytes) const;
  // For an answer without a log entry. A closed collection must not say "nothing matches" or "already exists", because
  // the application would not try the other side of a cutover. The answer of a repeated write needs no such check.
  absl::Status CheckOpen() const;

  // As Latches::Acquire. A statement of a transaction needs no latches.
  void Acquire(std::vector<LatchName> names, std::function<void(Latches::Hold)> then) const {
    call_.statement != nullptr ? then({}) : core_.latches->Acquire(std::move(names), std::move(then));
  }

  // Call it with the latches held. Returns the term for proposals and a view of the applied state, which contains all
  // earlier writes to the latched documents. The ownership is checked after taking the view: part of the copy may have
  // moved away while this write waited for its latches, and its documents would look deleted.
  // DOCUMENT_LOCKED: a prepared transaction has locked a latched document. Pass it to Finish.
  struct Ground {
    Term term;
    std::shared_ptr<const storage::ReadView> view;
  };
  absl::StatusOr<Ground> Stand();
  // False: Stand() does not look for locks.
  virtual bool WaitsForLocks() const { return true; }

  terrane::v1::ShardEntry NewEntry() const;
  DocumentCheck NewCheck() const { return DocumentCheck::Of(core_, call_, route_); }
  // The document to insert with the time in place of Timestamp(0, 0), if the route asks for that. nullopt: it stays as it is.
  absl::StatusOr<std::optional<std::string>> WithTimestamps(std::string_view bson) const;
  // Whether each change needs an entry of its own, because a unique index may refuse it when it is applied.
  bool EachAlone() const {
    const std::shared_ptr<const IndexesOfCopy> indexes = core_.applier->IndexesOf(copy());
    return indexes != nullptr && indexes->ChecksUnique();
  }
  // On a slow disk, reads what the unique indexes will need, so that the apply thread and the writes behind this one do not
  // wait for it. kAborted: as for any read of the view.
  absl::Status PrefetchUniqueValues(const storage::ReadView& view,
                                    const std::vector<terrane::v1::ShardEntry>& entries) const;
  // Call it before Propose, with the view from which the changes were made. No two entries may change the same document.
  void Shorten(const storage::ReadView& view, std::vector<terrane::v1::ShardEntry>* entries) const;
  // Proposes the entries in order. `then` gets their results in order, on the apply thread.
  //
  // With `durable`, the client gets OK and the response as it is now, as soon as all entries are that durable. `then` is
  // not called after that, because request and response may be gone. The latches are released when all entries are
  // applied, and reads of these documents wait until then.
  void Propose(Term term, std::vector<terrane::v1::ShardEntry> entries,
               std::function<void(std::vector<replication::ProposeResult>)> then,
               std::optional<terrane::v1::Durability> durable = std::nullopt);

  // Calls `then` when the writes that clients may know of are applied: those that were answered early, and ordered inserts
  // among `keys`. Needed before taking a view in which to search for documents that are not latched. `except`: see
  // EarlyWrites.
  void AfterEarlyWrites(const KeyRange& keys, std::function<void()> then, std::string except = "");

  // Releases the latches and answers. An answer without a log entry, such as "nothing matches" or "already exists", is
  // a read. It is sent only if this replica led when it read the data, which the lease or the other replicas confirm
  // (trap T03). DOCUMENT_LOCKED is sent when the lock has ended, or after half a second; the proxy then sends the
  // request again.
  void Finish(absl::Status status);

  // The serialized retry record of a write to a document, with its time of expiry.
  std::string NewRetry(const terrane::v1::RetryId& id, terrane::v1::RetryRecord counts) const;
  int64_t ExpiryOfRetries() const;
  // kInvalidArgument: a write of another kind made the record, so its retry id was used twice. `returns`: whether this
  // write returns a document. kAlreadyExists with SHARD_KEY_CHANGED: the write has run as a transaction, which its proxy
  // must finish.
  static absl::Status CheckKind(const terrane::v1::RetryRecord& record, WriteKind kind, bool returns = false);

  // The retry record of this write on this document; nullopt: there is none.
  static absl::StatusOr<std::optional<terrane::v1::RetryRecord>> FindRecord(const storage::ReadView& view, CopyId copy,
                                                                            std::string_view shard_key,
                                                                            std::string_view id,
                                                                            const terrane::v1::RetryId& retry);

  const Core& core_;
  const CallState call_;
  const terrane::v1::Route& route_;
  const ValidatorChanges::Epoch validator_epoch_ = core_.proposer->ValidatorEpoch();
  Latches::Hold hold_;
  std::string early_name_;  // for EarlyWrites::Begin

 private:
  void Answer(absl::Status status) { std::exchange(done_, nullptr)(std::move(status)); }
  // Returns OK if this replica still leads in `term`.
  absl::Status StillLeads(Term term) const;
  void AnswerWhenUnlocked(const absl::Status& locked);

  DoneCallback done_;
  // The term of the last Stand(), until an entry of that term is applied, which proves that this replica led.
  std::optional<Term> unconfirmed_;
  SharedPrepared blocker_;  // whose lock Stand() has met
};

// What Modify, ModifyMany and Bulk do to each matching document, in parsed form.
class Modification {
 public:
  // Parses filter and update. The shard key's pattern comes from the ownership record of any chunk of the copy.
  // `now_ms` is that of the request. kInvalidArgument with BAD_FILTER or BAD_UPDATE.
  static absl::StatusOr<Modification> Parse(const Core& core, const CallState& call, const terrane::v1::Route& route,
                                            terrane::v1::ShardModifyRequest::Kind kind, std::string_view filter,
                                            std::string_view update, int64_t now_ms);

  const document::Filter& filter() const { return filter_; }
  document::Collation collation() const { return collation_; }  // of the filter
  const document::ShardKeyPattern& pattern() const { return pattern_; }
  WriteKind write_kind() const { return deletes() ? WriteKind::kDelete : WriteKind::kUpdate; }
  bool deletes() const { return kind_ == terrane::v1::ShardModifyRequest::DELETE; }
  // As Filter::Selects. nullopt matches nothing.
  absl::StatusOr<bool> Matches(std::optional<std::string_view> document) const {
    if (!document || matches_everything_) return document.has_value();
    return filter_.Selects(*document);
  }

  // From now on the counts contain the document to return. kInvalidArgument: the projection is wrong.
  absl::Status Return(const terrane::v1::ReturnedDocument& returned);
  bool returns() const { return returns_; }

  // For a statement of a transaction that changes one document. Change() then sets both `deleted` and `document` if the
  // update changes the shard key.
  void AllowKeyChange(const Core& core, const CallState& call, CopyId copy);

  // Changes a matching document. Sets `document` or `deleted` of the change, or neither if the document stays as it is,
  // and the counts. kInvalidArgument with BAD_UPDATE, SHARD_KEY_CHANGED or NOT_INDEXABLE.
  absl::Status Change(std::string_view document, std::string_view shard_key, int64_t wall_ms,
                      terrane::v1::Change* change, terrane::v1::RetryRecord* counts) const;
  // Returns the document that an upsert inserts. Its `_id` is generated if filter and update contain none. It must have
  // `shard_key`, if that is given and a change of the key is not allowed. Errors as above.
  absl::StatusOr<std::string> Upsert(std::optional<std::string_view> shard_key, int64_t wall_ms) const;
  // Inserts that document under the encoded `id`. kInvalidArgument: its _id is another one. kAlreadyExists: the id is
  // taken, by a document that does not match. A document with another key than `shard_key` leaves it, as in Change.
  absl::Status Insert(std::string document, std::string_view shard_key, std::string_view id, bool id_is_taken,
                      terrane::v1::Change* change, terrane::v1::RetryRecord* counts) const;

 private:
  absl::StatusOr<std::string> Apply(std::string_view document, std::string_view shard_key, int64_t wall_ms) const;
  void FillTimestamps(std::string* bson) const;
  // The fields that a replacement gets from the old document or the filter, if it lacks them.
  std::span<const std::string> KeptPaths() const;
  absl::Status CheckShardKey(std::string_view document, std::string_view shard_key) const;
  // `before` or `after` is nullopt if there is no such document.
  absl::Status SetAnswer(std::optional<std::string_view> before, std::optional<std::string_view> after,
                         terrane::v1::RetryRecord* counts) const;

  terrane::v1::ShardModifyRequest::Kind kind_ = terrane::v1::ShardModifyRequest::UPDATE;
  document::Filter filter_;
  document::Collation collation_;
  std::optional<document::Filter> plain_filter_;  // without the collation, which hides texts from an upsert
  bool matches_everything_ = true;
  document::Update update_;
  document::ShardKeyPattern pattern_;
  bool may_change_shard_key_ = true;
  bool allows_key_change_ = false;
  bool allows_missing_key_ = false;
  bool replaces_exactly_ = false;  // the writer of a closed collection copies documents, so they gain no fields
  bool fills_timestamps_ = false;
  document::NextTimestamp next_timestamp_;
  DocumentCheck check_;
  bool returns_ = false;
  bool returns_after_ = false;
  document::Projection projection_;  // of the returned document
  int64_t now_ms_ = 0;
};

}  // namespace terrane::shard
