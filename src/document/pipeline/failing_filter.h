// Internal: which parts of a filter can fail for a document. Only those that cannot may be checked for more documents than
// the pipeline says. The filters are valid.
#pragma once

#include <string>
#include <string_view>

namespace terrane::query {

// False: its expressions only compare fields and constants, and combine the results.
bool CanFail(std::string_view filter);

// The same filter with {$and: [{$expr: a}, {$expr: b}]} for each {$expr: {$and: [a, b]}} that all matches meet.
std::string WithSeparateExpressions(std::string_view filter);

}  // namespace terrane::query
