#include "tools/importer/mongoc_uri.h"

#include <algorithm>
#include <limits>

#include "common/base/status.h"
#include "tools/importer/mongo_uri.h"

namespace terrane::tools {
namespace {

// The last warning of libmongoc. It reports unknown options of a URI and unreadable TLS files only in this way.
thread_local std::string mongoc_warning;

void KeepMongocWarning(mongoc_log_level_t level, const char*, const char* message, void*) {
  if (level <= MONGOC_LOG_LEVEL_WARNING) mongoc_warning = message;
}

absl::StatusOr<MongocUri> ParseSourceUri(const std::string& text, std::string_view label) {
  if (!IsMongoUri(text)) {
    return InvalidArgument(label, ": expected mongodb://HOST:PORT or mongodb+srv://HOST");
  }
  // libmongoc would take a part of such a password for a host or an option, and name it in its errors.
  const size_t hosts = text.find("//") + 2;
  const size_t first_at = text.find('@');
  if (first_at != std::string::npos && (first_at > text.find_first_of("/?", hosts) ||
                                        text.find('@', first_at + 1) < text.find('=', text.find('?', hosts)))) {
    return InvalidArgument(label, ": in a user name, password or option, write @ as %40, / as %2F and ? as %3F");
  }
  bson_error_t error;
  MongocUri uri(Mongoc().uri_new_with_error(text.c_str(), &error));
  if (uri != nullptr && mongoc_warning.empty()) return uri;
  // libmongoc's messages quote values, so they are not shown if the URI may contain a secret.
  const bool secret = first_at != std::string::npos || strcasestr(text.c_str(), "password") != nullptr ||
                      strcasestr(text.c_str(), "token") != nullptr;
  if (secret && (uri == nullptr || !mongoc_warning.starts_with("Unsupported URI option"))) {
    return InvalidArgument(
        label,
        ": expected mongodb://USER:PASSWORD@HOST:PORT/DATABASE?OPTION=VALUE. In a password, write : as %3A and % "
        "as %25. For details, try the URI without user and passwords");
  }
  return InvalidArgument(label, ": ", uri == nullptr ? error.message : mongoc_warning.c_str());
}

// libmongoc 1.23 crashes in SCRAM, its default mechanism, if there is no password.
absl::Status CompletePassword(mongoc_uri_t* uri, std::string_view label, const std::string& password) {
  const char* const given = Mongoc().uri_get_password(uri);
  if (Mongoc().uri_get_username(uri) == nullptr || (given != nullptr && *given != '\0')) return absl::OkStatus();
  if (!password.empty()) {
    if (Mongoc().uri_set_password(uri, password.c_str())) return absl::OkStatus();
    return InvalidArgument("TERRANE_SOURCE_PASSWORD is not UTF-8");
  }
  const char* const mechanism = Mongoc().uri_get_auth_mechanism(uri);
  if (mechanism != nullptr && strcasestr(mechanism, "SCRAM") == nullptr) return absl::OkStatus();
  return InvalidArgument(label, " names a user without a password. Set TERRANE_SOURCE_PASSWORD");
}

}  // namespace

absl::StatusOr<MongocUri> ReadMongoUri(const std::string& text, std::string_view label, const std::string& password,
                                       std::chrono::milliseconds patience) {
  TERRANE_RETURN_IF_ERROR(Mongoc().status);
  Mongoc().log_set_handler(KeepMongocWarning, nullptr);
  mongoc_warning.clear();
  TERRANE_ASSIGN_OR_RETURN(MongocUri uri, ParseSourceUri(text, label));
  TERRANE_RETURN_IF_ERROR(CompletePassword(uri.get(), label, password));
  const auto limit = static_cast<int32_t>(std::min<int64_t>(patience.count(), std::numeric_limits<int32_t>::max()));
  for (const char* option : {MONGOC_URI_CONNECTTIMEOUTMS, MONGOC_URI_SERVERSELECTIONTIMEOUTMS}) {
    if (!Mongoc().uri_has_option(uri.get(), option)) Mongoc().uri_set_option_as_int32(uri.get(), option, limit);
  }
  return uri;
}

absl::Status WithMongocWarning(const absl::Status& status) {
  return mongoc_warning.empty() ? status : MakeStatus(status.code(), MessageOf(status), "; ", mongoc_warning);
}

}  // namespace terrane::tools
