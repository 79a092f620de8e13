// The C++ client of Terrane. Documents are BSON bytes. The client handles sessions and retries.
//
//   TERRANE_ASSIGN_OR_RETURN(auto client, client::Client::Connect({.proxies = {"127.0.0.1:40117"}}));
//   auto inserted = client->Insert("shop.orders", {order});
//   auto cursor = client->Find("shop.orders", {.filter = filter});
//   while (true) { auto document = cursor->Next(); if (!document.ok() || !*document) break; use(**document); }
//
// Each write carries a RetryId of the client's session, so it can be repeated and still has at most one effect. When a
// proxy is lost or answers UNAVAILABLE, calls are repeated until their deadline.
//
// With several proxies, a paused or disconnected proxy costs a delay but no error for calls about few documents:
// Insert, FindOne, and Update, Replace and Delete without `multi`. They are also sent to the next proxy when half of
// their time is over. Other calls notice such a proxy after 8 s, when its connection counts as broken. If their
// deadline comes first, they fail, and the next call uses another proxy.
//
// Callers see these errors. Each may carry a terrane.v1.ErrorDetail (DetailOf in rpc/status.h).
//   kUnavailable, kDeadlineExceeded  there was no answer before the deadline. If a write may have happened, the detail
//                                    has a reason, such as OUTCOME_UNKNOWN. Without a reason no proxy has received it
//   kInvalidArgument, kNotFound,     the request or the state must change first; never retried
//   kAlreadyExists
//   kFailedPrecondition              the same, or waiting does not help to connect: a name does not resolve, only one
//                                    side uses TLS, or one side does not accept the other's certificate
//   kUnauthenticated,                the login has failed or is missing, or the user's roles do not allow the call
//   kPermissionDenied
//
// Thread-safe. Calls block until the answer or the deadline. The client must outlive its cursors.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "common/base/status.h"
#include "terrane/v1/cluster.pb.h"
#include "terrane/v1/documents.pb.h"
#include "terrane/v1/transactions.pb.h"

