// What a request does, in MongoDB's words, and where it does it. Pure.
#pragma once

#include <optional>
#include <string_view>
#include <vector>

namespace terrane::access {

using Actions = __uint128_t;  // a set

namespace action {

// On a collection, or on all of a database.
inline constexpr Actions kFind = Actions{1} << 0U;
inline constexpr Actions kInsert = Actions{1} << 1U;
inline constexpr Actions kUpdate = Actions{1} << 2U;
inline constexpr Actions kRemove = Actions{1} << 3U;
inline constexpr Actions kChangeStream = Actions{1} << 4U;
inline constexpr Actions kBypassValidation = Actions{1} << 5U;
inline constexpr Actions kCreateCollection = Actions{1} << 6U;
inline constexpr Actions kDropCollection = Actions{1} << 7U;
inline constexpr Actions kDropDatabase = Actions{1} << 8U;
inline constexpr Actions kRenameCollection = Actions{1} << 9U;
inline constexpr Actions kCollMod = Actions{1} << 10U;
inline constexpr Actions kCreateIndex = Actions{1} << 11U;
inline constexpr Actions kDropIndex = Actions{1} << 12U;
inline constexpr Actions kListCollections = Actions{1} << 13U;
inline constexpr Actions kListIndexes = Actions{1} << 14U;
inline constexpr Actions kCollStats = Actions{1} << 15U;
inline constexpr Actions kDbStats = Actions{1} << 16U;
inline constexpr Actions kIndexStats = Actions{1} << 17U;
inline constexpr Actions kValidate = Actions{1} << 18U;
inline constexpr Actions kEnableProfiler = Actions{1} << 19U;
inline constexpr Actions kReshardCollection = Actions{1} << 20U;
inline constexpr Actions kCreateUser = Actions{1} << 21U;
inline constexpr Actions kDropUser = Actions{1} << 22U;
inline constexpr Actions kChangePassword = Actions{1} << 23U;
inline constexpr Actions kViewUser = Actions{1} << 24U;
inline constexpr Actions kCreateRole = Actions{1} << 25U;
inline constexpr Actions kDropRole = Actions{1} << 26U;
inline constexpr Actions kGrantRole = Actions{1} << 27U;
inline constexpr Actions kRevokeRole = Actions{1} << 28U;
inline constexpr Actions kViewRole = Actions{1} << 29U;
inline constexpr Actions kDbHash = Actions{1} << 30U;
inline constexpr Actions kPlanCacheRead = Actions{1} << 31U;
inline constexpr Actions kPlanCacheWrite = Actions{1} << 32U;
inline constexpr Actions kPlanCacheIndexFilter = Actions{1} << 33U;
inline constexpr Actions kConvertToCapped = Actions{1} << 34U;
inline constexpr Actions kReIndex = Actions{1} << 35U;
inline constexpr Actions kListSearchIndexes = Actions{1} << 36U;
inline constexpr Actions kGetShardVersion = Actions{1} << 37U;
inline constexpr Actions kGetDatabaseVersion = Actions{1} << 38U;
inline constexpr Actions kChangeCustomData = Actions{1} << 39U;
inline constexpr Actions kChangeOwnPassword = Actions{1} << 40U;
inline constexpr Actions kChangeOwnCustomData = Actions{1} << 41U;
inline constexpr Actions kSetRestriction = Actions{1} << 42U;
// There too, or on the cluster.
inline constexpr Actions kCompact = Actions{1} << 43U;
inline constexpr Actions kEnableSharding = Actions{1} << 44U;
inline constexpr Actions kSplitChunk = Actions{1} << 45U;
inline constexpr Actions kMoveChunk = Actions{1} << 46U;
inline constexpr Actions kMoveCollection = Actions{1} << 47U;
inline constexpr Actions kRefineShardKey = Actions{1} << 48U;
inline constexpr Actions kUnshardCollection = Actions{1} << 49U;
inline constexpr Actions kAnalyzeShardKey = Actions{1} << 50U;
inline constexpr Actions kSplitVector = Actions{1} << 51U;
inline constexpr Actions kClearJumboFlag = Actions{1} << 52U;
inline constexpr Actions kBlockWrites = Actions{1} << 53U;
inline constexpr Actions kCheckMetadataConsistency = Actions{1} << 54U;
// Only on the cluster.
inline constexpr Actions kServerStatus = Actions{1} << 55U;
inline constexpr Actions kListDatabases = Actions{1} << 56U;
inline constexpr Actions kListShards = Actions{1} << 57U;
inline constexpr Actions kHostInfo = Actions{1} << 58U;
inline constexpr Actions kGetCmdLineOpts = Actions{1} << 59U;
inline constexpr Actions kReplSetGetStatus = Actions{1} << 60U;
inline constexpr Actions kGetLog = Actions{1} << 61U;
inline constexpr Actions kInprog = Actions{1} << 62U;
inline constexpr Actions kKillOp = Actions{1} << 63U;
inline constexpr Actions kKillAnyCursor = Actions{1} << 64U;
inline constexpr Actions kKillAnySession = Actions{1} << 65U;
inline constexpr Actions kAddShard = Actions{1} << 66U;
inline constexpr Actions kRemoveShard = Actions{1} << 67U;
inline constexpr Actions kConfigureReplicas = Actions{1} << 68U;
inline constexpr Actions kStepDown = Actions{1} << 69U;
inline constexpr Actions kSetSetting = Actions{1} << 70U;
inline constexpr Actions kFinishUpgrade = Actions{1} << 71U;
inline constexpr Actions kBackUp = Actions{1} << 72U;
inline constexpr Actions kBlockQueries = Actions{1} << 73U;
inline constexpr Actions kTop = Actions{1} << 74U;
inline constexpr Actions kShutdown = Actions{1} << 75U;
inline constexpr Actions kSetParameter = Actions{1} << 76U;
inline constexpr Actions kLogRotate = Actions{1} << 77U;
inline constexpr Actions kFsync = Actions{1} << 78U;
inline constexpr Actions kUnlock = Actions{1} << 79U;
inline constexpr Actions kConnPoolStats = Actions{1} << 80U;
inline constexpr Actions kConnPoolSync = Actions{1} << 81U;
inline constexpr Actions kListSessions = Actions{1} << 82U;
inline constexpr Actions kGetShardMap = Actions{1} << 83U;
inline constexpr Actions kShardingState = Actions{1} << 84U;
inline constexpr Actions kFlushRouterConfig = Actions{1} << 85U;
inline constexpr Actions kSetDefaultRwConcern = Actions{1} << 86U;
inline constexpr Actions kGetClusterParameter = Actions{1} << 87U;
inline constexpr Actions kReplSetGetConfig = Actions{1} << 88U;
inline constexpr Actions kInvalidateUserCache = Actions{1} << 89U;
inline constexpr Actions kRotateCertificates = Actions{1} << 90U;
inline constexpr Actions kApplicationMessage = Actions{1} << 91U;
inline constexpr Actions kDropConnections = Actions{1} << 92U;
inline constexpr Actions kCleanupOrphaned = Actions{1} << 93U;

inline constexpr Actions kAll = ~Actions{0};
inline constexpr Actions kOnDatabases = kServerStatus - 1;
inline constexpr Actions kOnCluster = ~(kCompact - 1);
inline constexpr Actions kWrites = kInsert | kUpdate | kRemove;

}  // namespace action

// nullopt: MongoDB has no such action either. 0: it is about something that Terrane lacks, or lets every user do.
std::optional<Actions> ActionNamed(std::string_view name);
std::vector<std::string_view> NamesOf(Actions actions);

// The part of "shop.orders" before the first dot.
inline std::string_view DatabaseIn(std::string_view collection) {
  return collection.substr(0, collection.find('.'));
}

struct Need {
  enum class Kind {
    kAll,        // of the actions, on all of the place
    kOne,        // of them
    kSomewhere,  // one of them, on some part of the place
  };
  // `place` is "shop.orders", "shop", or empty for the whole cluster.
  static Need On(std::string_view place, Actions actions, Kind kind = Kind::kAll) {
    const std::string_view database = DatabaseIn(place);
    const bool names_collection = !database.empty() && database.size() < place.size();
    return {actions, database, names_collection ? place.substr(database.size() + 1) : "", kind};
  }

  Actions actions = action::kAll;    // none: any user may
  std::string_view database = {};    // empty: the whole cluster
  std::string_view collection = {};  // empty: the whole database
  Kind kind = Kind::kAll;
};

}  // namespace terrane::access
