// Collections and their changes as MongoDB writes them, for drivers and for the events of change streams. Pure.
#pragma once

#include "cluster/routing/chunk_map.h"
#include "document/builder.h"
#include "document/schema_specs.h"
#include "terrane/v1/metadata_state.pb.h"

namespace terrane::proxy {

using document::IdIndex;
using document::kValidationActions;
using document::kValidationLevels;
using document::OptionsOf;
using document::SpecOf;

// For `operationDescription`.
document::Builder DescriptionOf(const v1::SchemaChange& change);
// Drivers know a collection by this id.
document::Value UuidOf(CollectionId id);

}  // namespace terrane::proxy
