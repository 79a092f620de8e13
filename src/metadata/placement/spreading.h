// Spreads unsharded collections, and sets what the balancer may do with a collection. Functions with a deadline block.
#pragma once

#include <string>

#include "metadata/placement/survey.h"
#include "terrane/v1/placement.pb.h"

namespace terrane::metadata {

// Of an unsharded collection: "it is capped". Empty: the balancer may spread it.
std::string WhyBalancerKeepsWhole(const v1::Collection& collection);

// For the balancer. kAborted: the collection has changed since it was `seen`.
// `field`: by whose hash it spreads; empty: by ranges of `_id`.
absl::Status SpreadAsPlanned(Node& node, const v1::Collection& seen, const std::string& field, const std::string& note,
                             MonotonicTime deadline);
// By hand, so neither the settings nor the collection's BalancingOptions count. It may be repeated.
absl::StatusOr<v1::SpreadCollectionResponse> SpreadByHand(Node& node, const QueriesOfCollection& queries_of,
                                                          const v1::SpreadCollectionRequest& request,
                                                          MonotonicTime deadline);
absl::StatusOr<v1::PlanArrivalResponse> PlanArrivalNow(Node& node, Surveyor& surveyor,
                                                       const v1::PlanArrivalRequest& request, MonotonicTime deadline);
absl::StatusOr<v1::ConfigureBalancingResponse> SetBalancingOptions(Node& node,
                                                                   const v1::ConfigureBalancingRequest& request,
                                                                   MonotonicTime deadline);

// As the state has it now.
absl::StatusOr<v1::Collection> CollectionToPlace(Node& node, const std::string& name);

}  // namespace terrane::metadata
