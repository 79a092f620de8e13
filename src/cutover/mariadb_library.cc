#include "cutover/mariadb_library.h"

#include <dlfcn.h>

#include "common/status.h"

namespace terrane::cutover {
namespace {

MariadbLibrary WithoutMariadb() {
  return {.status = FailedPrecondition("reading MySQL needs the package libmariadb3: ", dlerror())};
}

MariadbLibrary LoadMariadb() {
  void* const handle = dlopen("libmariadb.so.3", RTLD_NOW);
  if (handle == nullptr) return WithoutMariadb();
  MariadbLibrary library;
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
