#include "importer/mongo_source.h"

#include <algorithm>
#include <array>
#include <limits>

#include "absl/strings/ascii.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "common/status.h"
#include "common/suggest.h"
#include "document/builder.h"
#include "document/validate.h"
#include "importer/mongoc_library.h"

namespace terrane::tools {
namespace {

template <auto Destroy>
struct MongocDeleter {
  template <typename T>
  void operator()(T* object) const {
    (Mongoc().*Destroy)(object);
  }
};
using MongocUri = std::unique_ptr<mongoc_uri_t, MongocDeleter<&MongocLibrary::uri_destroy>>;
using MongocClient = std::unique_ptr<mongoc_client_t, MongocDeleter<&MongocLibrary::client_destroy>>;
using MongocDatabase = std::unique_ptr<mongoc_database_t, MongocDeleter<&MongocLibrary::database_destroy>>;
using MongocCollection = std::unique_ptr<mongoc_collection_t, MongocDeleter<&MongocLibrary::collection_destroy>>;
using MongocCursor = std::unique_ptr<mongoc_cursor_t, MongocDeleter<&MongocLibrary::cursor_destroy>>;

// A batch of the source is small enough to arrive while the workers of the import write the one before.
constexpr int kSourceBatchDocuments = 5000;

class MongocDocument {
 public:
  explicit MongocDocument(const document::Builder& fields) : bytes_(fields.Finish()) {
    bson_init_static(&bson_, reinterpret_cast<const uint8_t*>(bytes_.data()), bytes_.size());
  }
  MongocDocument(const MongocDocument&) = delete;
  MongocDocument& operator=(const MongocDocument&) = delete;
  const bson_t* get() const { return &bson_; }

 private:
  bson_t bson_;
  const std::string bytes_;
};

// The last warning of libmongoc. It reports unknown options of a URI and unreadable TLS files only in this way.
thread_local std::string mongoc_warning;

void KeepMongocWarning(mongoc_log_level_t level, const char*, const char* message, void*) {
  if (level <= MONGOC_LOG_LEVEL_WARNING) mongoc_warning = message;
}

absl::Status SourceError(const bson_error_t& error) {
  const bool lost = error.domain == MONGOC_ERROR_STREAM || error.domain == MONGOC_ERROR_SERVER_SELECTION;
  return MakeStatus(lost ? absl::StatusCode::kUnavailable : absl::StatusCode::kFailedPrecondition,
                    "cannot read from the source: ", error.message);
}

absl::StatusOr<MongocUri> ParseSourceUri(const std::string& text) {
  if (!text.starts_with("mongodb://") && !text.starts_with("mongodb+srv://")) {
    return InvalidArgument("--from: expected mongodb://HOST:PORT or mongodb+srv://HOST");
  }
  // libmongoc would take a part of such a password for a host or an option, and name it in its errors.
  const size_t hosts = text.find("//") + 2;
  const size_t first_at = text.find('@');
  if (first_at != std::string::npos && (first_at > text.find_first_of("/?", hosts) ||
                                        text.find('@', first_at + 1) < text.find('=', text.find('?', hosts)))) {
    return InvalidArgument("--from: in a user name, password or option, write @ as %40, / as %2F and ? as %3F");
  }
  bson_error_t error;
  MongocUri uri(Mongoc().uri_new_with_error(text.c_str(), &error));
  if (uri != nullptr && mongoc_warning.empty()) return uri;
  // libmongoc's messages quote values, so they are not shown if the URI may contain a secret.
  const bool secret = first_at != std::string::npos || strcasestr(text.c_str(), "password") != nullptr ||
                      strcasestr(text.c_str(), "token") != nullptr;
  if (secret && (uri == nullptr || !mongoc_warning.starts_with("Unsupported URI option"))) {
    return InvalidArgument(
        "--from: expected mongodb://USER:PASSWORD@HOST:PORT/DATABASE?OPTION=VALUE. In a password, write : as %3A and % "
        "as %25. For details, try the URI without user and passwords");
  }
  return InvalidArgument("--from: ", uri == nullptr ? error.message : mongoc_warning.c_str());
}

// libmongoc 1.23 crashes in SCRAM, its default mechanism, if there is no password.
absl::Status CompletePassword(mongoc_uri_t* uri, const std::string& password) {
  const char* const given = Mongoc().uri_get_password(uri);
  if (Mongoc().uri_get_username(uri) == nullptr || (given != nullptr && *given != '\0')) return absl::OkStatus();
  if (!password.empty()) {
    if (Mongoc().uri_set_password(uri, password.c_str())) return absl::OkStatus();
    return InvalidArgument("TERRANE_SOURCE_PASSWORD is not UTF-8");
  }
  const char* const mechanism = Mongoc().uri_get_auth_mechanism(uri);
  if (mechanism != nullptr && strcasestr(mechanism, "SCRAM") == nullptr) return absl::OkStatus();
  return InvalidArgument("--from names a user without a password. Set TERRANE_SOURCE_PASSWORD");
}

// The view is valid until the next call.
absl::StatusOr<std::optional<std::string_view>> NextOfSource(mongoc_cursor_t* cursor) {
  const bson_t* found = nullptr;
  if (Mongoc().cursor_next(cursor, &found)) {
    return std::string_view(reinterpret_cast<const char*>(bson_get_data(found)), found->len);
  }
  if (bson_error_t error; Mongoc().cursor_error(cursor, &error)) return SourceError(error);
  return std::nullopt;
}

absl::StatusOr<std::vector<std::string>> ReadSourceList(const MongocCursor& cursor) {
  std::vector<std::string> all;
  while (true) {
    TERRANE_ASSIGN_OR_RETURN(const std::optional<std::string_view> entry, NextOfSource(cursor.get()));
    if (!entry) return all;
    TERRANE_RETURN_IF_ERROR(Annotate(document::ValidateStructure(*entry), "an answer of the source"));
    all.emplace_back(*entry);
  }
}

std::string SourceText(std::string_view entry, std::string_view name) {
  const std::optional<document::ValueView> value = document::FindDirect(entry, name);
  return value && value->type() == document::Type::kString ? std::string(value->AsString()) : "";
}

bool IsServerDatabase(std::string_view name) {
  return name == "admin" || name == "config" || name == "local";
}

// The server keeps views, time series and its profile in these. Views and time series are also listed by themselves.
bool IsServerCollection(std::string_view name) {
  return name == "system.views" || name == "system.profile" || name.starts_with("system.buckets.");
}

class MongocReader : public formats::DocumentReader {
 public:
  MongocReader(MongocCursor cursor, int64_t skipped) : cursor_(std::move(cursor)), number_(skipped) {}

