#include "metadata/server/change_source_service.h"

#include "metadata/node.h"
#include "metadata/server/change_sources.h"
#include "rpc/unary.h"
#include "terrane/v1/changes.grpc.pb.h"

namespace terrane::metadata {
namespace {

constexpr std::chrono::seconds kTimeForSources(1);

absl::StatusOr<v1::ChangeSourcesResponse> SourcesNow(Node& node, const v1::ChangeSourcesRequest& request) {
  TERRANE_RETURN_IF_ERROR(node.CheckLeader());
  HybridClock& clock = node.command_times().clock();
  if (!clock.ObserveForeign(request.until())) {
    return rpc::WithReason(FailedPrecondition("the clock of the metadata service is ",
                                              clock.Ahead(request.until()).count(), " ms slow; the limit is ",
                                              HybridClock::kMaxAhead.count(), " ms: set the clocks of the machines"),
                           v1::ErrorDetail::CLOCK_AHEAD);
  }
  if (!node.command_times().AwaitUpTo(request.until(), kTimeForSources))
    return Unavailable("the log of the metadata service makes no progress");
  TERRANE_RETURN_IF_ERROR(node.Barrier(node.clock()->Now() + kTimeForSources));
  TERRANE_RETURN_IF_ERROR(Annotate(node.CheckLevel(kChangeStreamsLevel), "change streams"));
  const uint64_t from = request.from() == 0 ? UINT64_MAX : request.from();  // a new stream needs nothing of the past
  TERRANE_ASSIGN_OR_RETURN(v1::ChangeSourcesResponse sources, node.Read([&](const State& state) {
    return SourcesOfChanges(state, request.scope(), from);
  }));
  if (request.with_schemas()) {
    TERRANE_RETURN_IF_ERROR(Annotate(node.CheckLevel(kOptionsLevel), "expanded events"));
    TERRANE_RETURN_IF_ERROR(
        node.Read([&](const State& state) { return AddSchemaChanges(state, request.scope(), from, &sources); }));
  }
  // The times in the state may be later than this node's clock, if another node has led before.
  node.Read([&](const State& state) {
    clock.ObserveOwn(state.name_changes().empty() ? state.names_known_after()
                                                  : state.name_changes().back().hybrid_time());
  });
  sources.set_now(clock.Next());
  node.stream_readers().Note(std::min(from, sources.now()), node.clock()->Now());
  return sources;
}

class ChangeSourceService final : public v1::ChangeSources::CallbackService {
 public:
  ChangeSourceService(Node* node, Executor* executor) : node_(*node), executor_(executor) {}

  grpc::ServerUnaryReactor* Get(grpc::CallbackServerContext* context, const v1::ChangeSourcesRequest* request,
                                v1::ChangeSourcesResponse* response) override {
    return rpc::RunBlocking(context, executor_, [=, this](const rpc::Call&) -> absl::Status {
      TERRANE_ASSIGN_OR_RETURN(*response, SourcesNow(node_, *request));
      return absl::OkStatus();
    });
  }

 private:
  Node& node_;
  Executor* const executor_;
};

}  // namespace

std::unique_ptr<grpc::Service> MakeChangeSourceService(Node* node, Executor* executor) {
  return std::make_unique<ChangeSourceService>(node, executor);
}

}  // namespace terrane::metadata
