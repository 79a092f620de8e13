#include "proxy/mongo/rehearsal/checks.h"

#include "cluster/access/mongo_roles.h"
#include "document/pipeline/pipeline.h"
#include "document/validator.h"
#include "net/rpc/status.h"
#include "proxy/changes/change_merge.h"
#include "proxy/changes/event_fragments.h"
#include "proxy/mongo/admin.h"
#include "proxy/mongo/read/find_options.h"
#include "proxy/mongo/server/system_collections.h"
#include "proxy/mongo/sharding/config_writes.h"
#include "proxy/pipeline/merge_plan.h"
#include "proxy/write/write.h"

namespace terrane::mongo {
namespace {

absl::StatusOr<std::shared_ptr<const proxy::OpenCollection>> KnownOrImagined(const Command& command) {
  const auto map = command.shared.proxy.routes->Get();
  if (const routing::CollectionRoutes* const routes = map->FindCollection(command.collection)) {
    TERRANE_ASSIGN_OR_RETURN(const auto known, command.shared.proxy.catalog->Known(routes->id));
    if (known != nullptr) return known->without_key != nullptr ? known->without_key : known;
  }
  proxy::OpenCollection imagined;
  imagined.unsharded = true;
  return std::make_shared<const proxy::OpenCollection>(std::move(imagined));
}

}  // namespace

// A read is best checked by running it. But a reader of the oplog would wait.
absl::Status CheckFind(Command& command, CheckDepth* depth) {
  *depth = CheckDepth::kName;
  command.ReadCollection();
  TERRANE_RETURN_IF_ERROR(command.arguments.status());
  return RefuseOplog(command);
}

absl::Status CheckPlan(const Command& command, proxy::ListedStatement statement, CheckDepth* depth) {
  if (ShowsCluster(command)) {  // such a write stands for a change of settings
    *depth = CheckDepth::kName;
    return absl::OkStatus();
  }
  if (*depth == CheckDepth::kArguments) *depth = CheckDepth::kPlan;
  TERRANE_RETURN_IF_ERROR(RefuseView(command));
  TERRANE_ASSIGN_OR_RETURN(const auto collection, KnownOrImagined(command));
  std::string sort(statement.sort);
  FitNaturalOrder(command, &sort);
  statement.sort = sort;
  const proxy::Planning planning{*collection, v1::BSON, Clock::System()->Wall().count(),
                                 command.shared.proxy.routes->Get()->feature_level()};
  proxy::Write unused;
  return proxy::PlanWrite(planning, statement, std::nullopt, &unused);
}

absl::Status CheckStages(const Command& command, std::string_view stages) {
  const absl::StatusOr<query::Pipeline> pipeline = query::Pipeline::Parse(stages, Clock::System()->Wall().count());
  if (!pipeline.ok()) return rpc::WithReason(pipeline.status(), v1::ErrorDetail::BAD_FILTER);
  if (pipeline->output() == nullptr) return absl::OkStatus();
  TERRANE_ASSIGN_OR_RETURN(const auto collection, KnownOrImagined(command));
  return proxy::CheckCollationOfOutput(*pipeline->output(), pipeline->collation(), collection->collation);
}

absl::Status CheckStagesOfStream(std::string stages) {
  TERRANE_RETURN_IF_ERROR(proxy::TakeSplitStage(&stages).status());
  return proxy::ParseChangePipeline(stages, Clock::System()->Wall().count()).status();
}

absl::Status CheckQueriesIn(const v1::CollectionOptions& options) {
  if (!options.validator().empty())
    TERRANE_RETURN_IF_ERROR(document::Validator::Parse(options.validator(), {}).status());
  if (options.pipeline().empty()) return absl::OkStatus();
  return query::Pipeline::Parse(access::WithUserRoles(options.pipeline()), /*now_ms=*/1).status();
}

}  // namespace terrane::mongo
