#include "tools/importer/mongoc_library.h"

#include <dlfcn.h>

#include <cstdlib>

#include "common/base/status.h"

namespace terrane::tools {
namespace {

MongocLibrary WithoutMongoc() {
  return {.status = FailedPrecondition("a MongoDB source needs the package libmongoc-1.0-0: ", dlerror())};
}

MongocLibrary LoadMongoc() {
  setenv("MONGOC_DISABLE_SHM", "1", /*overwrite=*/0);
  void* const handle = dlopen("libmongoc-1.0.so.0", RTLD_NOW);
  if (handle == nullptr) return WithoutMongoc();
  MongocLibrary library;
#define TERRANE_MONGOC_LOAD(name)                                                          \
  library.name = reinterpret_cast<decltype(library.name)>(dlsym(handle, "mongoc_" #name)); \
  if (library.name == nullptr) return WithoutMongoc();
  TERRANE_MONGOC_FUNCTIONS(TERRANE_MONGOC_LOAD)
#undef TERRANE_MONGOC_LOAD
  library.init();
  return library;
}

}  // namespace

const MongocLibrary& Mongoc() {
  static const MongocLibrary library = LoadMongoc();
  return library;
}

}  // namespace terrane::tools
