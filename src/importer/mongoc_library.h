// Loads libmongoc when it is first needed.
//
// Debian's build initializes itself as soon as it is loaded, and creates /dev/shm/mongoc-PID. If it were linked, every
// command would do that, `terrane serve` would leave the file behind, and a later command with that PID would print a
// warning.
#pragma once

#include <mongoc/mongoc.h>

#include "absl/status/status.h"

namespace terrane::tools {

#define TERRANE_MONGOC_FUNCTIONS(F)      \
  F(client_destroy)                      \
  F(client_find_databases_with_opts)     \
  F(client_get_collection)               \
  F(client_get_database)                 \
  F(client_get_uri)                      \
  F(client_new_from_uri_with_error)      \
  F(client_read_command_with_opts)       \
  F(client_set_error_api)                \
  F(collection_destroy)                  \
  F(collection_estimated_document_count) \
  F(collection_find_indexes_with_opts)   \
  F(collection_find_with_opts)           \
  F(cursor_destroy)                      \
  F(cursor_error)                        \
  F(cursor_next)                         \
  F(database_destroy)                    \
  F(database_find_collections_with_opts) \
  F(init)                                \
  F(log_set_handler)                     \
  F(uri_destroy)                         \
  F(uri_get_auth_mechanism)              \
  F(uri_get_database)                    \
  F(uri_get_password)                    \
  F(uri_get_username)                    \
  F(uri_has_option)                      \
  F(uri_new_with_error)                  \
  F(uri_set_option_as_int32)             \
  F(uri_set_password)

// The member `uri_destroy` is the function mongoc_uri_destroy, and so on.
struct MongocLibrary {
  absl::Status status;                                                        // call the functions only if it is OK
#define TERRANE_MONGOC_MEMBER(name) decltype(&mongoc_##name) name = nullptr;  // NOLINT: `name` is declared
  TERRANE_MONGOC_FUNCTIONS(TERRANE_MONGOC_MEMBER)
#undef TERRANE_MONGOC_MEMBER
};

// The first call changes the environment, so make it before other threads start.
const MongocLibrary& Mongoc();

}  // namespace terrane::tools
