// The cluster setting that decides how MongoDB's drivers are answered where version 0.1 differs from MongoDB.
//
// Only a new cluster sets it by itself. So upgraded clusters and their backups, which lack it, keep their answers.
// Read it where a request enters, and turn it into options of that request. Shards never see it.
#pragma once

#include <cstdint>
#include <string_view>

namespace terrane {

inline constexpr char kCompatibilitySetting[] = "compatibility";
inline constexpr char kCompatibleWithVersion01[] = "0.1";
inline constexpr char kCompatibleWithMongoDb[] = "mongodb";

enum class Compatibility : uint8_t {
  kVersion01,
  kMongoDb,  // only from kVersion02Level on
};

// `setting` is empty if it is not set.
inline Compatibility CompatibilityFrom(std::string_view setting) {
  return setting == kCompatibleWithMongoDb ? Compatibility::kMongoDb : Compatibility::kVersion01;
}

}  // namespace terrane