namespace terrane::client {

// All members of options have initializers. Without them, -Wextra warns applications of each member that they leave out.
struct Options {
  std::vector<std::string> proxies{};         // host:port; at least one. If one is lost, another is used
  std::chrono::milliseconds deadline{2'000};  // of a call, with all its attempts
  // PEM files: the CA certificates to trust, and the client's certificate and key if the servers require them. All
  // empty: no TLS.
  std::string tls_ca_file{};
  std::string tls_certificate_file{};
  std::string tls_key_file{};
  // If set, calls give up after this time if all proxies refuse connections because they are not running.
  std::optional<std::chrono::milliseconds> absent_patience{};
  // For a cluster with users, unless the certificate names one. The client logs in with SCRAM-SHA-256, so it never sends
  // the password. A password that is not ASCII must be in the form that SASLprep gives it, which is mostly NFKC.
  std::string user{};
  std::string password{};
  bool is_node = false;  // for Terrane's own nodes, which need no user
  std::string token{};   // for a proxy's calls to itself, in the place of a user
};

// Options of one call. Unset fields take the client's defaults.
struct CallOptions {
  std::optional<std::chrono::milliseconds> deadline{};
  terrane::v1::Durability durable = terrane::v1::MAJORITY;  // of a write: when it is acknowledged
  // For writes. A write that failed with OUTCOME_UNKNOWN can be repeated with its RetryId for 20 minutes, also by
  // another process, and has one effect in total. An insert uses one statement number per document.
  std::optional<terrane::v1::RetryId> retry{};
  // For Insert. The shards do not remember the RetryIds of the documents, which makes inserts of many documents much
  // cheaper. If InsertResult::sent_again is set, kAlreadyExists can mean that this same call has inserted the document.
  bool without_retry_records = false;
  bool without_ids = false;  // for Insert: InsertResult::ids is not needed, and may be empty
  // Called about ten times a second, on another thread, while a read or write of documents waits for its answer. If it
  // returns true, the call ends with kCancelled.
  std::function<bool()> cancelled{};
  uint64_t writer = 0;             // for Insert and DropCollection, by the tool that has closed it: see v1::WriteGate
  bool allow_missing_key = false;  // for Insert: a missing field of the shard key counts as null
  bool bypass_validator = false;   // for Insert: the documents need not match the collection's validator
};

struct InsertResult {
  int64_t inserted = 0;
  std::vector<terrane::v1::WriteError> errors;  // by index of the document
  std::vector<std::string> ids;                 // BSON {_id: ..} of each document without an error, in order
  // Only for CallOptions::without_retry_records: an answer was lost, and documents were sent again.
  bool sent_again = false;
};
struct UpdateResult {
  int64_t matched = 0;
  int64_t modified = 0;
  std::string upserted_id;  // BSON {_id: ..}, empty if nothing was inserted
};

// The progress of an update or delete of many documents.
struct ManyProgress {
  int64_t matched = 0;  // all three count the whole statement so far, including earlier calls
  int64_t modified = 0;
  int64_t deleted = 0;
  // Continues the statement from here, also in another process (ManyOptions::resume_token). Empty: it is done.
  std::string resume_token;
};
struct ManyOptions {
  bool upsert = false;  // for updates: inserts a document if none matches
  // The time for each step. A step takes about a second. There is no limit for the whole statement.
  std::chrono::milliseconds idle_deadline{60'000};
  // As in CallOptions, but for the first step only. Later steps are protected by their token.
  std::optional<terrane::v1::RetryId> retry{};
  // Continues an earlier call, which had the same filter and update. Valid for 20 minutes. A token that was never used
  // is valid at any age if `first_use` is set.
  std::string resume_token{};
  bool first_use = false;
  // Called after each step, on the caller's thread. Keep the last value: if the call fails, this much was done for
  // certain.
  std::function<void(const ManyProgress&)> progress{};
  // Called about ten times a second, on another thread. If it returns true, the call ends with kCancelled after the
  // running step, or after two seconds. With the reason OUTCOME_UNKNOWN, a step may have done more than `progress` has
  // reported.
  std::function<bool()> cancelled{};
};

// What FindAndModify does to the document.
struct DocumentChange {
  enum class Kind { kUpdate, kReplace, kDelete };
  Kind kind = Kind::kUpdate;
  std::string document{};  // BSON: update operators, or the new document; empty for kDelete
};
struct FindAndModifyOptions {
  bool return_new = false;   // return the document as it is after the change, not as it was before
  std::string projection{};  // BSON, of the returned document; empty: the whole document
  std::string sort{};  // BSON {a: 1, b: -1}: change the first match in this order; empty: in that of the shard key
  bool upsert = false;
  CallOptions call{};
};
struct FindAndModifyResult {
  // nullopt: nothing matched, or a document was inserted and `return_new` is not set.
  std::optional<std::string> document;
  int64_t matched = 0;
  int64_t modified = 0;
  int64_t deleted = 0;
  std::string upserted_id;  // BSON {_id: ..}, empty if nothing was inserted
};

struct BulkWriteResult {
  // Of the operations that were done, in their order. An error is in its result, with `code`.
  std::vector<terrane::v1::BulkResult> results;
  int64_t inserted = 0;  // the sums, with the documents that upserts have inserted
  int64_t matched = 0;
  int64_t modified = 0;
  int64_t deleted = 0;
  int64_t errors = 0;
};
struct BulkWriteOptions {
  // Do all operations, in any order and side by side. Otherwise the first error ends the bulk.
  bool unordered = false;
  // The time for each request. A request works for about a second. There is no limit for the whole bulk.
  std::chrono::milliseconds idle_deadline{60'000};
  terrane::v1::Durability durable = terrane::v1::MAJORITY;
  // Of the first operation; each other one has the next statement number. See CallOptions.
  std::optional<terrane::v1::RetryId> retry{};
  // Called after each request, on the caller's thread. If the call fails, this much was done for certain.
  std::function<void(const BulkWriteResult&)> progress{};
  std::function<bool()> cancelled{};  // see CallOptions
  uint64_t writer = 0;                // see CallOptions. With it, a missing field of the shard key counts as null
  bool bypass_validator = false;      // see CallOptions
};

struct FindOptions {
  std::string filter{};      // BSON; empty: everything
  std::string projection{};  // BSON; empty: whole documents
  int64_t limit = 0;         // 0: no limit
  int64_t skip = 0;
  bool ordered = false;                                 // by shard key, across all chunks
  terrane::v1::ReadOptions read{};                      // default: linearizable
  std::chrono::milliseconds idle_deadline{60'000};      // for each message; a long search sends one per second
  std::optional<std::chrono::milliseconds> deadline{};  // of the whole find; unset: no limit
  // New members go to the end, so that programs which fill the members in their order still compile.
  //
  // BSON, such as {total: -1}; empty: no order. Not together with `ordered`. If no index has this order, the cursor
  // cannot continue after its proxy was lost, once it has returned documents.
  std::string sort{};
  std::string hint{};  // name of the index to use, if it helps; "$natural": none; empty: the shards choose
};

class Transaction;  // client/transaction.h

struct TransactionOptions {
  std::chrono::milliseconds patience{120'000};  // no attempt begins later than this
  CallOptions call{};                           // `deadline` and `cancelled`, for each statement and for the commit
  bool locks = false;                           // other writers cannot change what the transaction has written
};

// The documents of a find, one after the other. Not thread-safe. A broken stream is resumed after the last document.
class Cursor {
 public:
  virtual ~Cursor() = default;  // cancels the rest
  // nullopt at the end. An error ends the cursor.
  virtual absl::StatusOr<std::optional<std::string>> Next() = 0;
};

class Client {
 public:
  // Does not wait for a connection. kInvalidArgument: there is no proxy, an address is wrong, or the PEM files are
  // missing, do not belong together or have expired.
  static absl::StatusOr<std::unique_ptr<Client>> Connect(Options options);
  virtual ~Client() = default;

