#include "tools/cutover/terrane_gate.h"

#include <algorithm>

#include "tools/cutover/side_by_side.h"

namespace terrane::cutover {

absl::StatusOr<int64_t> GreatestGateNumber(client::Client& terrane,
                                           const std::function<bool(const std::string&)>& covers) {
  TERRANE_ASSIGN_OR_RETURN(const v1::ListCollectionsResponse list, terrane.ListCollections());
  uint64_t greatest = 0;
  for (const v1::CollectionInfo& info : list.collections()) {
    if (covers(info.collection().name())) greatest = std::max(greatest, info.collection().write_gate().number());
  }
  return static_cast<int64_t>(greatest);
}

absl::Status SetTerraneGates(client::Client& terrane, const std::vector<std::string>& collections,
                             const v1::WriteGate& gate) {
  // Both sides are closed meanwhile, and each call waits for the shards.
  constexpr size_t kGatesAtATime = 16;
  std::vector<absl::Status> refusals(collections.size());
  absl::Status status = SideBySide(collections.size(), kGatesAtATime, [&](size_t i) {
    v1::SetWriteGateRequest request;
    request.set_name(collections[i]);
    *request.mutable_gate() = gate;
    v1::SetWriteGateResponse response;
    refusals[i] = terrane.Administer(request, &response);
    return absl::IsNotFound(refusals[i]) || absl::IsFailedPrecondition(refusals[i]) ? absl::OkStatus() : refusals[i];
  });
  for (const absl::Status& refusal : refusals) status.Update(refusal);
  return status;
}

}  // namespace terrane::cutover
