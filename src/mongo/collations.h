// The option `collation` of commands. Pure.
#pragma once

#include <initializer_list>
#include <string>
#include <string_view>

#include "document/collation.h"
#include "mongo/arguments.h"

namespace terrane::mongo {

// Mistakes go to `arguments`.
document::Collation ReadCollation(Arguments& arguments);

// A collation holds for filters, sort orders and pipelines. This refuses it if one of the other options, such as an update or a
// projection, has an operator that compares values.
void RefuseComparisons(document::Collation collation, Arguments& arguments,
                       std::initializer_list<std::string_view> names);

// The array of stages with the collation.
std::string WithCollation(document::Collation collation, std::string_view stages);

}  // namespace terrane::mongo
