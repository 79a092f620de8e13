// Which names a collection may have.
#pragma once

#include <string>

#include "common/base/status.h"
#include "common/base/utf8.h"

namespace terrane {

inline constexpr size_t kMaxCollectionNameBytes = 255;

// kInvalidArgument says what is wrong.
inline absl::Status CheckCollectionName(const std::string& name) {
  const size_t dot = name.find('.');
  if (dot == std::string::npos || dot == 0 || dot + 1 == name.size()) {
    return InvalidArgument("\"", name, "\" is not a collection name; write database.collection");
  }
  if (name.size() > kMaxCollectionNameBytes) {
    return InvalidArgument("a collection's name has at most ", kMaxCollectionNameBytes, " bytes, this one has ",
                           name.size());
  }
  if (!IsUtf8(name)) return InvalidArgument("a collection's name must be UTF-8");
  for (size_t i = 0; i < name.size(); ++i) {
    const auto c = static_cast<unsigned char>(name[i]);
    if (c == '$' || c == 0) return InvalidArgument("a collection's name must not contain $ or NUL");
    if (i < dot && (c <= ' ' || c == '/' || c == '\\' || c == '"' || c == 0x7f))
      return InvalidArgument("a database's name must not contain spaces, control characters or any of $ / \\ \"");
  }
  return absl::OkStatus();
}

}  // namespace terrane
