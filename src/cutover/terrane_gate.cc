#include "cutover/terrane_gate.h"

#include <algorithm>

namespace terrane::cutover {

absl::StatusOr<int64_t> GreatestGateNumber(client::Client& terrane, const relational::Model& model) {
  TERRANE_ASSIGN_OR_RETURN(const v1::ListCollectionsResponse list, terrane.ListCollections());
  uint64_t greatest = 0;
  for (const v1::CollectionInfo& info : list.collections()) {
    const auto is_it = [&](const relational::Shape& shape) { return shape.collection == info.collection().name(); };
    if (std::any_of(model.shapes.begin(), model.shapes.end(), is_it))
      greatest = std::max(greatest, info.collection().write_gate().number());
  }
  return static_cast<int64_t>(greatest);
}

absl::Status SetTerraneGate(client::Client& terrane, const std::string& collection, uint64_t writer, bool closed) {
  v1::SetWriteGateRequest request;
  request.set_name(collection);
  request.mutable_gate()->set_number(writer);
  request.mutable_gate()->set_closed(closed);
  v1::SetWriteGateResponse response;
  return terrane.Administer(request, &response);
}

absl::Status SetTerraneGates(Sides sides, bool closed) {
  for (const relational::Shape& shape : sides.model.shapes)
    TERRANE_RETURN_IF_ERROR(SetTerraneGate(sides.terrane, shape.collection, sides.writer, closed));
  return absl::OkStatus();
}

}  // namespace terrane::cutover
