// A read or write that runs as a statement of a transaction (CallState::statement). It reads the transaction's snapshot.
// Its changes go back to the proxy instead of into the log. So it leaves only locks on the shard, and may be sent twice.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "absl/container/flat_hash_set.h"
#include "shard/core.h"
#include "shard/history/memory_overlay.h"
#include "shard/transaction/overlay_view.h"
#include "shard/write/id_holders.h"
#include "terrane/v1/shard.pb.h"

namespace terrane::shard {

// Use it on one thread at a time. Core, request and response must outlive it.
class TransactionStatement {
 public:
  using View = std::shared_ptr<const storage::ReadView>;

  // The leader of `term` has reserved `time`, and has applied what was written before it.
  TransactionStatement(const Core* core, Term term, uint64_t time, std::shared_ptr<MemoryOverlay> own,
                       const terrane::v1::ShardEvaluateRequest* request, terrane::v1::ShardEvaluateResponse* response);

  // Turns a view of the store into the transaction's.
  absl::StatusOr<View> Overlay(View stored, CopyId copy);
  // Takes entries that were decided with the last overlay, and returns the results that the log would give. After a
  // refusal all further ones are refused, because the transaction is over.
  std::vector<replication::ProposeResult> Collect(std::vector<terrane::v1::ShardEntry> entries);
  // An error of the whole statement, such as a conflict. The operation may have taken it for that of one document.
  const absl::Status& failure() const { return failure_; }
  // Another write may have passed the lock of a document just before it was taken. Wait for these latches, and then check.
  std::vector<LatchName> BusyLatches() const;
  absl::Status CheckBusyDocuments() const;
  bool may_change_key() const { return request_.may_change_key(); }

  // The changes are checked against the schema of this revision. The first call counts.
  void NoteValidation(uint64_t revision) {
    if (!response_.has_validated_revision()) response_.set_validated_revision(revision);
  }

  // The same for the values of global indexes. The least revision counts.
  void NoteEntries(uint64_t revision) {
    if (!response_.has_entries_revision() || revision < response_.entries_revision())
      response_.set_entries_revision(revision);
  }
  // Turns the stored documents with the `_id` of a new one into those that the transaction sees. A newer one is a conflict.
  absl::Status FitHolders(const IdHolders& finder, const DocumentPlace& place, std::string_view document,
                          std::vector<IdHolders::Holder>* holders);

 private:
  using UniqueValue = std::pair<uint32_t, std::string>;  // index, encoded values

  struct BusyDocument {
    CopyId copy;
    std::string shard_key;
    std::string id;
  };

  absl::Status CollectOne(terrane::v1::WriteEntry* write);
  absl::Status Lock(LatchName name, terrane::v1::EvaluatedChange* collected) const;
  absl::Status LockDocument(const terrane::v1::Change& change, terrane::v1::EvaluatedChange* collected);
  absl::Status AddRetries(const terrane::v1::Change& left, terrane::v1::EvaluatedChange* collected) const;
  // Sets the document of a change that has matched it but left it as it was. False: the change does not count.
  absl::StatusOr<bool> Complete(terrane::v1::Change* change) const;
  // Checks the changes of the response from `first` on, and names their unique values.
  absl::Status CheckUnique(int first);
  // Whether an earlier change of the transaction has these values, and still counts.
  bool HasTaken(const CopyIndex& index, const std::string& values) const;
  // Returns whether the index lacks the values. Otherwise a document has them that this transaction has changed.
  absl::StatusOr<bool> CheckNotStored(const CopyIndex& index, const std::string& values) const;
  absl::Status NoteDuplicate(const CopyIndex& index, std::string_view values) const;
  // For values that no stored document has. The transaction would see two holders if its snapshot had one.
  absl::Status CheckNotInSnapshot(const CopyIndex& index, const std::string& values) const;
  absl::Status AddFormerHolders(const IdHolders& finder, const DocumentPlace& place, const CopyIndex* index,
                                const std::string& values, std::vector<IdHolders::Holder>* holders) const;

  const Core& core_;
  const Term term_;
  const uint64_t time_;
  const terrane::v1::ShardEvaluateRequest& request_;
  terrane::v1::ShardEvaluateResponse& response_;
  const std::shared_ptr<const PreparedList> prepared_;  // from before all views of this statement; null: none
  const std::shared_ptr<MemoryOverlay> own_;            // from before this statement
  CopyId copy_;                                         // this field and the next four: of the last overlay
  View stored_;
  std::shared_ptr<shard::Overlay> snapshot_;
  View at_snapshot_;  // without the own changes
  View overlay_;
  absl::Status failure_;
  std::vector<BusyDocument> busy_;
  absl::flat_hash_set<LatchName> collected_;
  // Only with unique indexes:
  std::map<DocumentPlace, std::string_view> latest_;  // the collected changes
  // For each of their values, the version that has taken it last. It is free again if latest_ has another version.
  std::map<UniqueValue, std::pair<DocumentPlace, const char*>> taken_;
};

}  // namespace terrane::shard
