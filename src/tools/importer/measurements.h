// The measurements of a MongoDB time series, as Terrane stores them. Pure.
//
// MongoDB makes a measurement anew for each read, with its fields in an order that can change. It need not have an `_id`.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "document/value.h"
#include "terrane/v1/metadata_state.pb.h"

namespace terrane::tools {

// Has `_id`, the time, the meta field, and then the others by their names. A missing `_id` becomes an ObjectId that follows
// from the rest, so each read gives the same one. The structure of `bson` must be valid.
std::string StoredMeasurement(std::string_view bson, const v1::TimeSeries& series);

// Whether the `_id` looks like one that StoredMeasurement has made.
bool IsDerivedId(document::ValueView id);

// The first four bytes of an ObjectId. Those of a bucket and of a derived `_id` are their time in seconds, modulo 2^32.
uint32_t SecondsIn(document::ValueView object_id);

}  // namespace terrane::tools
