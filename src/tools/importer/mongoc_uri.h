// Hands a connection string to libmongoc. No error contains the password. Internal to src/tools/importer.
#pragma once

#include <chrono>
#include <memory>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "tools/importer/mongoc_library.h"

namespace terrane::tools {

using MongocUri = std::unique_ptr<mongoc_uri_t, MongocDeleter<&MongocLibrary::uri_destroy>>;

// Errors begin with `label`. `password` is used if the URI names a user without one. `patience` limits the search for a
// server, unless the URI sets its own limits.
absl::StatusOr<MongocUri> ReadMongoUri(const std::string& text, std::string_view label, const std::string& password,
                                       std::chrono::milliseconds patience);

// Adds what libmongoc has logged on this thread since ReadMongoUri, such as an unreadable TLS file.
absl::Status WithMongocWarning(const absl::Status& status);

}  // namespace terrane::tools
