#include "storage/archive/curl_library.h"

#include <dlfcn.h>

#include "common/base/status.h"

namespace terrane::archive {
namespace {

CurlLibrary WithoutCurl(const char* cause) {
  return {.status = FailedPrecondition("s3:// needs the package libcurl4: ", cause)};
}

CurlLibrary LoadCurl() {
  void* const handle = dlopen("libcurl.so.4", RTLD_NOW);
  if (handle == nullptr) return WithoutCurl(dlerror());
  CurlLibrary library;
#define TERRANE_CURL_LOAD(name)                                                          \
  library.name = reinterpret_cast<decltype(library.name)>(dlsym(handle, "curl_" #name)); \
  if (library.name == nullptr) return WithoutCurl(dlerror());
  TERRANE_CURL_FUNCTIONS(TERRANE_CURL_LOAD)
#undef TERRANE_CURL_LOAD
  const CURLcode code = library.global_init(CURL_GLOBAL_DEFAULT);
  return code == CURLE_OK ? library : WithoutCurl(library.easy_strerror(code));
}

}  // namespace

const CurlLibrary& Curl() {
  static const CurlLibrary library = LoadCurl();
  return library;
}

}  // namespace terrane::archive