  // Errors of single documents are in the result. The status is that of the call.
  virtual absl::StatusOr<InsertResult> Insert(std::string_view collection, const std::vector<std::string>& documents,
                                              CallOptions options = {}) = 0;
  virtual std::unique_ptr<Cursor> Find(std::string_view collection, FindOptions options) = 0;
  // The first document that matches, or nullopt.
  virtual absl::StatusOr<std::optional<std::string>> FindOne(std::string_view collection, std::string_view filter,
                                                             CallOptions options = {}) = 0;
  struct UpdateOptions {
    bool multi = false;
    bool upsert = false;
    CallOptions call{};
  };
  virtual absl::StatusOr<UpdateResult> Update(std::string_view collection, std::string_view filter,
                                              std::string_view update, UpdateOptions options) = 0;
  absl::StatusOr<UpdateResult> Update(std::string_view collection, std::string_view filter, std::string_view update) {
    return Update(collection, filter, update, UpdateOptions());
  }
  virtual absl::StatusOr<UpdateResult> Replace(std::string_view collection, std::string_view filter,
                                               std::string_view replacement, bool upsert = false,
                                               CallOptions options = {}) = 0;
  // Returns the number of deleted documents.
  virtual absl::StatusOr<int64_t> Delete(std::string_view collection, std::string_view filter, bool multi = false,
                                         CallOptions options = {}) = 0;
  // Update or delete all matching documents in steps, however many there are. Each document is changed once, even if
  // processes are lost meanwhile. Older proxies do not know steps; there it is one call of Update or Delete with the
  // time of one step.
  virtual absl::StatusOr<UpdateResult> UpdateMany(std::string_view collection, std::string_view filter,
                                                  std::string_view update, ManyOptions options = {});
  virtual absl::StatusOr<int64_t> DeleteMany(std::string_view collection, std::string_view filter,
                                             ManyOptions options = {});
  virtual absl::StatusOr<int64_t> Count(std::string_view collection, std::string_view filter = "",
                                        CallOptions options = {}) = 0;

