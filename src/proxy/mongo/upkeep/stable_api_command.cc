// validateDBMetadata: the indexes that version 1 of MongoDB's stable API does not have.
#include "proxy/mongo/commands.h"
#include "proxy/mongo/sharding/layout.h"

namespace terrane::mongo {
namespace {

bool IsInStableApi(const v1::Index& index) {
  for (const Field& field : Fields(index.key())) {
    if (document::Equal(field.value, Value::String("text"))) return false;
  }
  return !index.sparse();
}

// An empty `collection` stands for all.
void AppendUnstableIndexes(const v1::ListCollectionsResponse& records, std::string_view collection, Builder* reply) {
  constexpr int kMostErrors = 1000;
  ArrayBuilder errors;
  int found = 0;
  for (const v1::CollectionInfo& info : records.collections()) {
    const std::string& name = info.collection().name();
    if (!collection.empty() && name.substr(name.find('.') + 1) != collection) continue;
    for (const v1::Index& index : info.collection().indexes()) {
      if (IsInStableApi(index) || index.state() == v1::Index::FAILED || ++found > kMostErrors) continue;
      Builder error = Object("ns", name);
      AppendError(
          Error(Code::kApiStrictError, "The index with name ", index.name(), " is not allowed in API version 1."), name,
          "", &error);
      errors.Add(error);
    }
  }
  reply->Append("apiVersionErrors", errors);
  if (found > kMostErrors) reply->Append("hasMoreErrors", true);
}

}  // namespace

Task ValidateDbMetadata(Command& command) {
  Arguments& arguments = command.arguments;
  const std::string_view database = arguments.Text("db"), collection = arguments.Text("collection");
  TERRANE_CO_RETURN_IF_ERROR(
      command.Require({access::action::kValidate, database, database.empty() ? "" : collection}));
  Arguments api("apiParameters", arguments.Document("apiParameters"));
  api.Require("version");
  const bool is_first_version = api.Text("version") == "1";
  const bool is_strict = api.Flag("strict");
  api.Flag("deprecationErrors");  // that version has deprecated nothing
  arguments.Fail(api.Finish());
  TERRANE_CO_RETURN_IF_ERROR(arguments.Finish());
  if (database.find('.') != database.npos) co_return Error(Code::kInvalidNamespace, "field 'db' must have no dot");
  v1::ListCollectionsResponse records;
  if (is_first_version && is_strict) TERRANE_CO_RETURN_IF_ERROR(co_await FetchRecords(command, database, &records));
  AppendUnstableIndexes(records, collection, &command.reply);
  co_return absl::OkStatus();
}

}  // namespace terrane::mongo
