#include "tools/cutover/mysql/mariadb_library.h"

#include <dlfcn.h>

#include <climits>
#include <cstdlib>
#include <filesystem>

#include "common/base/status.h"

namespace terrane::cutover {
namespace {

MariadbLibrary WithoutMariadb() {
  return {.status = FailedPrecondition("reading MySQL needs the package libmariadb3: ", dlerror())};
}

// The library would look for its plugins in the system, also when it comes from Terrane's archive.
std::string PluginsBeside(void* library) {
  char origin[PATH_MAX];
  if (std::getenv("MARIADB_PLUGIN_DIR") != nullptr || dlinfo(library, RTLD_DI_ORIGIN, origin) != 0) return "";
  const std::string folder = StrCat(origin, "/libmariadb3/plugin");
  std::error_code error;
  return std::filesystem::is_directory(folder, error) ? folder : "";
}

MariadbLibrary LoadMariadb() {
  void* const handle = dlopen("libmariadb.so.3", RTLD_NOW);
  if (handle == nullptr) return WithoutMariadb();
  MariadbLibrary library{.plugins = PluginsBeside(handle)};
#define TERRANE_MARIADB_LOAD(name)                                                                        \
  library.mysql_##name = reinterpret_cast<decltype(library.mysql_##name)>(dlsym(handle, "mysql_" #name)); \
  if (library.mysql_##name == nullptr) return WithoutMariadb();
  TERRANE_MARIADB_FUNCTIONS(TERRANE_MARIADB_LOAD)
#undef TERRANE_MARIADB_LOAD
  return library;
}

}  // namespace

const MariadbLibrary& Mariadb() {
  static const MariadbLibrary library = LoadMariadb();
  return library;
}

}  // namespace terrane::cutover
