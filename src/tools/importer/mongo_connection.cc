#include "tools/importer/mongo_connection.h"

#include <algorithm>
#include <array>

#include "absl/strings/cord.h"
#include "absl/strings/numbers.h"
#include "common/base/status.h"
#include "tools/importer/mongoc_uri.h"

namespace terrane::tools {
namespace {

using document::Builder;

constexpr char kMongoCodeUrl[] = "terrane/mongodb-code";
constexpr int kLoginFailed = 18;

// Failovers, network errors, conflicts, stale routes, and cursors or index builds that have been ended.
constexpr std::array kPassingMongoCodes = {6,     7,     24,    43,    46,    63,    64,    89,   90,  91,   112,
                                           117,   133,   134,   136,   150,   175,   189,   202,  211, 225,  234,
                                           237,   239,   244,   246,   249,   251,   262,   267,  276, 9001, 10107,
                                           11600, 11601, 11602, 12586, 12587, 13388, 13435, 13436};

constexpr std::array<std::string_view, 4> kPassingMongoLabels = {
    "TransientTransactionError", "UnknownTransactionCommitResult", "RetryableWriteError", "ResumableChangeStreamError"};

absl::StatusCode StatusCodeOfMongo(int code) {
  switch (code) {
    case 13:
      return absl::StatusCode::kPermissionDenied;
    case kLoginFailed:
      return absl::StatusCode::kUnauthenticated;
    case 26:
    case 27:
      return absl::StatusCode::kNotFound;
    case 48:
    case 11000:
      return absl::StatusCode::kAlreadyExists;
    case 50:
      return absl::StatusCode::kDeadlineExceeded;
    case 280:
    case 286:
      return absl::StatusCode::kOutOfRange;
    default:
      return std::ranges::count(kPassingMongoCodes, code) > 0 ? absl::StatusCode::kUnavailable
                                                              : absl::StatusCode::kFailedPrecondition;
  }
}

absl::Status WithMongoCode(absl::Status status, int code) {
  status.SetPayload(kMongoCodeUrl, absl::Cord(StrCat(code)));
  return status;
}

absl::Status StatusOfMongoc(std::string_view system, const bson_error_t& error, std::string_view reply) {
  // libmongoc says this too if the server goes away during a login. So only the first login is refused for good.
  if (error.domain == MONGOC_ERROR_CLIENT && error.code == MONGOC_ERROR_CLIENT_AUTHENTICATE)
    return WithMongoCode(Unavailable(system, ": ", error.message), kLoginFailed);
  if (error.domain == MONGOC_ERROR_SERVER && NumberAt(reply, "code") != 0) return StatusOfMongoError(system, reply);
  const bool may_pass = error.domain == MONGOC_ERROR_STREAM || error.domain == MONGOC_ERROR_SERVER_SELECTION ||
                        error.domain == MONGOC_ERROR_WRITE_CONCERN || error.domain == MONGOC_ERROR_SERVER ||
                        error.domain == MONGOC_ERROR_COMMAND;
  return MakeStatus(may_pass ? absl::StatusCode::kUnavailable : absl::StatusCode::kFailedPrecondition, system, ": ",
                    error.message);
}

// Takes over what libmongoc has filled in.
std::string TakeBson(bson_t* bson) {
  std::string bytes(reinterpret_cast<const char*>(bson_get_data(bson)), bson->len);
  bson_destroy(bson);
  return bytes;
}

template <typename T, auto Destroy>
using MongocPointer = std::unique_ptr<T, MongocDeleter<Destroy>>;
using MongocPool = MongocPointer<mongoc_client_pool_t, &MongocLibrary::client_pool_destroy>;
using MongocPreference = MongocPointer<mongoc_read_prefs_t, &MongocLibrary::read_prefs_destroy>;

class MongocSession final : public MongoSession {
 public:
  MongocSession(std::string_view system, mongoc_client_pool_t* pool)
      : system_(system), pool_(pool), client_(Mongoc().client_pool_pop(pool)) {}
  MongocSession(const MongocSession&) = delete;
  MongocSession& operator=(const MongocSession&) = delete;
  ~MongocSession() override {
    CloseCursor();
    if (session_ != nullptr) Mongoc().client_session_destroy(session_);
    Mongoc().client_pool_push(pool_, client_);
  }

  absl::Status Start() {
    const MongocPointer<mongoc_session_opt_t, &MongocLibrary::session_opts_destroy> options(
        Mongoc().session_opts_new());
    Mongoc().session_opts_set_causal_consistency(options.get(), false);  // callers name their own read concern
    bson_error_t error;
    session_ = Mongoc().client_start_session(client_, options.get(), &error);
    return session_ != nullptr ? absl::OkStatus() : StatusOfMongoc(system_, error, "");
  }

  absl::StatusOr<std::string> Command(std::string_view database, const Builder& command) override {
    return Run(database, command, /*server=*/0);
  }

