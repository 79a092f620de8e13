// Changes several settings of the cluster for one command of a driver.
#pragma once

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "proxy/mongo/command.h"

namespace terrane::mongo {

// `changes` has names and values, all of drivers.* or all of balancer.*. From feature level 21 on they change in one step, so
// the values of two commands do not mix. kAborted: the first setting does not have the value `expected`; nothing has changed.
Task ChangeSettings(Command& command, const std::vector<std::pair<std::string, std::string>>& changes,
                    const std::optional<std::string>& expected);

}  // namespace terrane::mongo
