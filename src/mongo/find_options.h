// Sort orders and hints as drivers write them. Pure.
#pragma once

#include <string>

#include "mongo/arguments.h"

namespace terrane::mongo {

// The field `sort` as BSON; empty: none. Documents are stored by key and not by age, so {$natural: -1} becomes {_id: -1}.
std::string ReadSort(Arguments& arguments);

// The field `hint` as FindRequest takes it. A hint that names an index by its key is ignored, which changes no result.
std::string ReadHint(Arguments& arguments);

}  // namespace terrane::mongo
