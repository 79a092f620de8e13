// Loads libmongoc when it is first needed.
//
// Debian's build initializes itself as soon as it is loaded, and creates /dev/shm/mongoc-PID. If it were linked, every
// command would do that, `terrane serve` would leave the file behind, and a later command with that PID would print a
// warning.
#pragma once

#include <mongoc/mongoc.h>

#include <string>

#include "absl/status/status.h"
#include "document/builder.h"

namespace terrane::tools {

#define TERRANE_MONGOC_FUNCTIONS(F)      \
  F(client_command_with_opts)            \
  F(client_destroy)                      \
  F(client_find_databases_with_opts)     \
  F(client_get_collection)               \
  F(client_get_database)                 \
  F(client_get_uri)                      \
  F(client_new_from_uri_with_error)      \
  F(client_pool_destroy)                 \
  F(client_pool_new_with_error)          \
  F(client_pool_pop)                     \
  F(client_pool_push)                    \
  F(client_pool_set_error_api)           \
  F(client_read_command_with_opts)       \
  F(client_select_server)                \
  F(client_session_abort_transaction)    \
  F(client_session_append)               \
  F(client_session_commit_transaction)   \
  F(client_session_destroy)              \
  F(client_session_get_lsid)             \
  F(client_session_start_transaction)    \
  F(client_set_error_api)                \
  F(client_start_session)                \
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
  F(read_concern_destroy)                \
  F(read_concern_new)                    \
  F(read_prefs_destroy)                  \
  F(read_prefs_new)                      \
  F(server_description_destroy)          \
  F(server_description_id)               \
  F(session_opts_destroy)                \
  F(session_opts_new)                    \
  F(session_opts_set_causal_consistency) \
  F(transaction_opts_destroy)            \
  F(transaction_opts_new)                \
  F(transaction_opts_set_read_concern)   \
  F(transaction_opts_set_read_prefs)     \
  F(transaction_opts_set_write_concern)  \
  F(uri_destroy)                         \
  F(uri_get_auth_mechanism)              \
  F(uri_get_database)                    \
  F(uri_get_password)                    \
  F(uri_get_username)                    \
  F(uri_has_option)                      \
  F(uri_new_with_error)                  \
  F(uri_set_appname)                     \
  F(uri_set_option_as_int32)             \
  F(uri_set_password)                    \
  F(write_concern_destroy)               \
  F(write_concern_new)                   \
  F(write_concern_set_wmajority)

// The member `uri_destroy` is the function mongoc_uri_destroy, and so on.
struct MongocLibrary {
  absl::Status status;                                                        // call the functions only if it is OK
#define TERRANE_MONGOC_MEMBER(name) decltype(&mongoc_##name) name = nullptr;  // NOLINT: `name` is declared
  TERRANE_MONGOC_FUNCTIONS(TERRANE_MONGOC_MEMBER)
#undef TERRANE_MONGOC_MEMBER
};

// The first call changes the environment, so make it before other threads start.
const MongocLibrary& Mongoc();

template <auto Destroy>
struct MongocDeleter {
  template <typename T>
  void operator()(T* object) const {
    (Mongoc().*Destroy)(object);
  }
};

// BSON as libmongoc takes it.
class MongocDocument {
 public:
  explicit MongocDocument(const document::Builder& fields) : bytes_(fields.Finish()) {
    bson_init_static(&bson_, reinterpret_cast<const uint8_t*>(bytes_.data()), bytes_.size());
  }
  MongocDocument(const MongocDocument&) = delete;
  MongocDocument& operator=(const MongocDocument&) = delete;
  const bson_t* get() const { return &bson_; }

 private:
  bson_t bson_;
  const std::string bytes_;
};

}  // namespace terrane::tools
