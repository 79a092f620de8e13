// What a request does, in MongoDB's words, and where it does it. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

namespace terrane::access {

using Actions = uint64_t;  // a set

namespace action {

// On a collection, or on all of a database.
inline constexpr Actions kFind = 1ULL << 0U;
inline constexpr Actions kInsert = 1ULL << 1U;
inline constexpr Actions kUpdate = 1ULL << 2U;
inline constexpr Actions kRemove = 1ULL << 3U;
inline constexpr Actions kChangeStream = 1ULL << 4U;
inline constexpr Actions kBypassValidation = 1ULL << 5U;
inline constexpr Actions kCreateCollection = 1ULL << 6U;
inline constexpr Actions kDropCollection = 1ULL << 7U;
inline constexpr Actions kDropDatabase = 1ULL << 8U;
inline constexpr Actions kRenameCollection = 1ULL << 9U;
inline constexpr Actions kCollMod = 1ULL << 10U;
inline constexpr Actions kCreateIndex = 1ULL << 11U;
inline constexpr Actions kDropIndex = 1ULL << 12U;
inline constexpr Actions kListCollections = 1ULL << 13U;
inline constexpr Actions kListIndexes = 1ULL << 14U;
inline constexpr Actions kCollStats = 1ULL << 15U;
inline constexpr Actions kDbStats = 1ULL << 16U;
inline constexpr Actions kIndexStats = 1ULL << 17U;
inline constexpr Actions kValidate = 1ULL << 18U;
inline constexpr Actions kEnableProfiler = 1ULL << 19U;
inline constexpr Actions kReshardCollection = 1ULL << 20U;
inline constexpr Actions kCreateUser = 1ULL << 21U;
inline constexpr Actions kDropUser = 1ULL << 22U;
inline constexpr Actions kChangePassword = 1ULL << 23U;
inline constexpr Actions kViewUser = 1ULL << 24U;
inline constexpr Actions kCreateRole = 1ULL << 25U;
inline constexpr Actions kDropRole = 1ULL << 26U;
inline constexpr Actions kGrantRole = 1ULL << 27U;
inline constexpr Actions kRevokeRole = 1ULL << 28U;
inline constexpr Actions kViewRole = 1ULL << 29U;
// There too, or on the cluster.
inline constexpr Actions kCompact = 1ULL << 30U;
inline constexpr Actions kEnableSharding = 1ULL << 31U;
inline constexpr Actions kSplitChunk = 1ULL << 32U;
inline constexpr Actions kMoveChunk = 1ULL << 33U;
inline constexpr Actions kMoveCollection = 1ULL << 34U;
inline constexpr Actions kRefineShardKey = 1ULL << 35U;
inline constexpr Actions kUnshardCollection = 1ULL << 36U;
inline constexpr Actions kAnalyzeShardKey = 1ULL << 37U;
inline constexpr Actions kSplitVector = 1ULL << 38U;
inline constexpr Actions kClearJumboFlag = 1ULL << 39U;
inline constexpr Actions kBlockWrites = 1ULL << 40U;
// Only on the cluster.
inline constexpr Actions kServerStatus = 1ULL << 41U;
inline constexpr Actions kListDatabases = 1ULL << 42U;
inline constexpr Actions kListShards = 1ULL << 43U;
inline constexpr Actions kHostInfo = 1ULL << 44U;
inline constexpr Actions kGetCmdLineOpts = 1ULL << 45U;
inline constexpr Actions kReplSetGetStatus = 1ULL << 46U;
inline constexpr Actions kGetLog = 1ULL << 47U;
inline constexpr Actions kInprog = 1ULL << 48U;
inline constexpr Actions kKillOp = 1ULL << 49U;
inline constexpr Actions kKillAnyCursor = 1ULL << 50U;
inline constexpr Actions kKillAnySession = 1ULL << 51U;
inline constexpr Actions kAddShard = 1ULL << 52U;
inline constexpr Actions kRemoveShard = 1ULL << 53U;
inline constexpr Actions kConfigureReplicas = 1ULL << 54U;
inline constexpr Actions kStepDown = 1ULL << 55U;
inline constexpr Actions kSetSetting = 1ULL << 56U;
inline constexpr Actions kFinishUpgrade = 1ULL << 57U;
inline constexpr Actions kBackUp = 1ULL << 58U;
inline constexpr Actions kBlockQueries = 1ULL << 59U;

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
