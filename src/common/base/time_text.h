// Writes a point in time for people.
#pragma once

#include <array>
#include <chrono>
#include <ctime>
#include <string>

namespace terrane {

// "2026-01-31 12:00:00 UTC"
inline std::string UtcText(std::chrono::milliseconds since_epoch) {
  const std::time_t seconds = std::chrono::duration_cast<std::chrono::seconds>(since_epoch).count();
  std::tm parts = {};
  std::array<char, 64> text{};
  if (gmtime_r(&seconds, &parts) == nullptr) return "an unknown date";
  return {text.data(), std::strftime(text.data(), text.size(), "%Y-%m-%d %H:%M:%S UTC", &parts)};
}

}  // namespace terrane
