// What the record of a resharding says about its collections (docs/operations/resharding.md). Pure.
#pragma once

#include "terrane/v1/metadata_state.pb.h"

namespace terrane::metadata {

// Whether the collection's chunks must stay as they are.
inline bool IsBeingResharded(const v1::Collection& collection) {
  const v1::Resharding::Stage stage = collection.resharding().stage();
  return collection.has_resharding() && collection.state() == v1::Collection::READY &&
         (stage <= v1::Resharding::SWITCHED || stage == v1::Resharding::CANCELLING);
}

inline bool IsBeforeSwitch(const v1::Resharding& resharding) {
  return resharding.stage() <= v1::Resharding::SWITCHING;
}

// Whether the collection that this one has replaced must not be removed yet.
inline bool KeepsOldDocuments(const v1::Collection& collection) {
  const v1::Resharding::Stage stage = collection.resharding().stage();
  return collection.state() == v1::Collection::READY &&
         (stage == v1::Resharding::SWITCHED || stage == v1::Resharding::KEEPING_OLD);
}

// Whether a resharding fills the collection.
inline bool IsBeingFilled(const v1::Collection& collection) {
  return collection.state() == v1::Collection::CREATING && collection.replaces() != 0 &&
         collection.replacement_move() == 0;
}

}  // namespace terrane::metadata
