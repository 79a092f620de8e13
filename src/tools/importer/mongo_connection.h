// Runs commands on the primary of a MongoDB deployment, with libmongoc. Calls block, and none is repeated.
//
//   kUnavailable        no answer, a failover, a conflict or a lost cursor: the same work may succeed later
//   kDeadlineExceeded   maxTimeMS has passed
//   kUnauthenticated    only at the first login
//   kPermissionDenied
//   kNotFound           the collection or index does not exist
//   kAlreadyExists      the collection exists, or a key is a duplicate
//   kOutOfRange         the oplog no longer has the position of a change stream
//   kFailedPrecondition all other errors of the server
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "document/builder.h"

namespace terrane::tools {

// How servers know these connections.
inline constexpr char kMongoApplicationName[] = "terrane";

// The status for an answer of a server, or for an element of its `writeErrors`. It has `code` and `errmsg`.
absl::Status StatusOfMongoError(std::string_view system, std::string_view error);
// The server's code of an error; 0: it has none.
int MongoCodeOf(const absl::Status& status);

// One batch of a cursor. Its views are valid until the next command of its session.
struct MongoBatch {
  std::vector<std::string_view> documents;
  std::string_view resume_token;  // BSON; only of a change stream
  bool is_last = false;
};

// A logical session with at most one cursor or transaction. Not thread-safe. Its connection must outlive it.
class MongoSession {
 public:
  virtual ~MongoSession() = default;  // ends the cursor and the transaction

  // Returns the answer. An unmet write concern is kUnavailable. `writeErrors` are the
  // caller's business.
  virtual absl::StatusOr<std::string> Command(std::string_view database, const document::Builder& command) = 0;

  // Runs a command that answers with a cursor.
  virtual absl::StatusOr<MongoBatch> OpenCursor(std::string_view database, const document::Builder& command) = 0;
  // `options` are further fields of getMore. REQUIRES: the last batch was not `is_last`.
  virtual absl::StatusOr<MongoBatch> NextBatch(const document::Builder& options) = 0;

  // Commands between these two are a transaction, which a majority acknowledges.
  virtual absl::Status Begin() = 0;
  virtual absl::Status Commit() = 0;
  virtual void Abort() = 0;

  // The UUID by which servers know the session.
  virtual document::Value Id() const = 0;
};

// It changes the environment, so call it before other threads start. The first connection does so too.
absl::Status LoadMongoLibrary();

struct MongoOptions {
  std::string uri;
  std::string label;                           // errors about the URI begin with it
  std::string password;                        // for a URI that names a user without one
  std::chrono::milliseconds patience{10'000};  // for finding a server
  std::chrono::milliseconds answer_patience{60'000};
  std::string system = "MongoDB";  // errors of the server begin with it
};

// Thread-safe. No error contains the password.
class MongoConnection {
 public:
  // Connects and logs in. kInvalidArgument: the URI is wrong.
  static absl::StatusOr<std::unique_ptr<MongoConnection>> Open(const MongoOptions& options);
  virtual ~MongoConnection() = default;

  virtual absl::StatusOr<std::unique_ptr<MongoSession>> NewSession() = 0;
  // Empty: the URI names none.
  virtual std::string DatabaseOfUri() const = 0;

  // Each in a session of its own.
  absl::StatusOr<std::string> Command(std::string_view database, const document::Builder& command);
  absl::StatusOr<std::vector<std::string>> ReadAll(std::string_view database, const document::Builder& command);
};

// The value at a dotted path of an answer. Empty or 0 if it is missing or has another type.
std::string_view TextAt(std::string_view bson, std::string_view path);
std::string_view DocumentAt(std::string_view bson, std::string_view path);  // also of an array
int64_t NumberAt(std::string_view bson, std::string_view path);             // also of a bool or a timestamp

}  // namespace terrane::tools
