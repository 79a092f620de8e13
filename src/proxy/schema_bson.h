// Options and indexes as MongoDB writes them, for drivers and for the events of change streams. Pure.
#pragma once

#include <array>
#include <string>
#include <string_view>

#include "document/builder.h"
#include "routing/chunk_map.h"
#include "terrane/v1/metadata_state.pb.h"

namespace terrane::proxy {

// By the numbers of v1::CollectionOptions.
inline constexpr std::array<std::string_view, 3> kValidationLevels = {"strict", "moderate", "off"};
inline constexpr std::array<std::string_view, 2> kValidationActions = {"error", "warn"};

// Drivers expect this index in every collection. They see it once, whether it is stored or not.
v1::Index IdIndex(const std::string& collation = "");
// {v, key, name, unique, ...}
std::string SpecOf(const v1::Index& index);
document::Builder OptionsOf(const v1::CollectionOptions& options);
// For `operationDescription`.
document::Builder DescriptionOf(const v1::SchemaChange& change);
// Drivers know a collection by this id.
document::Value UuidOf(CollectionId id);

}  // namespace terrane::proxy
