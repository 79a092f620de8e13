// The entry of one value of a global index, as its hidden collection stores it (docs/internals/global-indexes.md). Pure.
//
//   {_id: name, c: collection, k: shard key, i: id, n: takes, t: taken, f: left over since}
#pragma once

#include <chrono>
#include <string>
#include <string_view>

#include "common/base/ids.h"
#include "common/base/status.h"

namespace terrane::routing {

inline constexpr std::string_view kLeftoverSinceField = "f";
// For so long, an entry still leads a repeated write to the document that had its value, or shows that there was another one.
inline constexpr std::chrono::minutes kEntriesRemember{30};

struct GlobalEntry {
  // kDataLoss: it is damaged.
  static absl::StatusOr<GlobalEntry> Parse(std::string_view bson);
  // For a value that has no entry yet.
  std::string ToBson() const;
  // An update that gives the value to this entry's document.
  std::string Taking() const;
  // A filter that matches until a document takes the value again, and two updates for it.
  std::string Unchanged() const;
  std::string Relocating() const;
  static std::string Freeing(int64_t now_ms);

  bool Names(const GlobalEntry& other) const {
    return collection == other.collection && shard_key == other.shard_key && id == other.id;
  }
  bool operator==(const GlobalEntry&) const = default;

  std::string name;  // a hash of the value
  // If the collection has another id by now, it was resharded, and only `id` says where the document is.
  CollectionId collection;
  std::string shard_key;  // this field and the next: encoded
  std::string id;
  int64_t taken_ms = 0;
  int64_t takes = 1;
  bool is_leftover = false;
};

// The encoded shard key and id of the entry itself.
std::string KeyOfEntry(std::string_view name);
std::string IdOfEntry(std::string_view name);

}  // namespace terrane::routing
