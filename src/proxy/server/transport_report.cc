#include "proxy/server/transport_report.h"

#include <map>
#include <string>

namespace terrane::proxy {
namespace {

constexpr std::chrono::milliseconds kLoopsAnswer(300);

v1::RequestTransport::Kind KindOf(frames::Travel::Way way) {
  switch (way) {
    case frames::Travel::Way::kUnused:
      return v1::RequestTransport::NONE_YET;
    case frames::Travel::Way::kNoConnection:
      return v1::RequestTransport::GRPC;
    case frames::Travel::Way::kFrames:
      return v1::RequestTransport::FRAMES;
    case frames::Travel::Way::kWithinProcess:
      return v1::RequestTransport::WITHIN_PROCESS;
  }
  return v1::RequestTransport::NONE_YET;
}

}  // namespace

void AddTransports(const frames::Clients& frames, v1::StatusResponse* status) {
  std::map<std::string, frames::Travel> travels = frames.Travels(Clock::System()->Now() + kLoopsAnswer);
  for (const v1::Shard& shard : status->shards()) {
    if (shard.leader_endpoint().empty()) continue;
    const frames::Travel& travel = travels[shard.leader_endpoint()];
    v1::RequestTransport* transport = status->add_request_transports();
    transport->set_shard(shard.name());
    transport->set_endpoint(shard.leader_endpoint());
    transport->set_kind(KindOf(travel.way));
    transport->set_reason(travel.why);
  }
}

}  // namespace terrane::proxy