  absl::StatusOr<MongoBatch> OpenCursor(std::string_view database, const Builder& command) override {
    CloseCursor();
    bson_error_t error;
    const MongocPointer<mongoc_server_description_t, &MongocLibrary::server_description_destroy> server(
        Mongoc().client_select_server(client_, /*for_writes=*/true, nullptr, &error));
    if (server == nullptr) return StatusOfMongoc(system_, error, "");
    server_ = Mongoc().server_description_id(server.get());
    TERRANE_ASSIGN_OR_RETURN(reply_, Run(database, command, server_));
    const std::string_view name = TextAt(reply_, "cursor.ns");
    database_ = name.substr(0, name.find('.'));
    collection_ = name.substr(name.find('.') + 1);
    return BatchOfReply("cursor.firstBatch");
  }

  absl::StatusOr<MongoBatch> NextBatch(const Builder& options) override {
    Builder command = Builder().Append("getMore", std::exchange(cursor_, 0)).Append("collection", collection_);
    const std::string further = options.Finish();
    for (const document::Field& option : document::Fields(further)) command.AppendElement(option.element);
    TERRANE_ASSIGN_OR_RETURN(reply_, Run(database_, command, server_));
    return BatchOfReply("cursor.nextBatch");
  }

  absl::Status Begin() override {
    const MongocPointer<mongoc_transaction_opt_t, &MongocLibrary::transaction_opts_destroy> options(
        Mongoc().transaction_opts_new());
    const MongocPointer<mongoc_write_concern_t, &MongocLibrary::write_concern_destroy> majority(
        Mongoc().write_concern_new());
    const MongocPointer<mongoc_read_concern_t, &MongocLibrary::read_concern_destroy> usual(Mongoc().read_concern_new());
    Mongoc().write_concern_set_wmajority(majority.get(), 0);
    Mongoc().transaction_opts_set_write_concern(options.get(), majority.get());
    Mongoc().transaction_opts_set_read_concern(options.get(), usual.get());
    Mongoc().transaction_opts_set_read_prefs(options.get(), primary_.get());
    bson_error_t error;
    return Mongoc().client_session_start_transaction(session_, options.get(), &error)
               ? absl::OkStatus()
               : StatusOfMongoc(system_, error, "");
  }

  absl::Status Commit() override {
    bson_t reply;
    bson_error_t error;
    const bool is_done = Mongoc().client_session_commit_transaction(session_, &reply, &error);
    const std::string bytes = TakeBson(&reply);
    return is_done ? absl::OkStatus() : StatusOfMongoc(system_, error, bytes);
  }

  void Abort() override { Mongoc().client_session_abort_transaction(session_, nullptr); }

  document::Value Id() const override {
    const bson_t* const lsid = Mongoc().client_session_get_lsid(session_);
    const std::string_view bytes(reinterpret_cast<const char*>(bson_get_data(lsid)), lsid->len);
    return document::Value(document::FindDirect(bytes, "id").value_or(document::ValueView()));
  }

 private:
  absl::StatusOr<std::string> Run(std::string_view database, const Builder& command, uint32_t server) {
    bson_t options = BSON_INITIALIZER, reply;
    bson_error_t error;
    Mongoc().client_session_append(session_, &options, nullptr);
    if (server != 0) BSON_APPEND_INT32(&options, "serverId", static_cast<int32_t>(server));
    const bool is_done =
        Mongoc().client_command_with_opts(client_, std::string(database).c_str(), MongocDocument(command).get(),
                                          primary_.get(), &options, &reply, &error);
    bson_destroy(&options);
    std::string bytes = TakeBson(&reply);
    if (!is_done) return StatusOfMongoc(system_, error, bytes);
    if (const std::string_view unmet = DocumentAt(bytes, "writeConcernError"); !unmet.empty())
      return Unavailable(system_, ": ", TextAt(unmet, "errmsg"));
    return bytes;
  }

  MongoBatch BatchOfReply(std::string_view path) {
    cursor_ = NumberAt(reply_, "cursor.id");
    MongoBatch batch{.resume_token = DocumentAt(reply_, "cursor.postBatchResumeToken"), .is_last = cursor_ == 0};
    for (const document::Field& element : document::Fields(DocumentAt(reply_, path))) {
      if (element.value.type() == document::Type::kDocument) batch.documents.push_back(element.value.AsDocument());
    }
    return batch;
  }

  void CloseCursor() {
    if (cursor_ == 0) return;
    const auto cursors = document::ArrayBuilder().Add(std::exchange(cursor_, 0));
    // Otherwise the server ends it after some minutes.
    Run(database_, Builder().Append("killCursors", collection_).Append("cursors", cursors), server_).IgnoreError();
  }

  const std::string_view system_;
  mongoc_client_pool_t* const pool_;
  mongoc_client_t* const client_;
  const MongocPreference primary_{Mongoc().read_prefs_new(MONGOC_READ_PRIMARY)};
  mongoc_client_session_t* session_ = nullptr;
  // Of the cursor.
  int64_t cursor_ = 0;
  uint32_t server_ = 0;
  std::string database_, collection_, reply_;
};

class MongocConnection final : public MongoConnection {
 public:
  MongocConnection(MongocPool pool, std::string system, std::string database)
      : pool_(std::move(pool)), system_(std::move(system)), database_(std::move(database)) {}

