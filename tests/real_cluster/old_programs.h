// The programs of released commits, which old_programs.sh provides.
#pragma once

#include <cstdint>
#include <filesystem>
#include <fstream>
#include <ostream>
#include <string>

namespace terrane::testing {

struct OldRelease {
  const char* commit;
  uint32_t feature_level;

  std::filesystem::path Programs() const { return std::filesystem::path(TERRANE_BINARY_DIR) / "releases" / commit; }

  // Empty: the programs are there.
  std::string WhyMissing() const {
    if (std::filesystem::exists(Programs() / "done")) return "";
    std::string why = "the old programs are missing; run this test with ./dev test -R";
    std::getline(std::ifstream(Programs() / "missing"), why);
    return why;
  }

  friend std::ostream& operator<<(std::ostream& out, const OldRelease& release) { return out << release.commit; }
};

inline constexpr OldRelease kOldReleases[] = {{"5bbd9fd", 1}, {"faaaf44", 11}, {"0913757", 19}, {"e06f74c", 20}};

}  // namespace terrane::testing