  absl::StatusOr<std::optional<formats::FoundDocument>> Next() override {
    TERRANE_ASSIGN_OR_RETURN(const std::optional<std::string_view> found, NextOfSource(cursor_.get()));
    if (!found) return std::nullopt;
    return formats::FoundDocument{.place = {.number = ++number_}, .text = *found};
  }

  absl::StatusOr<std::string> ToBson(std::string_view text, const formats::DocumentPlace& place) const override {
    if (const absl::Status valid = document::ValidateDocument(text); !valid.ok()) {
      return Annotate(valid, place.ToString());
    }
    // With a new _id, each run would store it again.
    if (!document::FindDirect(text, "_id")) return InvalidArgument(place.ToString(), ": it has no _id");
    return std::string(text);
  }

 private:
  const MongocCursor cursor_;
  int64_t number_;
};

class MongocSource : public MongoSource {
 public:
  explicit MongocSource(MongocClient client) : client_(std::move(client)) {}

  absl::StatusOr<std::vector<SourceCollection>> Collections(const std::string& selection) override {
    const size_t dot = selection.find('.');
    TERRANE_ASSIGN_OR_RETURN(const std::vector<std::string> databases, Databases(selection.substr(0, dot)));
    std::vector<SourceCollection> all;
    for (const std::string& database : databases) TERRANE_RETURN_IF_ERROR(AddCollections(database, &all));
    if (dot != std::string::npos) {
      std::vector<std::string> names;
      for (const SourceCollection& collection : all) {
        if (collection.FullName() == selection) return std::vector{collection};
        names.push_back(collection.FullName());
      }
      return NotFound("the source has no collection ", selection, DidYouMean(selection, names));
    }
    if (all.empty()) {
      return NotFound("the source has no collections", databases.size() == 1 ? " in the database " + databases[0] : "");
    }
    std::ranges::sort(all, {}, &SourceCollection::FullName);
    return all;
  }

  absl::StatusOr<std::vector<std::string>> Indexes(const SourceCollection& collection) override {
    return ReadSourceList(MongocCursor(Mongoc().collection_find_indexes_with_opts(Open(collection).get(), nullptr)));
  }

  absl::StatusOr<int64_t> EstimateCount(const SourceCollection& collection) override {
    bson_error_t error;
    const int64_t count =
        Mongoc().collection_estimated_document_count(Open(collection).get(), nullptr, nullptr, nullptr, &error);
    if (count < 0) return SourceError(error);
    return count;
  }

  std::unique_ptr<formats::DocumentReader> Read(const SourceCollection& collection, int64_t skip) override {
    const MongocDocument all{document::Builder()};
    const MongocDocument options(document::Builder().Append("skip", skip).Append("batchSize", kSourceBatchDocuments));
    MongocCursor cursor(Mongoc().collection_find_with_opts(Open(collection).get(), all.get(), options.get(), nullptr));
    return std::make_unique<MongocReader>(std::move(cursor), skip);
  }

