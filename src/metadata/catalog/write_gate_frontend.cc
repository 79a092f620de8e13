#include "metadata/catalog/write_gate_frontend.h"

#include <algorithm>

#include "common/base/random.h"
#include "common/base/status.h"
#include "metadata/catalog/collection_frontend.h"
#include "metadata/catalog/index_backend.h"
#include "metadata/node.h"
#include "net/rpc/status.h"

namespace terrane::metadata {
namespace {

// Of one call, because this node may stop to lead while it waits. The client repeats the call.
constexpr std::chrono::seconds kWriteGatePatience(2);
// Leaves room to count on.
constexpr uint64_t kGreatestGateNumber = uint64_t{1} << 62;

}  // namespace

absl::StatusOr<v1::SetWriteGateResponse> SetWriteGate(Node& node, const IndexBackend& backend,
                                                      const v1::SetWriteGateRequest& request, MonotonicTime deadline) {
  if (!request.has_gate()) return InvalidArgument("gate is missing");
  TERRANE_RETURN_IF_ERROR(CheckGateNumber(request.gate().number(), "gate.number"));
  TERRANE_RETURN_IF_ERROR(node.Barrier(deadline));
  v1::MetadataCommand command;
  command.set_request_id(request.request_id().empty() ? NewUniqueBytes() : request.request_id());
  command.mutable_set_write_gate()->set_collection(request.name());
  *command.mutable_set_write_gate()->mutable_gate() = request.gate();
  command.mutable_set_write_gate()->mutable_gate()->clear_closed_by();  // no step would open it
  const absl::StatusOr<v1::CommandResult> result = node.Commit(std::move(command), deadline);
  if (absl::IsNotFound(result.status())) return NoSuchCollection(node, request.name());
  TERRANE_RETURN_IF_ERROR(result.status());
  const CollectionId id(result->collection().id());
  if (!backend.AwaitShards(id, result->collection().schema_revision(),
                           std::min<MonotonicTime>(deadline, node.clock()->Now() + kWriteGatePatience))) {
    const std::string why = backend.Progress(id).value_or(IndexProgress()).waiting;
    return Unavailable("not all shards of ", request.name(), " have the new write gate yet", why.empty() ? "" : ": ",
                       why);
  }
  v1::SetWriteGateResponse response;
  *response.mutable_gate() = result->collection().write_gate();
  return response;
}

absl::Status CheckGateNumber(uint64_t number, std::string_view field) {
  return number <= kGreatestGateNumber ? absl::OkStatus() : InvalidArgument(field, " must not be above 2^62");
}

absl::Status CheckNotClosed(const Node& node, const std::string& name, uint64_t writer, const std::string& request_id) {
  const bool closed = node.Read([&](const State& state) {
    const State::CollectionEntry* const entry = state.FindCollection(name);
    if (entry == nullptr) return false;
    const v1::WriteGate& gate = entry->record.write_gate();
    // The state itself knows what a step allows.
    return gate.closed() && gate.closed_by().empty() && gate.number() != writer && !state.ResultOf(request_id);
  });
  if (!closed) return absl::OkStatus();
  return rpc::WithReason(FailedPrecondition(name, " is closed to writes, by a cutover or by hand. To drop, rename or ",
                                            "replace it, first: terrane collection open ", name),
                         v1::ErrorDetail::WRITES_CLOSED);
}

}  // namespace terrane::metadata
