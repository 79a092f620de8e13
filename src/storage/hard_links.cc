#include "storage/hard_links.h"

#include <fstream>

namespace terrane::storage {

bool HasHardLinks(const std::filesystem::path& directory) {
  const std::filesystem::path file = directory / "link-probe";
  const std::filesystem::path link = directory / "link-probe.link";
  std::error_code ignored;
  std::error_code error;
  std::filesystem::remove(link, ignored);
  if (std::ofstream(file)) std::filesystem::create_hard_link(file, link, error);
  std::filesystem::remove(link, ignored);
  std::filesystem::remove(file, ignored);
  return !error || error == std::errc::no_space_on_device;
}

}  // namespace terrane::storage
