// The option of a filter that says what happens if $expr cannot be computed for a document. It travels in the filter, so
// it reaches every place that runs one. Pure.
#pragma once

#include <string>
#include <string_view>

namespace terrane::document {

// "fail" or "skip". Pipelines regroup conditions, so it may also stand in $and; it holds for the whole filter.
inline constexpr std::string_view kExprErrorsOperator = "$exprErrors";

// Whether the operator stands at the top level, or in $and, $or or $nor. `filter` must be valid BSON, or empty.
bool FilterHas(std::string_view filter, std::string_view op);

// Adds {$exprErrors: "fail"}, unless the filter has made its choice.
std::string FailingOnErrors(std::string_view filter);

}  // namespace terrane::document
