// The unary calls of the admin API, for requests that have passed the proxy's guard. The proxy answers those about logins
// and running requests itself, and passes the others on to the leader of the metadata service.
#pragma once

#include <google/protobuf/message.h>

#include <functional>
#include <string_view>

#include "cluster/access/guard.h"
#include "net/frames/call.h"
#include "proxy/route/route_refresher.h"
#include "proxy/server/workload_link.h"

namespace terrane::rpc {
class LeaderClient;
}
namespace terrane::v1 {
class StatusResponse;
}

namespace terrane::proxy {

class Diagnostics;
class Questions;

// Thread-safe.
class AdminCalls {
 public:
  // `complete_status` adds to each status what only this proxy knows; it may block. All must outlive this object.
  // `questions` is null if there are no other proxies.
  AdminCalls(rpc::LeaderClient* metadata, access::Guard* guard, RouteRefresher* refresher, WorkloadLink* workload,
             const Diagnostics* diagnostics, std::function<void(v1::StatusResponse*)> complete_status,
             Questions* questions = nullptr)
      : metadata_(*metadata),
        guard_(*guard),
        refresher_(*refresher),
        workload_(*workload),
        diagnostics_(*diagnostics),
        complete_status_(std::move(complete_status)),
        questions_(questions) {}

  // Calls the method that takes this type of request; `response` must have the type that it gives. `client` is the address
  // of the caller, for logins and the audit log.
  // Blocks, unless IsLocal. A request is repeated when the leader changes, if that does no harm.
  absl::Status Run(const frames::Call& call, std::string_view client, const google::protobuf::Message& request,
                   google::protobuf::Message* response);
  static bool IsLocal(const google::protobuf::Message& request);
  // Cluster.Verify or Cluster.Check. Blocks.
  absl::Status ListFindings(const frames::Call& call, const google::protobuf::Message& request,
                            std::vector<std::string>* findings);
  // Removes from one of their events what the user of the call may not read. An empty `collection` stands for all.
  static void HideInFinding(const frames::Call& call, std::string_view collection, google::protobuf::Message* event);

 private:
  // Until a proxy has heard of a reset of the queries, the leader drops those that it reports.
  void LetAllProxiesReport();
  absl::Status RunLocal(const frames::Call& call, std::string_view client, const google::protobuf::Message& request,
                        google::protobuf::Message* response);
  // Removes the quotes of documents that the user of the call may not read, and records the others in the audit log.
  absl::Status HideOrAudit(const frames::Call& call, std::string_view client, const google::protobuf::Message& request,
                           const absl::Status& result, google::protobuf::Message* response);
  // PassOn, without the collections, users and roles that the user of the call may not see.
  absl::Status PassOnForUser(const frames::Call& call, const google::protobuf::Message& request,
                             google::protobuf::Message* response);
  absl::Status PassOn(const frames::Call& call, const google::protobuf::Message& request,
                      google::protobuf::Message* response);

  rpc::LeaderClient& metadata_;
  access::Guard& guard_;
  RouteRefresher& refresher_;
  WorkloadLink& workload_;
  const Diagnostics& diagnostics_;
  const std::function<void(v1::StatusResponse*)> complete_status_;
  Questions* const questions_;
};

}  // namespace terrane::proxy
