// One command of a client while it runs: its fields, the options that all commands have, and its answer.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "proxy/mongo/arguments.h"
#include "proxy/mongo/protocol/wire.h"
#include "proxy/mongo/shared.h"
#include "proxy/mongo/task.h"

namespace terrane::mongo {

inline constexpr std::string_view kUnknownCommand = "<UNKNOWN>";

// Use it on the loop of its connection only.
class Command {
 public:
  // The bytes of the request must outlive this object.
  Command(Shared* shared, Peer* peer, Request request);

  // Reads maxTimeMS. Call it first.
  void ReadTimeLimit();
  // Passes the command through the proxy's guard. `name` and `need` come from the table of commands.
  absl::Status Enter(std::string_view known_name, const access::Need& need, bool limited, bool writes);
  // REQUIRES: Enter has succeeded.
  const access::Account& account() const { return *access::AccountOf(*call_); }
  // Further checks, which the audit log records if they fail. Both REQUIRE the same.
  absl::Status Require(const access::Need& need) const;
  absl::Status RequireForContent(const google::protobuf::Message& content) const;
  // Records a need that was granted, if the audit log wants it.
  void NoteAccess(const access::Need& need) const;
  // For a write to this collection, with the command's bypassDocumentValidation.
  absl::Status RequireWrite(std::string_view target, access::Actions actions) const;
  // For all statements of a write. Enter has compared only the first one with the blocked shapes.
  absl::Status CheckBlocks(const std::vector<std::string_view>& statements) const;
  // One of these has let the command in.
  access::Actions entered_with() const { return entered_with_; }
  // Empty: the cluster has no users, or the command needs no login.
  std::string_view user() const;
  // Call it when the command has ended. Returns the status for the client.
  absl::Status End(absl::Status status);
  // Reads sessions, concerns and read preference into the fields below.
  absl::Status ReadCommonOptions();
  // The first step that changes a session. Call it when nothing else can refuse the command.
  absl::Status UseSession();
  // Whether the field is the command's name, or one that any command may have.
  bool IsCommonField(std::string_view field) const;
  // Sets `collection` from the command's value. Mistakes go to `arguments`.
  void ReadCollection();
  void ReadBypass() {
    call_->waivers().validator =
        arguments.IsSet("bypassDocumentValidation") && arguments.Any("bypassDocumentValidation")->ToInt64() != 0;
  }
  // For inserts and updates.
  void ReadTimestampBypass() {
    const bool bypasses =
        arguments.IsSet("bypassEmptyTsReplacement") && arguments.Any("bypassEmptyTsReplacement")->ToInt64() != 0;
    call_->waivers().empty_timestamps = !bypasses && FollowsMongoDb();
  }
  // The documents of an array, which may have come as a sequence. There must be at least one. `other`: the name of
  // a second sequence that the command may have.
  std::vector<std::string_view> Statements(std::string_view field,
                                           std::optional<std::string_view> other = std::nullopt);

  // That of the statement with this index, if the client may send the command again.
  std::optional<v1::RetryId> RetryOf(size_t index) const {
    if (!transaction_number) return std::nullopt;
    v1::RetryId retry;
    retry.set_session(session.data(), session.size());
    retry.set_statement((*transaction_number << kIndexBits) + static_cast<int64_t>(index));
    return retry;
  }

  // Awaits one of the proxy's handlers.
  template <typename In, typename Out>
  auto Call(void (proxy::DocumentHandlers::*handler)(const frames::Call&, const In*, Out*, frames::Done) const,
            const In& in, Out* out) {
    return CallbackOnLoop([this, handler, &in, out](frames::Done done) {
      (shared.proxy.documents->*handler)(*call_, &in, out, std::move(done));
    });
  }
  const frames::Call& call() const { return *call_; }
  // From now on, calls and cursors belong to this transaction.
  void Join(std::shared_ptr<proxy::Transaction> joined) {
    transaction = std::move(joined);
    call_->Attach(transaction->ForCall());
  }
  std::string_view WriteConcern() {
    return default_write_concern.empty() ? arguments.Document("writeConcern") : default_write_concern;
  }
  // Of its transaction.
  v1::WriteAuthor Author();
  // Whether the cluster answers as MongoDB does where version 0.1 differs (common/limits/compatibility.h).
  bool FollowsMongoDb() const { return shared.proxy.routes->Get()->compatibility() == Compatibility::kMongoDb; }
  // The error with the code that this setting chooses.
  absl::Status WithChosenCode(const absl::Status& error) const {
    return FollowsMongoDb() ? WithCodeOfMistake(error) : error;
  }
  // What the command is to a driver that decides about retries.
  Work work();

