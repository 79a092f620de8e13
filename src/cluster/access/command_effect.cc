#include "cluster/access/command_effect.h"

#include "net/rpc/status.h"
#include "terrane/v1/access.pb.h"
#include "terrane/v1/cluster.pb.h"
#include "terrane/v1/placement.pb.h"
#include "terrane/v1/workload.pb.h"

namespace terrane::access {
namespace {

template <typename... Requests>
bool HasTypeAmong(const google::protobuf::Message& request) {
  return ((request.GetDescriptor() == Requests::descriptor()) || ...);
}

bool OnlyLooks(const google::protobuf::Message& request) {
  if (const auto* const verify = dynamic_cast<const v1::VerifyCollectionRequest*>(&request)) return !verify->repair();
  const auto* const dry_run = request.GetDescriptor()->FindFieldByName("dry_run");
  return HasTypeAmong<v1::CheckRequest>(request) ||
         (dry_run != nullptr && request.GetReflection()->GetBool(request, dry_run));
}

}  // namespace

Effect EffectOf(const google::protobuf::Message& request, const Grants& grants) {
  if (OnlyLooks(request)) return Effect::kNone;
  if (HasTypeAmong<v1::CancelOperationRequest>(request))
    return grants.Allow({action::kKillOp}) ? Effect::kOnce : Effect::kNone;
  const bool sets_state =
      HasTypeAmong<v1::CreateIndexRequest, v1::ConfigureCollectionRequest, v1::ShardCollectionRequest,
                   v1::ReshardRequest, v1::SteerReshardingRequest, v1::SpreadCollectionRequest, v1::CompactRequest,
                   v1::SetSettingRequest, v1::FinishUpgradeRequest, v1::SetZoneRequest, v1::ConfigureBalancingRequest,
                   v1::PinChunkRequest, v1::TagShardRequest, v1::DrainShardsRequest, v1::AbortMigrationRequest,
                   v1::PauseMigrationRequest, v1::BlockQueryRequest, v1::ResetQueriesRequest, v1::UpdateUserRequest,
                   v1::ChangeRoleRequest>(request);
  return sets_state ? Effect::kOnce : Effect::kEachTime;
}

bool MayHaveTakenEffect(const absl::Status& result) {
  switch (result.code()) {
    case absl::StatusCode::kInvalidArgument:
    case absl::StatusCode::kNotFound:
    case absl::StatusCode::kAlreadyExists:
    case absl::StatusCode::kPermissionDenied:
    case absl::StatusCode::kUnauthenticated:
    case absl::StatusCode::kUnimplemented:
      return false;
    case absl::StatusCode::kFailedPrecondition:
      return rpc::ReasonOf(result) == v1::ErrorDetail::ENDED_BY_OPERATOR;
    default:
      return true;
  }
}

}  // namespace terrane::access
