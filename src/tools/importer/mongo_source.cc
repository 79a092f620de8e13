#include "tools/importer/mongo_source.h"

#include <algorithm>

#include "common/base/status.h"
#include "common/base/suggest.h"
#include "document/builder.h"
#include "document/collection_kind.h"
#include "document/validate.h"
#include "tools/importer/measurements.h"
#include "tools/importer/mongo_connection.h"
#include "tools/importer/mongo_uri.h"
#include "tools/importer/mongoc_uri.h"

namespace terrane::tools {
namespace {

using MongocClient = std::unique_ptr<mongoc_client_t, MongocDeleter<&MongocLibrary::client_destroy>>;
using MongocDatabase = std::unique_ptr<mongoc_database_t, MongocDeleter<&MongocLibrary::database_destroy>>;
using MongocCollection = std::unique_ptr<mongoc_collection_t, MongocDeleter<&MongocLibrary::collection_destroy>>;
using MongocCursor = std::unique_ptr<mongoc_cursor_t, MongocDeleter<&MongocLibrary::cursor_destroy>>;

// A batch of the source is small enough to arrive while the workers of the import write the one before.
constexpr int kSourceBatchDocuments = 5000;

absl::Status SourceError(const bson_error_t& error) {
  const bool lost = error.domain == MONGOC_ERROR_STREAM || error.domain == MONGOC_ERROR_SERVER_SELECTION;
  return MakeStatus(lost ? absl::StatusCode::kUnavailable : absl::StatusCode::kFailedPrecondition,
                    "cannot read from the source: ", error.message);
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

class MongocReader : public formats::DocumentReader {
 public:
  MongocReader(MongocCursor cursor, int64_t skipped, std::optional<v1::TimeSeries> series)
      : cursor_(std::move(cursor)), series_(std::move(series)), number_(skipped) {}

  absl::StatusOr<std::optional<formats::FoundDocument>> Next() override {
    TERRANE_ASSIGN_OR_RETURN(std::optional<std::string_view> found, NextOfSource(cursor_.get()));
    if (!found) return std::nullopt;
    if (series_ && document::ValidateStructure(*found).ok()) found = measurement_ = StoredMeasurement(*found, *series_);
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
  const std::optional<v1::TimeSeries> series_;
  std::string measurement_;  // the last one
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
    const absl::StatusOr<v1::TimeSeries> series = document::TimeSeriesOf(DocumentAt(collection.options, "timeseries"));
    return std::make_unique<MongocReader>(std::move(cursor), skip, series.ok() ? std::optional(*series) : std::nullopt);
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
  TERRANE_ASSIGN_OR_RETURN(const MongocUri parsed, ReadMongoUri(uri, "--from", password, patience));
  bson_error_t error;
  MongocClient client(Mongoc().client_new_from_uri_with_error(parsed.get(), &error));
  if (client == nullptr) return SourceError(error);
  Mongoc().client_set_error_api(client.get(), MONGOC_ERROR_API_VERSION_2);
  const MongocDocument ping(document::Builder().Append("ping", 1));
  if (!Mongoc().client_read_command_with_opts(client.get(), "admin", ping.get(), nullptr, nullptr, nullptr, &error)) {
    return WithMongocWarning(SourceError(error));
  }
  return std::make_unique<MongocSource>(std::move(client));
}

}  // namespace terrane::tools
