#include "proxy/mongo/sharding/config_writes.h"

#include <algorithm>

#include "document/update/update_request.h"
#include "proxy/mongo/admin.h"
#include "proxy/mongo/cluster_settings.h"
#include "proxy/mongo/read/local_pipeline.h"
#include "proxy/mongo/sharding/balancer_documents.h"
#include "proxy/mongo/sharding/config_collections.h"
#include "proxy/mongo/sharding/layout.h"

namespace terrane::mongo {
namespace {

bool WritesSettings(const Command& command) {
  return command.collection == "config.settings";
}

ValueView IdOfConfig(std::string_view bson) {
  return FindDirect(bson, "_id").value_or(ValueView());
}

// The right to write into all databases is not enough for this. `read`, unless it is null, has the settings from which
// `before` was made. kAborted: they have changed since.
Task StoreConfig(Command& command, std::string_view before, std::string_view after,
                 const v1::ListSettingsResponse* read) {
  if (!WritesSettings(command)) {
    const std::string name(IdOfConfig(before).AsString());
    TERRANE_CO_RETURN_IF_ERROR(command.Require(access::Need::On(name, access::action::kMoveChunk)));
    TERRANE_CO_ASSIGN_OR_RETURN(const v1::BalancingOptions options, ChangesOfBalancing(before, after));
    co_return co_await ConfigureBalancing(command, name, options);
  }
  TERRANE_CO_RETURN_IF_ERROR(command.Require({access::action::kSetSetting}));
  TERRANE_CO_ASSIGN_OR_RETURN(const SettingChanges changes, ChangesOfSettings(before, after));
  std::optional<std::string> expected;
  if (read != nullptr && !changes.empty()) {
    const auto found = read->settings().find(changes.front().first);
    expected = found == read->settings().end() ? "" : found->second;
  }
  co_return co_await ChangeSettings(command, changes, expected);
}

Task InsertConfig(Command& command, std::string_view inserted) {
  if (!WritesSettings(command)) co_return RefuseConfigWrite(command);
  Documents present;
  TERRANE_CO_RETURN_IF_ERROR(co_await ReadConfig(command, &present));
  for (const std::string& one : present) {
    if (document::Equal(IdOfConfig(one), IdOfConfig(inserted)))
      co_return Error(Code::kDuplicateKey, "config.settings has '", IdOfConfig(one).AsString(), "' already; update it");
  }
  co_return co_await StoreConfig(command, "", inserted, nullptr);
}

// The balancer also moves unsharded collections. So an update reaches one by its name, although it is not listed.
Task ReadUpdatedConfig(Command& command, const document::Filter& filter, Documents* documents) {
  const ValueView name = filter.PinnedValue("_id").value_or(ValueView());
  if (WritesSettings(command) || name.type() != Type::kString || !CheckNamespace(name.AsString()).ok())
    co_return co_await ReadConfig(command, documents);
  v1::ListCollectionsResponse records;
  TERRANE_CO_RETURN_IF_ERROR(co_await FetchRecords(command, name.AsString(), &records));
  for (const v1::CollectionInfo& info : records.collections())
    documents->push_back(CollectionDocument(info.collection()));
  co_return absl::OkStatus();
}

Task UpdateConfig(Command& command, const v1::BulkOperation& statement, size_t index, WriteTally* tally) {
  std::string_view selection = statement.has_update() ? statement.update().filter() : statement.replace().filter();
  if (selection.empty()) selection = kEmptyDocument;
  TERRANE_CO_ASSIGN_OR_RETURN(const document::Filter filter, document::Filter::Parse(selection));
  TERRANE_CO_ASSIGN_OR_RETURN(const document::Update update,
                              statement.has_update() ? document::ParseUpdateRequest(statement.update().update())
                                                     : document::Update::Parse(statement.replace().replacement()));
  // Before the documents, so that a change between the two reads counts as a conflict.
  v1::ListSettingsRequest listing;
  v1::ListSettingsResponse settings;
  if (WritesSettings(command)) TERRANE_CO_RETURN_IF_ERROR(co_await CallAdmin(command, listing, &settings));
  Documents matches;
  TERRANE_CO_RETURN_IF_ERROR(co_await ReadUpdatedConfig(command, filter, &matches));
  TERRANE_CO_RETURN_IF_ERROR(KeepMatches(selection, &matches));
  if (matches.empty() && (statement.update().upsert() || statement.replace().upsert())) {
    TERRANE_CO_ASSIGN_OR_RETURN(const std::string inserted, update.ApplyAsUpsert(filter));
    TERRANE_CO_RETURN_IF_ERROR(co_await InsertConfig(command, inserted));
    tally->CountUpdate(index, 0, 0, Object("_id", IdOfConfig(inserted)).Finish());
    co_return absl::OkStatus();
  }
  if (matches.size() > 1 && !statement.update().multi()) matches.resize(1);
  int64_t modified = 0;
  for (const std::string& before : matches) {
    TERRANE_CO_ASSIGN_OR_RETURN(const std::string after, update.Apply(before));
    if (after == before) continue;
    // The caller can repeat the update only as long as it has changed nothing.
    TERRANE_CO_RETURN_IF_ERROR(co_await StoreConfig(command, before, after, modified == 0 ? &settings : nullptr));
    ++modified;
  }
  tally->CountUpdate(index, std::ssize(matches), modified, "");
  co_return absl::OkStatus();
}

}  // namespace

bool ShowsCluster(const Command& command) {
  return IsConfig(command.collection) &&
         command.shared.proxy.routes->Get()->FindCollection(command.collection) == nullptr;
}

absl::Status RefuseConfigWrite(const Command& command) {
  return Error(Code::kInvalidNamespace, "the database config shows the cluster, and refuses this ", command.name,
               "; only updates of config.settings and config.collections change it");
}

Task WriteConfig(Command& command, const Writes& writes, WriteTally* tally) {
  if ((!WritesSettings(command) && command.collection != "config.collections") || command.transaction != nullptr ||
      !writes.sorts.empty() || std::ranges::any_of(writes.statements, &v1::BulkOperation::has_remove))
    co_return RefuseConfigWrite(command);
  for (size_t i = 0; i < writes.statements.size() && !tally->stopped(); ++i) {
    const v1::BulkOperation& statement = writes.statements[i];
    absl::Status status;
    if (writes.mistakes.contains(i)) {
      status = writes.mistakes.at(i);
    } else if (statement.has_insert()) {
      status = co_await InsertConfig(command, statement.insert());
      if (status.ok()) tally->CountInserts(1);
    } else {
      status = co_await UpdateConfig(command, statement, i, tally);
      while (absl::IsAborted(status) && WritesSettings(command))  // another command was faster
        status = co_await UpdateConfig(command, statement, i, tally);
    }
    if (absl::IsPermissionDenied(status) || IsRetryable(CodeOf(status))) co_return status;
    if (!status.ok()) tally->Fail(i, status);
  }
  co_return absl::OkStatus();
}

}  // namespace terrane::mongo
