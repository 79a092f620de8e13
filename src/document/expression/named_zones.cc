#include "document/expression/named_zones.h"

#include <sys/stat.h>

#include <algorithm>
#include <cstdlib>
#include <fstream>
#include <map>
#include <sstream>

#include "absl/strings/ascii.h"

namespace terrane::document {
namespace {

std::string PathAmongZones(const std::string& name) {
  const char* folder = std::getenv("TZDIR");
  return std::string(folder != nullptr && *folder != 0 ? folder : "/usr/share/zoneinfo") + "/" + name;
}

// Abseil remembers every name that it was asked for, so ask it only for zones that exist, and in one spelling.
std::optional<absl::TimeZone> LoadZoneFile(const std::string& name) {
  const auto allowed = [](unsigned char c) {
    return absl::ascii_isalnum(c) || c == '_' || c == '/' || c == '+' || c == '-';
  };
  if (name.starts_with('/') || name.find("//") != std::string::npos || !std::ranges::all_of(name, allowed))
    return std::nullopt;
  struct stat file {};
  absl::TimeZone zone;
  if (::stat(PathAmongZones(name).c_str(), &file) != 0 || !S_ISREG(file.st_mode) || !absl::LoadTimeZone(name, &zone))
    return std::nullopt;
  return zone;
}

// Debian 13's tzdata has no files for old names, but still lists them, in lines like "L America/New_York US/Eastern".
std::map<std::string, std::string> ReadZoneLinks() {
  std::map<std::string, std::string> links;
  std::ifstream file(PathAmongZones("tzdata.zi"));
  for (std::string line, target, name; std::getline(file, line);) {
    if (line.starts_with("L ") && std::istringstream(line.substr(2)) >> target >> name) links[name] = target;
  }
  return links;
}

}  // namespace

std::optional<absl::TimeZone> LoadNamedZone(const std::string& name) {
  if (const std::optional<absl::TimeZone> zone = LoadZoneFile(name)) return zone;
  static const auto* links = new std::map<std::string, std::string>(ReadZoneLinks());
  const auto link = links->find(name);
  return link == links->end() ? std::nullopt : LoadZoneFile(link->second);
}

// Each line of zone.tab has a country, coordinates and the name of a zone.
std::vector<std::string> NamesOfZones() {
  std::ifstream table(PathAmongZones("zone.tab"));
  std::vector<std::string> names;
  for (std::string country, coordinates, name, rest; table >> country; std::getline(table, rest)) {
    if (!country.starts_with('#') && table >> coordinates >> name) names.push_back(name);
  }
  return names;
}

}  // namespace terrane::document
