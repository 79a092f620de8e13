// Measures how far other processes are away, by opening a connection to them now and then. It measures only those that
// someone asks about. Thread-safe.
#pragma once

#include <string>
#include <vector>

#include "common/base/distance.h"

namespace terrane::rpc {

// Never blocks. Begins a measurement in the background if the last one is old.
Distance KnownDistance(const std::string& endpoint);

// Waits until each endpoint has been tried once, but not for long.
void AwaitDistances(const std::vector<std::string>& endpoints);

}  // namespace terrane::rpc
