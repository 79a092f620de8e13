// The codes that MongoDB 8.0 has for one operator or stage and one cause. Pure.
#pragma once

#include <optional>

#include "common/base/mistake.h"
#include "proxy/mongo/protocol/error_table.h"

namespace terrane::mongo {

// nullopt: the error has a general code.
std::optional<Code> CodeOfMistake(const Mistake& mistake);

}  // namespace terrane::mongo
