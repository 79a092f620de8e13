#include "proxy/mongo/server/refusals.h"

#include <algorithm>

#include "absl/strings/str_split.h"
#include "proxy/mongo/protocol/errors.h"

namespace terrane::mongo {
namespace {

struct RefusedCommands {
  const char* names;  // with spaces between them. `*` at the end of one stands for any text
  std::string_view remedy;
  Code code = Code::kCommandNotSupported;
};

constexpr RefusedCommands kRefusedCommands[] = {
    {"mapReduce mapreduce", "Terrane runs no JavaScript; use aggregate with $group and $merge", Code::kNoJavaScript},
    {"createSearchIndexes dropSearchIndex listSearchIndexes updateSearchIndex",
     "Terrane has no Atlas Search or vector search; for words, use a text index and $text", Code::kSearchNotEnabled},
    {"cleanupStructuredEncryptionData compactStructuredEncryptionData getQueryableEncryptionCountInfo",
     "Terrane has no encrypted fields; encrypt values in the application, or encrypt the disks"},
    {"analyze", "plans are chosen by trials, and need no statistics; see them with explain"},
    {"planCacheSetFilter", "give the query a hint, or hide an index with collMod"},
    {"setQuerySettings removeQuerySettings", "give the query a hint, or reject it with `terrane queries --block`"},
    {"configureQueryAnalyzer", "queries are always counted; use analyzeShardKey or `terrane queries`"},
    {"setProfilingFilterGlobally startRecordingTraffic stopRecordingTraffic", "use profile or `terrane queries`"},
    {"setIndexCommitQuorum", "index builds have no quorum of their own; follow them with `terrane index list`"},
    {"autoCompact", "shards always compact in the background; use compact to free space now"},
    {"dbCheck", "use validate, which also compares the replicas"},
    {"getClusterParameter setClusterParameter", "use `terrane settings`"},
    {"setUserWriteBlockMode", "use `terrane collection close`, or db.fsyncLock()"},
    {"rotateCertificates", "replace the files; new connections use them within two seconds"},
    {"rotateFTDC", "Terrane writes no diagnostic files; use getDiagnosticData"},
    {"lockInfo", "use currentOp"},
    {"features", "use buildInfo"},
    {"logApplicationMessage getAuditConfig setAuditConfig", "see the option --audit-log"},
    {"connPoolSync dropConnections", "proxies replace broken connections by themselves; see connPoolStats"},
    {"configureFailPoint waitForFailPoint", "Terrane has no fail points; cause faults with `terrane cluster kill`",
     Code::kCommandNotFound},  // as in a mongod without enableTestCommands
    {"appendOplogNote replSetResizeOplog", "Terrane has no oplog; use change streams"},
    {"getChangeStreamState setChangeStreamState", "change streams need no switch; open one with watch()"},
    {"replSetStepUp", "send replSetFreeze to the other secondaries, and replSetStepDown to the primary"},
    {"replSetAbortPrimaryCatchUp replSetGetRBID replSetSyncFrom",
     "the members are proxies, which copy no data; `terrane status` shows the replicas"},
    {"replSetMaintenance", "stop the proxy, which sends its drivers to the others"},
    {"commitReshardCollection cleanupReshardCollection",
     "a resharding switches and cleans up by itself; abortReshardCollection cancels it"},
    {"setAllowMigrations", "use sh.disableBalancing() and sh.enableBalancing()"},
    {"cleanupOrphaned recreateRangeDeletionTasks",
     "shards delete what has moved away by themselves; `terrane check` confirms that"},
    {"repairShardedCollectionChunksHistory resetPlacementHistory untrackUnshardedCollection",
     "the routes need no such repair; checkMetadataConsistency checks them"},
    {"transitionFromDedicatedConfigServer transitionToDedicatedConfigServer transitionToShardedCluster",
     "each cluster can have several shards; start further nodes"},
    {"changePrimary", "use movePrimary"},
    {"autoSplitVector", "use splitVector"},
    {"splitChunk", "use split"},
    {"checkShardingIndex", "a shard key needs no index; use analyzeShardKey"},
    {"getDatabaseVersion", "use getShardVersion"},
    {"netstat", "use getShardMap"},
    {"abortShardSplit commitShardSplit forgetShardSplit donor* recipient* listDatabasesForAllTenants",
     "Terrane has no tenants; use databases, and move them with movePrimary"},
    {"_* cluster* coordinateCommitTransaction prepareTransaction internalRenameIfOptionsAndIndexesMatch "
     "replSetHeartbeat replSetRequestVotes replSetUpdatePosition voteAbortIndexBuild voteCommitIndexBuild",
     "MongoDB's servers send it to each other, and Terrane cannot join them; bring data over with `terrane cutover`"},
};

}  // namespace

absl::Status RefusalOfCommand(std::string_view name) {
  const auto fits = [name](std::string_view pattern) {
    return pattern.ends_with('*') ? name.starts_with(pattern.substr(0, pattern.size() - 1)) : name == pattern;
  };
  for (const RefusedCommands& refused : kRefusedCommands) {
    const std::vector<std::string> patterns = absl::StrSplit(refused.names, ' ');
    if (std::ranges::any_of(patterns, fits))
      return Error(refused.code, "command ", name, " is not supported: ", refused.remedy);
  }
  return Error(Code::kCommandNotFound, "no such command: '", name, "'");
}

}  // namespace terrane::mongo
