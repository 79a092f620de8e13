// Resume keys for calls that return pages. A resume key names the last document of a page; the next page begins after
// it. It is the same on every shard, because the chunk may move between two pages. The proxy reads it too, because the
// chunk may be split.
//
//   length of the encoded shard key (4 bytes, big endian) · encoded shard key · encoded _id
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace terrane::routing {

struct ResumeKey {
  std::string_view shard_key;
  std::string_view id;
};

inline void AppendResume(std::string_view shard_key, std::string_view id, std::string* out) {
  for (int shift = 24; shift >= 0; shift -= 8) out->push_back(static_cast<char>(shard_key.size() >> shift));
  out->append(shard_key).append(id);
}

inline std::string EncodeResume(std::string_view shard_key, std::string_view id) {
  std::string result;
  AppendResume(shard_key, id, &result);
  return result;
}

// The result refers to `resume`. nullopt: `resume` is not a resume key.
inline std::optional<ResumeKey> DecodeResume(std::string_view resume) {
  if (resume.size() < 4) return std::nullopt;
  size_t size = 0;
  for (int i = 0; i < 4; ++i) size = size << 8 | static_cast<unsigned char>(resume[i]);
  if (size > resume.size() - 4) return std::nullopt;
  return ResumeKey{resume.substr(4, size), resume.substr(4 + size)};
}

}  // namespace terrane::routing
