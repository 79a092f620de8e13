// The rules of named time zones, from the system's files in TZDIR or /usr/share/zoneinfo. Thread-safe.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "absl/time/time.h"

namespace terrane::document {

// Also knows old names such as US/Eastern where the system has no file for them. nullopt: there is no such zone. The
// first use of a name reads its file.
std::optional<absl::TimeZone> LoadNamedZone(const std::string& name);

// The zones of all countries. Each call reads a file.
std::vector<std::string> NamesOfZones();

}  // namespace terrane::document