  absl::StatusOr<std::unique_ptr<MongoSession>> NewSession() override {
    auto session = std::make_unique<MongocSession>(system_, pool_.get());
    TERRANE_RETURN_IF_ERROR(session->Start());
    return session;
  }

  std::string DatabaseOfUri() const override { return database_; }

 private:
  const MongocPool pool_;
  const std::string system_, database_;
};

}  // namespace

absl::Status StatusOfMongoError(std::string_view system, std::string_view error) {
  const auto code = static_cast<int>(NumberAt(error, "code"));
  bool is_labelled = false;
  for (const document::Field& label : document::Fields(DocumentAt(error, "errorLabels"))) {
    is_labelled = is_labelled || (label.value.type() == document::Type::kString &&
                                  std::ranges::count(kPassingMongoLabels, label.value.AsString()) > 0);
  }
  absl::Status status = MakeStatus(is_labelled ? absl::StatusCode::kUnavailable : StatusCodeOfMongo(code), system, ": ",
                                   TextAt(error, "errmsg"));
  return WithMongoCode(std::move(status), code);
}

absl::Status LoadMongoLibrary() {
  return Mongoc().status;
}

int MongoCodeOf(const absl::Status& status) {
  int code = 0;
  const auto payload = status.GetPayload(kMongoCodeUrl);
  return payload && absl::SimpleAtoi(std::string(*payload), &code) ? code : 0;
}

absl::StatusOr<std::unique_ptr<MongoConnection>> MongoConnection::Open(const MongoOptions& options) {
  constexpr int32_t kMostConnections = 100;
  TERRANE_ASSIGN_OR_RETURN(const MongocUri uri,
                           ReadMongoUri(options.uri, options.label, options.password, options.patience));
  // The URI may be that of an application, whose limits do not fit here.
  Mongoc().uri_set_option_as_int32(uri.get(), MONGOC_URI_MAXPOOLSIZE, kMostConnections);
  Mongoc().uri_set_option_as_int32(uri.get(), MONGOC_URI_SOCKETTIMEOUTMS,
                                   static_cast<int32_t>(options.answer_patience.count()));
  Mongoc().uri_set_appname(uri.get(), kMongoApplicationName);
  bson_error_t error;
  MongocPool pool(Mongoc().client_pool_new_with_error(uri.get(), &error));
  if (pool == nullptr) return InvalidArgument(options.label, ": ", error.message);
  Mongoc().client_pool_set_error_api(pool.get(), MONGOC_ERROR_API_VERSION_2);
  const char* const database = Mongoc().uri_get_database(uri.get());
  auto connection =
      std::make_unique<MongocConnection>(std::move(pool), options.system, database != nullptr ? database : "");
  const absl::Status answered = connection->Command("admin", Builder().Append("ping", 1)).status();
  if (MongoCodeOf(answered) == kLoginFailed) {
    const bool logs_in_there = database != nullptr && strcasestr(options.uri.c_str(), "authSource=") == nullptr;
    return MakeStatus(absl::StatusCode::kUnauthenticated, MessageOf(answered),
                      logs_in_there ? " For a user of the database admin, add authSource=admin to the URI" : "");
  }
  if (!answered.ok()) return WithMongocWarning(answered);
  return connection;
}

absl::StatusOr<std::string> MongoConnection::Command(std::string_view database, const Builder& command) {
  TERRANE_ASSIGN_OR_RETURN(const std::unique_ptr<MongoSession> session, NewSession());
  return session->Command(database, command);
}

absl::StatusOr<std::vector<std::string>> MongoConnection::ReadAll(std::string_view database, const Builder& command) {
  TERRANE_ASSIGN_OR_RETURN(const std::unique_ptr<MongoSession> session, NewSession());
  TERRANE_ASSIGN_OR_RETURN(MongoBatch batch, session->OpenCursor(database, command));
  std::vector<std::string> all;
  while (true) {
    all.insert(all.end(), batch.documents.begin(), batch.documents.end());
    if (batch.is_last) return all;
    TERRANE_ASSIGN_OR_RETURN(batch, session->NextBatch({}));
  }
}

std::string_view TextAt(std::string_view bson, std::string_view path) {
  const std::optional<document::ValueView> value = document::FindField(bson, path);
  return value && value->type() == document::Type::kString ? value->AsString() : "";
}

std::string_view DocumentAt(std::string_view bson, std::string_view path) {
  const std::optional<document::ValueView> value = document::FindField(bson, path);
  return value && value->IsContainer() ? value->AsDocument() : "";
}

int64_t NumberAt(std::string_view bson, std::string_view path) {
  const document::ValueView value = document::FindField(bson, path).value_or(document::ValueView());
  if (value.type() == document::Type::kBool) return value.AsBool() ? 1 : 0;
  if (value.type() == document::Type::kTimestamp) return static_cast<int64_t>(value.AsTimestamp());
  return value.ToInt64().value_or(0);
}

}  // namespace terrane::tools
