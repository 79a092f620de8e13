// dbHash. Equal documents give the same checksums as in MongoDB, so the command can confirm a migration.
#include <set>

#include "proxy/mongo/commands.h"
#include "proxy/mongo/md5.h"
#include "proxy/mongo/read/reading.h"
#include "proxy/mongo/upkeep/whole_collection.h"
#include "proxy/schema_bson.h"

namespace terrane::mongo {
namespace {

Task HashDocuments(Command& command, const v1::CollectionOptions& options, std::string* hash) {
  Md5 digest;
  TERRANE_CO_RETURN_IF_ERROR(digest.Begin());
  const std::function<bool(std::string_view)> add = [&digest](std::string_view document) {
    digest.Add(document);
    return true;
  };
  const std::string stages = StagesOfWholeCollection(options);
  TERRANE_CO_RETURN_IF_ERROR(co_await ReadEach(command, stages, add));
  *hash = digest.Finish();
  co_return absl::OkStatus();
}

}  // namespace

Task DbHash(Command& command) {
  std::set<std::string_view> wanted;
  for (const Field& name : Fields(command.arguments.Array("collections"))) {
    if (name.value.type() != Type::kString) co_return Error(Code::kBadValue, "dbHash.collections must hold strings");
    wanted.insert(name.value.AsString());
  }
  TERRANE_CO_RETURN_IF_ERROR(command.arguments.Finish());
  TERRANE_CO_RETURN_IF_ERROR(co_await RefreshRoutes(command));
  const auto map = command.shared.proxy.routes->Get();
  const std::vector<std::string> names = map->CollectionNames(command.request.database);
  Md5 of_all;
  TERRANE_CO_RETURN_IF_ERROR(of_all.Begin());
  Builder hashes, uuids;
  ArrayBuilder capped;
  for (const std::string& full_name : names) {
    command.collection = full_name;
    const std::string name = full_name.substr(command.request.database.size() + 1);
    const auto options = KnownOptions(command);
    if (options->has_view_on() || (!wanted.empty() && !wanted.contains(name))) continue;
    std::string hash;
    const absl::Status status = co_await HashDocuments(command, *options, &hash);
    if (IsMissingCollection(status)) continue;
    TERRANE_CO_RETURN_IF_ERROR(status);
    of_all.Add(hash);
    hashes.Append(name, hash);
    uuids.Append(name, proxy::UuidOf(map->FindCollection(full_name)->id));
    if (options->has_capped_bytes()) capped.Add(name);
  }
  command.reply.Append("host", command.shared.address).Append("collections", hashes).Append("capped", capped);
  command.reply.Append("uuids", uuids).Append("md5", of_all.Finish());
  command.reply.Append("timeMillis", Narrow((Clock::System()->Now() - command.began) / std::chrono::milliseconds(1)));
  co_return absl::OkStatus();
}

}  // namespace terrane::mongo