  // Administration. The messages are described in proto/terrane/v1/cluster.proto. An empty request_id is filled in.
  virtual absl::StatusOr<terrane::v1::CreateCollectionResponse> CreateCollection(
      terrane::v1::CreateCollectionRequest request, CallOptions options = {}) = 0;
  virtual absl::Status DropCollection(std::string_view name, CallOptions options = {}) = 0;
  virtual absl::StatusOr<terrane::v1::ListCollectionsResponse> ListCollections(CallOptions options = {}) = 0;
  virtual absl::StatusOr<terrane::v1::StatusResponse> Status(CallOptions options = {}) = 0;
  virtual absl::StatusOr<terrane::v1::ListChunksResponse> ListChunks(std::string_view collection,
                                                                     CallOptions options = {}) = 0;
  virtual absl::StatusOr<terrane::v1::SplitChunkResponse> SplitChunk(terrane::v1::SplitChunkRequest request,
                                                                     CallOptions options = {}) = 0;
  virtual absl::StatusOr<terrane::v1::MoveChunkResponse> MoveChunk(terrane::v1::MoveChunkRequest request,
                                                                   CallOptions options = {}) = 0;
  virtual absl::StatusOr<terrane::v1::ListMigrationsResponse> ListMigrations(bool active_only,
                                                                             CallOptions options = {}) = 0;
  virtual absl::StatusOr<terrane::v1::ShowMigrationResponse> ShowMigration(uint64_t id, CallOptions options = {}) = 0;
  virtual absl::StatusOr<terrane::v1::AbortMigrationResponse> AbortMigration(uint64_t id, CallOptions options = {}) = 0;
  virtual absl::StatusOr<terrane::v1::ListShardsResponse> ListShards(CallOptions options = {}) = 0;
  // Idempotent: after kUnavailable or kDeadlineExceeded it can be called again.
  virtual absl::StatusOr<terrane::v1::ChangeReplicaResponse> ChangeReplica(
      const terrane::v1::ChangeReplicaRequest& request, CallOptions options = {}) = 0;
  virtual absl::StatusOr<terrane::v1::StepDownResponse> StepDown(const terrane::v1::StepDownRequest& request,
                                                                 CallOptions options = {}) = 0;
  // Settings of the cluster. These have default implementations so that applications' own subclasses still compile.
  virtual absl::StatusOr<terrane::v1::ListSettingsResponse> ListSettings(CallOptions options = {});
  // An empty value restores the default.
  virtual absl::Status SetSetting(const std::string& name, const std::string& value, CallOptions options = {});
  // Nodes of the metadata service, and the end of an upgrade. Both can be repeated. They have default implementations for
  // the same reason.
  virtual absl::StatusOr<terrane::v1::ChangeMetadataNodeResponse> ChangeMetadataNode(
      const terrane::v1::ChangeMetadataNodeRequest& request, CallOptions options = {});
  virtual absl::StatusOr<terrane::v1::FinishUpgradeResponse> FinishUpgrade(
      const terrane::v1::FinishUpgradeRequest& request, CallOptions options = {});
  // Takes one step. Call it again until the answer is `done`.
  virtual absl::StatusOr<terrane::v1::UpgradeLibrariesResponse> UpgradeLibraries(
      const terrane::v1::UpgradeLibrariesRequest& request, CallOptions options = {});

  // How many requests of this client were sent again so far, by the client itself or by the proxy. The proxy also
  // counts those that it held during a switch.
  virtual int64_t Retries() const = 0;

  // Runs the audit. `event` gets each message of the stream. Returns the number of findings. The default deadline is
  // one hour.
  virtual absl::StatusOr<int64_t> Check(terrane::v1::CheckRequest request,
                                        const std::function<void(const terrane::v1::CheckEvent&)>& event,
                                        CallOptions options = {}) = 0;

