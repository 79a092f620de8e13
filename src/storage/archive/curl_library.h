// Loads libcurl when it is first needed.
//
// It brings some 20 other libraries along. If it were linked, every command would load them at its start.
#pragma once

#include <curl/curl.h>

#include "absl/status/status.h"

namespace terrane::archive {

#define TERRANE_CURL_FUNCTIONS(F) \
  F(easy_cleanup)                 \
  F(easy_getinfo)                 \
  F(easy_init)                    \
  F(easy_perform)                 \
  F(easy_reset)                   \
  F(easy_setopt)                  \
  F(easy_strerror)                \
  F(global_init)                  \
  F(slist_append)                 \
  F(slist_free_all)

// The member `easy_init` is the function curl_easy_init, and so on.
struct CurlLibrary {
  absl::Status status;                                                    // call the functions only if it is OK
#define TERRANE_CURL_MEMBER(name) decltype(&curl_##name) name = nullptr;  // NOLINT: `name` is declared
  TERRANE_CURL_FUNCTIONS(TERRANE_CURL_MEMBER)
#undef TERRANE_CURL_MEMBER
};

// Thread-safe.
const CurlLibrary& Curl();

}  // namespace terrane::archive
