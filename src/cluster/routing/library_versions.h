// Names the ICU and the Snowball of this process, so that the cluster can compare them.
#pragma once

#include "document/libraries.h"
#include "document/search/text_library.h"
#include "terrane/v1/metadata_state.pb.h"

namespace terrane::routing {

inline v1::LibraryVersions OwnLibraryVersions() {
  v1::LibraryVersions own;
  own.set_icu(document::IcuVersionOf(document::Libraries::kOwn));
  if (document::text_library != nullptr) own.set_text(document::text_library->fingerprint(document::Libraries::kOwn));
  return own;
}

inline bool AreSameLibraries(const v1::LibraryVersions& a, const v1::LibraryVersions& b) {
  return a.icu() == b.icu() && a.text() == b.text();
}

}  // namespace terrane::routing