  // The results of a pipeline: the BSON of an array of stages (docs/guide/aggregation.md).
  virtual std::unique_ptr<Cursor> Aggregate(std::string_view collection, std::string_view pipeline,
                                            FindOptions options = {});
  // How the search of a find is done. Runs it.
  virtual absl::StatusOr<terrane::v1::ExplainResponse> Explain(std::string_view collection, std::string_view filter,
                                                               CallOptions options = {});
  // The same for the filter, sort and hint of a find.
  virtual absl::StatusOr<terrane::v1::ExplainResponse> ExplainFind(std::string_view collection, const FindOptions& find,
                                                                   CallOptions options = {});
  // BSON {v: VALUE} for each different value of the field, in their order.
  virtual absl::StatusOr<std::vector<std::string>> Distinct(std::string_view collection, std::string_view field,
                                                            std::string_view filter = "", CallOptions options = {});

  // Unsharded collections, names and indexes. An empty request_id is filled in. They have default implementations so that
  // applications' own subclasses still compile.
  virtual absl::StatusOr<terrane::v1::CreateCollectionResponse> CreateUnsharded(
      terrane::v1::CreateUnshardedRequest request, CallOptions options = {});
  virtual absl::StatusOr<terrane::v1::RenameCollectionResponse> RenameCollection(
      terrane::v1::RenameCollectionRequest request, CallOptions options = {});
  virtual absl::StatusOr<terrane::v1::CreateCollectionResponse> ShardCollection(
      terrane::v1::ShardCollectionRequest request, CallOptions options = {});
  // Returns when the index is registered. Its state, and the progress of its build, are in ListIndexes.
  virtual absl::StatusOr<terrane::v1::CreateIndexResponse> CreateIndex(terrane::v1::CreateIndexRequest request,
                                                                       CallOptions options = {});
  virtual absl::Status DropIndex(terrane::v1::DropIndexRequest request, CallOptions options = {});
  virtual absl::StatusOr<terrane::v1::ListIndexesResponse> ListIndexes(std::string_view collection,
                                                                       CallOptions options = {});
  // Updates, replaces or deletes the first match and returns it. Proxies and shards of older versions do not know this:
  // kUnimplemented.
  virtual absl::StatusOr<FindAndModifyResult> FindAndModify(std::string_view collection, std::string_view filter,
                                                            const DocumentChange& change,
                                                            FindAndModifyOptions options = {});
  // Runs any number of operations on one collection, in several requests if needed. Errors of single operations are in
  // the result. The status is that of the calls. The same operations with the same RetryId get their first answers.
  virtual absl::StatusOr<BulkWriteResult> BulkWrite(std::string_view collection,
                                                    const std::vector<terrane::v1::BulkOperation>& operations,
                                                    BulkWriteOptions options = {});

  // Runs `body` in a transaction, and commits if it returns OK. Runs it again if the transaction was aborted, for example by
  // a conflict. So the body must have no other effects. Asks again while the outcome of the commit is unknown.
  virtual absl::Status RunTransaction(const std::function<absl::Status(Transaction&)>& body,
                                      TransactionOptions options = {});
  // A transaction that the caller commits and repeats by itself. It begins with its first statement.
  virtual absl::StatusOr<std::unique_ptr<Transaction>> BeginTransaction(CallOptions options = {});
  // Runs the operations in their order as one transaction, in one call. ErrorDetail.operation names one that has failed.
  virtual absl::StatusOr<terrane::v1::ApplyResponse> Apply(const std::vector<terrane::v1::ApplyOperation>& operations,
                                                           CallOptions options = {});

  // Calls the method of an admin service that takes this type of request, such as Users.Create (access.proto). A call with
  // a `request_id` gets one if it is empty. It is repeated while the proxies are unavailable, unless `once` is set.
  virtual absl::Status Administer(const google::protobuf::Message& request, google::protobuf::Message* response,
                                  CallOptions options = {}, bool once = false);
  // The same for a stream, which is not repeated. Reads each message into `part` and calls `take`, whose error ends the call.
  virtual absl::Status ReadStream(const google::protobuf::Message& request, google::protobuf::Message* part,
                                  const std::function<absl::Status()>& take, CallOptions options = {});
};

}  // namespace terrane::client
