// reIndex, and the commands for the cache of plans.
#include "proxy/mongo/catalog/index_specs.h"
#include "proxy/mongo/commands.h"
#include "proxy/mongo/upkeep/whole_collection.h"

namespace terrane::mongo {

// It reaches the result of a new build in place, so unique indexes hold all the time.
Task ReIndex(Command& command) {
  TERRANE_CO_RETURN_IF_ERROR(co_await ReadPlainCollection(command));
  TERRANE_CO_RETURN_IF_ERROR(command.arguments.Finish());
  std::vector<v1::Index> indexes;
  TERRANE_CO_RETURN_IF_ERROR(co_await FetchListedIndexes(command, &indexes));
  v1::VerifyCollectionRequest verify;
  verify.set_collection(command.collection);
  std::vector<std::string> findings;
  TERRANE_CO_RETURN_IF_ERROR(co_await ListFindings(command, verify, &findings));
  if (!findings.empty()) {
    // A repair may make a replica copy all its data anew.
    verify.set_repair(true);
    if (!command.account().grants.Allow({access::action::kConfigureReplicas})) {
      co_return Error(Code::kOperationFailed, findings.front(), "; an administrator can run `terrane verify ",
                      command.collection, " --repair`");
    }
    TERRANE_CO_RETURN_IF_ERROR(co_await ListFindings(command, verify, &findings));
    verify.clear_repair();
    TERRANE_CO_RETURN_IF_ERROR(co_await ListFindings(command, verify, &findings));
    if (!findings.empty()) co_return Error(Code::kOperationFailed, "not yet repaired: ", findings.front());
  }
  ArrayBuilder specs;
  for (const v1::Index& index : indexes) {
    if (index.state() != v1::Index::FAILED) specs.AddDocument(SpecOf(index));
  }
  command.reply.Append("nIndexesWas", specs.size()).Append("nIndexes", specs.size()).Append("indexes", specs);
  co_return absl::OkStatus();
}

// Each search chooses its plan anew, and planCacheSetFilter is refused. So the cache and its filters are always empty.
Task UseEmptyPlanCache(Command& command) {
  if (command.name == "planCacheListFilters") command.reply.Append("filters", ArrayBuilder());
  return ReadPlainCollection(command);
}

}  // namespace terrane::mongo
