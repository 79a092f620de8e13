// The second half of every write. It latches documents of one chunk, applies the statements to them in their order, and
// proposes the changes. Private to the write path.
#pragma once

#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "shard/write/change_draft.h"
#include "shard/write/id_holders.h"
#include "shard/write/modification.h"
#include "shard/write/waiting_groups.h"
#include "shard/write/write_operation.h"
#include "shard/write_attempts.h"

namespace terrane::shard {

// What the search for a first match has found, before the document was latched.
struct Choice {
  std::string shard_key;
  std::string id;                     // empty: there is nothing to change
  std::string place;                  // in the order of the statement
  std::optional<std::string> upsert;  // set: nothing has matched, so this is to be inserted
};

// One statement, and one document that it is to change.
struct Target {
  const terrane::v1::WriteStatement* statement = nullptr;
  const Modification* modification = nullptr;  // null for an insert
  DocumentPlace place;
  const Choice* choice = nullptr;
  const terrane::v1::WriteTickets* own_ticket = nullptr;  // for a statement with an `attempt`
  uint64_t follows = 0;                                   // as in v1::ListedMatch
  bool may_have_record = true;
  bool may_exist = true;
  bool is_settled = false;  // its result is known without the document

  // The result:
  bool is_done = false;  // otherwise the statement must run again
  bool is_repeated = false;
  bool has_vanished = false;  // its choice no longer holds
  bool changes_key = false;
  std::optional<size_t> entry;  // that has its change
  uint64_t time = 0;            // of the last change of its request
  absl::Status error;
  terrane::v1::RetryRecord counts;
  std::vector<terrane::v1::GlobalValue> taken;      // in a transaction
  std::shared_ptr<WriteAttempts::Writing> writing;  // for a statement with tickets

  void ClearResult();
  // Takes the result from the retry record of an earlier attempt.
  void Repeat(terrane::v1::RetryRecord record);
};

// Whether an error says something about this replica or the call, and not about a statement.
bool ConcernsRequest(const absl::Status& error);

class ChangeRun : public WriteOperation {
 protected:
  // Request and route must outlive the operation's answer.
  ChangeRun(const Core* core, WaitingGroups* groups, CallState call, const terrane::v1::ShardWriteRequest* request,
            const terrane::v1::Route* route)
      : WriteOperation(core, std::move(call), route), request_(*request), groups_(*groups) {}

  // Sets the results. It may end before any target but the first, and before that one if its choice has vanished. After an
  // error, nothing is changed or the outcome is unknown.
  Task<> Change(std::span<Target> targets);
  // Called when the documents are latched. May settle targets.
  virtual absl::Status Look(const storage::ReadView& /*view*/, std::span<Target> /*targets*/) {
    return absl::OkStatus();
  }

  const terrane::v1::ShardWriteRequest& request_;

 private:
  using Turn = WaitingGroups::Turn;
  struct Proposal {
    Term term;
    std::vector<terrane::v1::ShardEntry> entries;
    bool has_met_id = false;  // a statement fails, because another document has its new `_id`
  };
  // What the statements so far mean for the next one.
  struct Drafting {
    ChangeDraft draft;
    std::vector<const Target*> misses;  // searches that leave no retry record
    LatchName passed = 0;               // the last document that no open transaction has locked
    LatchName locked = 0;               // what the last statement must wait for; 0: nothing
    std::shared_ptr<const IndexesOfCopy> schema{};
    Term term{};
    bool has_taken = false;                       // a value of a global index
    std::vector<std::string_view> latched_ids{};  // sorted; those that may be new
    std::optional<IdHolders> holders{};           // from the first new `_id` on
    std::set<std::string_view> new_ids{};
    bool has_met_id = false;
    std::set<std::pair<uint32_t, std::string>> unique_values{};  // that a change of all matches has taken, by index
    bool may_be_refused = false;                                 // its last change, for a duplicate
  };

  // Empty: the write joins no group.
  std::string GroupOf(std::span<const Target> targets) const;
  // Moves those from `waiting` to `sharing` whose changes it adds.
  absl::StatusOr<Proposal> Draft(std::span<Target> targets, WaitingGroups::Group* waiting,
                                 WaitingGroups::Group* sharing);
  absl::Status Prefetch(const storage::ReadView& view, std::span<Target> targets) const;
  // False: the target must wait until this draft is applied.
  absl::StatusOr<bool> Decide(const storage::ReadView& view, Target* target, Drafting* drafting) const;
  absl::Status MakeChange(Target* target, std::optional<std::string_view> old, terrane::v1::Change* change) const;
  absl::Status MakeInsert(Target* target, bool exists, terrane::v1::Change* change) const;
  // change_rules.cc. These two may set the target's error. False: as for Decide.
  absl::StatusOr<bool> CheckNewId(Target* target, terrane::v1::Change* change, Drafting* drafting) const;
  void CheckOtherChunks(Target* target, const terrane::v1::Change& change, std::optional<std::string_view> old,
                        const Drafting& drafting) const;
  // Whether another document seems to have a unique value that this one takes. Only the applier knows.
  absl::StatusOr<bool> MeetsUniqueValue(const storage::ReadView& view, std::string_view old, std::string_view document,
                                        Drafting* drafting) const;
  bool MayBringNewId(const Target& target) const;
  bool AddChange(Target* target, terrane::v1::Change change, std::optional<std::string_view> old,
                 Drafting* drafting) const;
  bool PassesLocks(const Target& target, const terrane::v1::Change& change, std::optional<std::string_view> old,
                   Drafting* drafting) const;
  bool EndsWith(const Target& target) const;
  void AddChangesOf(const storage::ReadView& view, const Target& own, Drafting* drafting, WaitingGroups::Group* waiting,
                    WaitingGroups::Group* sharing) const;
  absl::Status PrepareEntries(const storage::ReadView& view, std::vector<terrane::v1::ShardEntry>* entries) const;
  absl::Status TakeResults(std::span<Target> targets, const std::vector<replication::ProposeResult>& results) const;

  WaitingGroups& groups_;
  bool checks_ids_ = false;
  // This field and the next: made when a statement first needs them.
  mutable std::optional<DocumentCheck> check_of_inserts_;
  mutable terrane::v1::RetryRecord record_head_;  // id and expiry
};

}  // namespace terrane::shard
