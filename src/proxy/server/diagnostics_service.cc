#include "proxy/server/diagnostics_service.h"

#include <algorithm>

#include "cluster/health/ask_members.h"
#include "cluster/health/process_reports.h"
#include "cluster/health/survivors.h"
#include "net/rpc/any_method.h"
#include "net/rpc/reconnect.h"
#include "terrane/v1/diagnostics.stubs.h"

namespace terrane::proxy {
namespace {

constexpr std::chrono::milliseconds kTimeForSurvey(900);
constexpr std::chrono::seconds kTimeForProcess(3);

class DiagnosticsService final : public Forwarder<v1::Diagnostics> {
 public:
  using Forwarder::Forwarder;

  Reactor* SurveyReplicas(Context* context, const v1::SurveyReplicasRequest* in,
                          v1::SurveyReplicasResponse* out) override {
    return Run(context, in, out, &workers_);
  }
  Reactor* InspectProcess(Context* context, const v1::InspectProcessRequest* in, v1::ProcessReport* out) override {
    return Run(context, in, out, &workers_);
  }

 private:
  // Its own, because the others may all wait for the metadata service.
  Executor workers_{"diagnose", 4, 64};
};

}  // namespace

bool Diagnostics::Takes(const google::protobuf::Message& request) {
  return request.GetDescriptor() == v1::SurveyReplicasRequest::descriptor() ||
         request.GetDescriptor() == v1::InspectProcessRequest::descriptor();
}

bool Diagnostics::Knows(const std::string& endpoint) const {
  const std::shared_ptr<const routing::ChunkMap> map = routes_.Get();
  return std::ranges::count(metadata_.All(), endpoint) > 0 ||
         std::ranges::any_of(
             map->shards(), [&](const auto& shard) { return std::ranges::count(shard.second.replicas, endpoint) > 0; });
}

absl::Status Diagnostics::Run(const google::protobuf::Message& request, google::protobuf::Message* response) const {
  if (const auto* const inspect = dynamic_cast<const v1::InspectProcessRequest*>(&request)) {
    if (inspect->endpoint().empty()) {
      health::ReportOwnProcess(static_cast<v1::ProcessReport*>(response));
      return absl::OkStatus();
    }
    if (!Knows(inspect->endpoint())) return NotFound("this proxy knows no metadata node or replica at that address");
    grpc::ClientContext context;
    context.set_deadline(std::chrono::system_clock::now() + kTimeForProcess);
    const absl::Status status = rpc::FromGrpc(rpc::CallMethod(rpc::Reconnected(pool_.Get(inspect->endpoint())).get(),
                                                              &context, v1::GetProcessReportRequest(), response));
    // With UNAVAILABLE, the client would take this proxy for the silent one.
    return status.ok() ? status : FailedPrecondition(inspect->endpoint(), ": ", MessageOf(status));
  }
  std::vector<health::AskedMember> asked;
  for (std::string& endpoint : metadata_.All()) asked.push_back({"", std::move(endpoint), std::nullopt});
  const std::shared_ptr<const routing::ChunkMap> map = routes_.Get();
  size_t unasked = 0;
  for (const auto& [name, shard] : map->shards()) {
    if (asked.size() + shard.replicas.size() > health::kMostAskedMembers) {
      ++unasked;
      continue;
    }
    for (const std::string& endpoint : shard.replicas) asked.push_back({name, endpoint, std::nullopt});
  }
  health::AskMembers(&pool_, kTimeForSurvey, &asked);
  *static_cast<v1::SurveyReplicasResponse*>(response) = health::ViewOfSurvivors(asked, unasked);
  return absl::OkStatus();
}

std::unique_ptr<grpc::Service> MakeDiagnosticsService(const Forwarding& forwarding) {
  return std::make_unique<DiagnosticsService>(forwarding);
}

}  // namespace terrane::proxy
