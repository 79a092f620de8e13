#include "metadata/server/change_source_service.h"

#include "metadata/node.h"
#include "metadata/server/change_sources.h"
#include "metadata/server/concerned_shards.h"
#include "net/rpc/unary.h"
#include "terrane/v1/changes.stubs.h"

namespace terrane::metadata {
namespace {

constexpr std::chrono::seconds kTimeForSources(1);

// When this returns, the state has all commands up to `time`. Later ones get later times.
absl::Status CloseTime(Node& node, uint64_t time) {
  TERRANE_RETURN_IF_ERROR(node.CheckLeader());
  HybridClock& clock = node.command_times().clock();
  if (!clock.ObserveForeign(time)) {
    return rpc::WithReason(FailedPrecondition("the clock of the metadata service is ", clock.Ahead(time).count(),
                                              " ms slow; the limit is ", HybridClock::kMaxAhead.count(),
                                              " ms: set the clocks of the machines"),
                           v1::ErrorDetail::CLOCK_AHEAD);
  }
  if (!node.command_times().AwaitUpTo(time, kTimeForSources))
    return Unavailable("the log of the metadata service makes no progress");
  TERRANE_RETURN_IF_ERROR(node.Barrier(node.clock()->Now() + kTimeForSources));
  return Annotate(node.CheckLevel(kChangeStreamsLevel), "change streams");
}

absl::Status Report(const RecentCommands& recent, uint64_t after, v1::WatchChangesResponse* response) {
  if (recent.stopped()) return Unavailable("this node of the metadata service is stopping");
  for (RecentCommands::Change& change : recent.After(after)) {
    v1::WatchChangesResponse::Changed& one = *response->add_changed();
    one.set_name(std::move(change.name));
    one.set_time(change.time);
  }
  return absl::OkStatus();
}

absl::StatusOr<v1::ChangeSourcesResponse> SourcesNow(Node& node, ConcernedShards& concerned,
                                                     const v1::ChangeSourcesRequest& request) {
  TERRANE_RETURN_IF_ERROR(CloseTime(node, request.until()));
  HybridClock& clock = node.command_times().clock();
  const uint64_t from = request.from() == 0 ? UINT64_MAX : request.from();  // a new stream needs nothing of the past
  const auto read = [&](const State& state) {
    absl::StatusOr<v1::ChangeSourcesResponse> all = SourcesOfChanges(state, request.scope(), from);
    // Otherwise any shard may have had a part of the scope since then.
    if (all.ok() && !node.machine().recent_commands().Concern(request.scope(), from)) {
      all->set_settled(true);
      if (!request.scope().empty()) concerned.KeepIn(state, &*all);
    }
    return all;
  };
  TERRANE_ASSIGN_OR_RETURN(v1::ChangeSourcesResponse sources, node.Read(read));
  if (request.with_schemas()) {
    TERRANE_RETURN_IF_ERROR(Annotate(node.CheckLevel(kOptionsLevel), "expanded events"));
    TERRANE_RETURN_IF_ERROR(
        node.Read([&](const State& state) { return AddSchemaChanges(state, request.scope(), from, &sources); }));
  }
  if (request.with_catalog()) {
    TERRANE_RETURN_IF_ERROR(Annotate(node.CheckLevel(kVersion02Level), "backups by the shards"));
    TERRANE_RETURN_IF_ERROR(
        node.Read([&](const State& state) { return AddCatalogChanges(state, from, request.until(), &sources); }));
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
      TERRANE_ASSIGN_OR_RETURN(*response, SourcesNow(node_, concerned_, *request));
      return absl::OkStatus();
    });
  }

  grpc::ServerUnaryReactor* Watch(grpc::CallbackServerContext* context, const v1::WatchChangesRequest* request,
                                  v1::WatchChangesResponse* response) override {
    RecentCommands* const recent = &node_.machine().recent_commands();
    if (request->until() != 0) {
      return rpc::RunBlocking(context, executor_, [=, this](const rpc::Call&) -> absl::Status {
        TERRANE_RETURN_IF_ERROR(CloseTime(node_, request->until()));
        node_.stream_readers().Note(request->after() + 1, node_.clock()->Now());
        return Report(*recent, request->after(), response);
      });
    }
    return rpc::RunUnary(context, nullptr, [=](const rpc::Call& call, const rpc::Done& done) {
      recent->Await(
          request->caller(), request->after(), [&call] { return call.cancelled(); },
          [=] { done(Report(*recent, request->after(), response)); });
    });
  }

 private:
  Node& node_;
  Executor* const executor_;
  ConcernedShards concerned_;
};

}  // namespace

std::unique_ptr<grpc::Service> MakeChangeSourceService(Node* node, Executor* executor) {
  return std::make_unique<ChangeSourceService>(node, executor);
}

}  // namespace terrane::metadata