  // Set if the command is for documents.
  const std::optional<workload::Query>& query() const { return query_; }
  // Call it for each batch of an answer. `cursor`: 0 if none stays open.
  void NoteBatch(int64_t cursor, int64_t documents);

  // Runs a function that may block.
  Task OnWorker(const std::function<absl::Status()>& work);
  // Waits a small part of the time that the command has run (common/base/polling.h). Fails if the command should end.
  Task PauseBeforeAskingAgain();
  MonotonicTime DeadlineOr(std::chrono::nanoseconds otherwise) const { return call_->DeadlineOr(otherwise); }

  // Makes the command end soon; perhaps during this call.
  void Cancel();
  bool cancelled() const { return call_->cancelled(); }

  // The document for the client, when the command has ended with this status.
  std::string Answer(absl::Status status);

  Shared& shared;
  Peer& peer;
  const Request request;
  const std::string_view name;
  const ValueView value;  // of the first field
  const MonotonicTime began = Clock::System()->Now();
  Arguments arguments;
  std::string_view known_as = kUnknownCommand;  // these two come from the table of commands
  Kind kind = Kind::kCommand;
  std::string collection;  // database.collection
  std::string variables;   // BSON with the values of `let`, or empty

  std::string session;                        // 16 bytes; empty: none
  std::optional<int64_t> transaction_number;  // set: a retryable write, which has a session
  std::optional<v1::RetryId> transaction_id;  // set instead of the number: the command is a part of a transaction
  Revision sent_after;                        // as in proxy::WriteList
  bool starts_transaction = false;
  std::optional<uint64_t> snapshot_time;            // set: read concern snapshot; 0: the present
  std::shared_ptr<proxy::Transaction> transaction;  // also of a single read at a snapshot; null: none
  std::optional<std::chrono::milliseconds> max_time;
  // A getMore of a change stream or a tailable cursor. Its maxTimeMS says how long it waits for events. Set it before ReadTimeLimit.
  bool awaits_changes = false;
  std::optional<std::chrono::milliseconds> wait_time;
  v1::ReadOptions read;
  v1::Durability durable = v1::MAJORITY;
  std::string default_write_concern;  // BSON; empty: the command's own counts

  std::function<void()> interrupt;    // calls Cancel soon; for any thread
  bool repeatable = false;            // drivers send it again after an error of the proxy. Set it before Enter
  bool only_reads = false;            // so it is cancelled when its client goes away
  std::shared_ptr<Results> awaited;   // Cancel abandons these
  Builder reply;                      // without `ok`
  std::string first_field;            // of the answer, before `reply`. A batch is kept apart, to be copied only once
  std::optional<std::string> labels;  // array for errorLabels; nullopt: those that fit the error
  bool is_admitted = false;           // otherwise an error is a refusal, which has changed nothing
  bool outcome_is_unknown = false;    // of the transaction that it was to commit
  bool tells_time = false;            // also without a session
  bool is_only_checked = false;       // by terraneCheck, so it is neither counted nor audited as an access
  bool close_connection = false;      // instead of an answer
  bool repeats = false;               // after its answer, as if the client had sent it again

 private:
  static constexpr int kIndexBits = 17;
  static_assert(kMaxStatements < (1 << kIndexBits) - 1);  // the last index is that of a transaction

  void ReadSession();
  absl::Status ReadTransaction();
  void ReadTimes();
  ArrayBuilder LabelsOf(const absl::Status& error);

  access::Actions entered_with_ = 0;
  mutable std::set<std::string> accessed_;
  std::optional<workload::Query> query_;                           // set: the profiler may want the command
  std::optional<frames::Call> call_{std::in_place, std::nullopt};  // always set
};

// InvalidNamespace: a collection with this name, database.collection, cannot exist.
absl::Status CheckNamespace(std::string_view name);
// The 16 bytes that name a session. Each user gets other ones for the same lsid, and so cannot reach another's session.
absl::StatusOr<std::string> SessionOf(std::string_view lsid, std::string_view user);

}  // namespace terrane::mongo
