#include "document/libraries.h"

#include <dlfcn.h>

#include <algorithm>
#include <string>
#include <system_error>

#include "absl/strings/numbers.h"
#include "absl/strings/strip.h"
#include "common/base/status.h"

#if __has_include(<unicode/uvernum.h>)
#include <unicode/uvernum.h>
#else
#define U_ICU_VERSION_MAJOR_NUM 0
#define U_ICU_VERSION_SHORT "0"
#endif

namespace terrane::document {
namespace {

struct OldLibraries {
  bool is_loaded = false;
  uint32_t icu_version = U_ICU_VERSION_MAJOR_NUM;
  void* icu = nullptr;  // null: the own one
  void* snowball = nullptr;
};

OldLibraries& Old() {
  static OldLibraries old;
  return old;
}

absl::StatusOr<void*> OpenLibrary(const std::filesystem::path& file, const std::string& function) {
  void* const handle = dlopen(file.c_str(), RTLD_NOW | RTLD_LOCAL);
  if (handle == nullptr) return InvalidArgument(dlerror());  // NOLINT(concurrency-mt-unsafe): no thread runs yet
  if (dlsym(handle, function.c_str()) == nullptr) return InvalidArgument(file.native(), " lacks ", function);
  return handle;
}

// Each part needs the ones before it. Once they are loaded, the system does not search for them.
absl::StatusOr<void*> OpenIcu(const std::filesystem::path& directory, uint32_t version) {
  TERRANE_RETURN_IF_ERROR(
      OpenLibrary(directory / StrCat("libicudata.so.", version), StrCat("icudt", version, "_dat")).status());
  TERRANE_RETURN_IF_ERROR(
      OpenLibrary(directory / StrCat("libicuuc.so.", version), StrCat("u_foldCase_", version)).status());
  return OpenLibrary(directory / StrCat("libicui18n.so.", version), StrCat("ucol_open_", version));
}

}  // namespace

absl::Status LoadOldLibraries(const std::filesystem::path& directory) {
  std::error_code error;
  bool has_icu = false;
  uint32_t other_icu = 0;
  std::filesystem::path snowball;
  for (std::filesystem::directory_iterator file(directory, error), end; !error && file != end; file.increment(error)) {
    const std::string name = file->path().filename();
    absl::string_view rest = name;
    if (rest == "libstemmer.so.0d") snowball = file->path();
    uint32_t version = 0;
    if (!absl::ConsumePrefix(&rest, "libicuuc.so.") || !absl::SimpleAtoi(rest, &version)) continue;
    has_icu = true;
    if (version != IcuVersionOf(Libraries::kOwn)) other_icu = std::max(other_icu, version);
  }
  if (error) return InvalidArgument(directory.native(), ": ", error.message());
  if (!has_icu && snowball.empty())
    return InvalidArgument(directory.native(), " has neither ICU (such as libicuuc.so.72) nor libstemmer.so.0d");
  OldLibraries old{.is_loaded = true};
  if (other_icu != 0) {
    old.icu_version = other_icu;
    TERRANE_ASSIGN_OR_RETURN(old.icu, OpenIcu(directory, other_icu));
  }
  if (!snowball.empty()) {
    TERRANE_ASSIGN_OR_RETURN(old.snowball, OpenLibrary(snowball, "sb_stemmer_new"));
  }
  Old() = old;
  return absl::OkStatus();
}

Libraries UsualLibraries() {
  return Old().is_loaded ? Libraries::kOld : Libraries::kOwn;
}

uint32_t IcuVersionOf(Libraries libraries) {
  return libraries == Libraries::kOld ? Old().icu_version : U_ICU_VERSION_MAJOR_NUM;
}

Libraries LibrariesWithIcu(uint32_t version) {
  // A process with a newer one names it if it gives the same sort keys as that of the cluster.
  const uint32_t own = IcuVersionOf(Libraries::kOwn);
  return version == own || (version > own && version != Old().icu_version) ? Libraries::kOwn : UsualLibraries();
}

void* FindInIcu(Libraries libraries, std::string_view name) {
  const std::string function = StrCat(name, "_", IcuVersionOf(libraries));
  if (libraries == Libraries::kOld && Old().icu != nullptr) return dlsym(Old().icu, function.c_str());
  static void* const own = dlopen("libicui18n.so." U_ICU_VERSION_SHORT, RTLD_NOW);
  return own == nullptr ? nullptr : dlsym(own, function.c_str());
}

void* FindInOldSnowball(const char* name) {
  return Old().snowball == nullptr ? nullptr : dlsym(Old().snowball, name);
}

}  // namespace terrane::document
