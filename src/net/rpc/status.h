// Converts errors between absl::Status and grpc::Status. A terrane.v1.ErrorDetail says exactly what happened.
//
// Within a process the detail is a payload of the absl::Status. Between processes it is in `grpc-status-details-bin`,
// in the form of google.rpc.Status. Pure, thread-safe.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "terrane/v1/common.pb.h"

namespace grpc {
class Status;
}

namespace terrane::rpc {

inline constexpr std::string_view kErrorDetailUrl = "type.googleapis.com/terrane.v1.ErrorDetail";

// Returns the status with this detail as its payload, which replaces an earlier detail. OK stays unchanged.
absl::Status WithDetail(absl::Status status, const v1::ErrorDetail& detail);
// For details that consist of a reason only.
absl::Status WithReason(absl::Status status, v1::ErrorDetail::Reason reason);

std::optional<v1::ErrorDetail> DetailOf(const absl::Status& status);
// UNKNOWN if there is no detail.
v1::ErrorDetail::Reason ReasonOf(const absl::Status& status);

// UNAVAILABLE with NOT_LEADER; `leader_endpoint` may be empty.
absl::Status NotLeader(std::string_view leader_endpoint);

// Cuts messages to 1 KiB and makes them valid UTF-8. A detail over 2 KiB loses the range of its route, whose keys may
// be long. So the status fits into the 8 KiB of metadata that clients accept by default.
grpc::Status ToGrpc(const absl::Status& status);
// If no server has answered, replaces gRPC's message by a plain one, such as "cannot connect: connection refused" or
// "no answer in time". The caller adds the server's name.
absl::Status FromGrpc(const grpc::Status& status);
// Whether the status has one of those plain messages: no server has answered.
bool NobodyAnswered(const absl::Status& status);
// Whether the request was not even sent, because there was no connection.
bool NothingWasSent(const absl::Status& status);
// Whether the other machine refuses connections: the process is not running, or not yet.
bool NobodyListens(const absl::Status& status);
// The kUnavailable status of a call that was not sent, because there was no connection in time.
absl::Status NoConnection(std::string_view why = "it is silent");

}  // namespace terrane::rpc
