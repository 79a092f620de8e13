// The common part of all writes. Private to the write path.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "common/runtime/on_executor.h"
#include "common/runtime/task.h"
#include "document/filter.h"
#include "shard/core.h"
#include "shard/request_gate.h"
#include "storage/read_view.h"
#include "terrane/v1/shard.pb.h"

namespace terrane::shard {

// Runs its steps one after another, on whichever thread continues it. Its callbacks keep it alive.
class WriteOperation : public std::enable_shared_from_this<WriteOperation> {
 public:
  virtual ~WriteOperation() = default;

 protected:
  WriteOperation(const Core* core, CallState call, const terrane::v1::Route* route, DoneCallback done = nullptr)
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
  // A view of another copy, as this operation sees it. Check the ownership afterwards.
  absl::StatusOr<std::shared_ptr<const storage::ReadView>> ViewOf(CopyId other) const;
  // False: Stand() does not look for locks.
  virtual bool WaitsForLocks() const { return true; }

  terrane::v1::ShardEntry NewEntry() const;
  // Proposes the entries in order. `then` gets their results in order: on this thread if it is a loop, otherwise on a thread
  // of the log.
  //
  // With `durable`, it may get them as soon as all entries are that durable and cannot be refused. The latches are then
  // released when all entries are applied, and reads of these documents wait until then.
  void Propose(Term term, std::vector<terrane::v1::ShardEntry> entries,
               std::function<void(std::vector<replication::ProposeResult>)> then,
               std::optional<terrane::v1::Durability> durable = std::nullopt);

  // Ends when the writes that clients may know of are applied: those that were answered early, ordered writes in `ranges`, and
  // prepared documents that match. Needed before taking a view in which to search for documents that are not latched.
  // `except`: see EarlyWrites.
  Task<> AfterEarlyWrites(std::vector<CopyRange> ranges, std::vector<const document::Filter*> filters,
                          std::string except = "");
  // Only those that were answered early.
  Task<> AfterAnsweredWrites(std::string_view except);
  // Continues the coroutine on a worker.
  OnExecutor OnWorker() const { return OnExecutor(core_.executor); }

  // Releases the latches and answers. An answer without a log entry, such as "nothing matches" or "already exists", is
  // a read. It is sent only if this replica led when it read the data, which the lease or the other replicas confirm
  // (trap T03). DOCUMENT_LOCKED is sent when the lock has ended, or after half a second; the proxy then sends the
  // request again.
  void Finish(absl::Status status);
  // The same for a coroutine, whose operation has no `done`. Returns the answer.
  Task<> Finished(absl::Status status);

  // The serialized retry record of a write to a document, with its time of expiry.
  std::string NewRetry(const terrane::v1::RetryId& id, terrane::v1::RetryRecord counts) const;
  int64_t ExpiryOfRetries() const;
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
  EntryTimes entry_times_;  // of the last entry that it has proposed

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

}  // namespace terrane::shard
