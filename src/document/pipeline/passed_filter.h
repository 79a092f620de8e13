// Internal: takes the filter of a $match through a step that renames fields or reads another collection. The filters
// have no $expr.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "document/pipeline/step.h"

namespace terrane::query {

// The filter that, before the step, has the effect of `filter` after it. nullopt: none is known.
std::optional<std::string> FilterBeforeRenaming(const Step& step, std::string_view filter);

// For a filter whose fields all lie in the object at `path`: the same for that object.
std::optional<std::string> FilterInside(std::string_view path, std::string_view filter);

// Appends a $match to the pipeline of a $lookup or $unionWith. False: the step stays as it is.
bool FilterOtherCollection(std::string_view filter, int64_t now_ms, Step* step);

}  // namespace terrane::query