 private:
  MongocCollection Open(const SourceCollection& collection) {
    return MongocCollection(
        Mongoc().client_get_collection(client_.get(), collection.database.c_str(), collection.name.c_str()));
  }

  absl::StatusOr<std::vector<std::string>> Databases(const std::string& selected) {
    if (!selected.empty()) return std::vector{selected};
    // A URI names admin only to log in there.
    const char* const of_uri = Mongoc().uri_get_database(Mongoc().client_get_uri(client_.get()));
    if (of_uri != nullptr && !IsServerDatabase(of_uri)) return std::vector{std::string(of_uri)};
    const MongocDocument options(document::Builder().Append("nameOnly", true));
    const MongocCursor cursor(Mongoc().client_find_databases_with_opts(client_.get(), options.get()));
    TERRANE_ASSIGN_OR_RETURN(std::vector<std::string> names, ReadSourceList(cursor));
    for (std::string& entry : names) entry = SourceText(entry, "name");
    std::erase_if(names, IsServerDatabase);
    return names;
  }

  absl::Status AddCollections(const std::string& name, std::vector<SourceCollection>* all) {
    const MongocDatabase database(Mongoc().client_get_database(client_.get(), name.c_str()));
    const MongocCursor cursor(Mongoc().database_find_collections_with_opts(database.get(), nullptr));
    TERRANE_ASSIGN_OR_RETURN(const std::vector<std::string> entries, ReadSourceList(cursor));
    for (const std::string& entry : entries) {
      SourceCollection collection{name, SourceText(entry, "name"), SourceText(entry, "type")};
      const std::optional<document::ValueView> options = document::FindDirect(entry, "options");
      collection.options =
          options && options->IsContainer() ? std::string(options->AsDocument()) : document::Builder().Finish();
      if (!IsServerCollection(collection.name)) all->push_back(std::move(collection));
    }
    return absl::OkStatus();
  }

  const MongocClient client_;
};

}  // namespace

absl::StatusOr<std::unique_ptr<MongoSource>> MongoSource::Connect(const std::string& uri, const std::string& password,
                                                                  std::chrono::milliseconds patience) {
  TERRANE_RETURN_IF_ERROR(Mongoc().status);
  Mongoc().log_set_handler(KeepMongocWarning, nullptr);
  mongoc_warning.clear();
  TERRANE_ASSIGN_OR_RETURN(const MongocUri parsed, ParseSourceUri(uri));
  TERRANE_RETURN_IF_ERROR(CompletePassword(parsed.get(), password));
  const auto limit = static_cast<int32_t>(std::min<int64_t>(patience.count(), std::numeric_limits<int32_t>::max()));
  for (const char* option : {MONGOC_URI_CONNECTTIMEOUTMS, MONGOC_URI_SERVERSELECTIONTIMEOUTMS}) {
    if (!Mongoc().uri_has_option(parsed.get(), option)) Mongoc().uri_set_option_as_int32(parsed.get(), option, limit);
  }
  bson_error_t error;
  MongocClient client(Mongoc().client_new_from_uri_with_error(parsed.get(), &error));
  if (client == nullptr) return SourceError(error);
  Mongoc().client_set_error_api(client.get(), MONGOC_ERROR_API_VERSION_2);
  const MongocDocument ping(document::Builder().Append("ping", 1));
  if (!Mongoc().client_read_command_with_opts(client.get(), "admin", ping.get(), nullptr, nullptr, nullptr, &error)) {
    const absl::Status status = SourceError(error);
    return mongoc_warning.empty() ? status : MakeStatus(status.code(), MessageOf(status), "; ", mongoc_warning);
  }
  return std::make_unique<MongocSource>(std::move(client));
}

std::vector<std::string> RemoveOptionsOfApplications(std::string* uri) {
  constexpr std::array<std::string_view, 8> kOfApplications = {
      "timeoutms", "maxconnecting", "uuidrepresentation", "servermonitoringmode", "maxlifetimems",
      "tz_aware",  "connect",       "monitorcommands"};
  std::vector<std::string> removed;
  const size_t mark = uri->find('?');
  if (mark == std::string::npos) return removed;
  std::vector<std::string> kept;
  for (const absl::string_view option : absl::StrSplit(uri->substr(mark + 1), '&')) {
    const absl::string_view name = option.substr(0, option.find('='));
    const bool is_known = std::ranges::count(kOfApplications, absl::AsciiStrToLower(name)) > 0;
    is_known ? removed.emplace_back(name) : kept.emplace_back(option);
  }
  *uri = StrCat(uri->substr(0, mark), kept.empty() ? "" : "?", absl::StrJoin(kept, "&"));
  return removed;
}

}  // namespace terrane::tools
