// What terraneCheck calls in the place of a command. A check stands beside its command, and shares the code that reads and
// plans it. It is no coroutine, so it can await neither a shard nor the metadata service. It must change only its arguments.
#pragma once

#include "proxy/mongo/command.h"
#include "proxy/write/write_list.h"

namespace terrane::mongo {

enum class CheckDepth {
  kName,       // and the options that all commands have
  kArguments,  // all fields are parsed
  kPlan,       // the statements are planned for their collection
};

// `depth` is kArguments at first.
absl::Status CheckFind(Command& command, CheckDepth* depth);
absl::Status CheckInsert(Command& command, CheckDepth* depth);
absl::Status CheckUpdate(Command& command, CheckDepth* depth);
absl::Status CheckDelete(Command& command, CheckDepth* depth);
absl::Status CheckFindAndModify(Command& command, CheckDepth* depth);
absl::Status CheckBulkWrite(Command& command, CheckDepth* depth);
absl::Status CheckAggregate(Command& command, CheckDepth* depth);
absl::Status CheckCreateIndexes(Command& command, CheckDepth* depth);
absl::Status CheckCreate(Command& command, CheckDepth* depth);
absl::Status CheckCollMod(Command& command, CheckDepth* depth);

// Their steps, all for command.collection. A missing one counts as new and unsharded.
struct Writes;
absl::Status CheckPlans(const Command& command, const Writes& writes, CheckDepth* depth);
absl::Status CheckPlan(const Command& command, proxy::ListedStatement statement, CheckDepth* depth);
absl::Status CheckStages(const Command& command, std::string_view stages);
absl::Status CheckChangeStream(const Command& command, std::string_view pipeline);
absl::Status CheckStagesOfStream(std::string stages);
absl::Status CheckQueriesIn(const v1::CollectionOptions& options);

}  // namespace terrane::mongo
