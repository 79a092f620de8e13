#include "document/server_timestamps.h"

#include <algorithm>

#include "document/builder.h"

namespace terrane::document {
namespace {

bool AsksForTimestamp(const Field& field, std::span<const std::string> shard_key) {
  return field.value.type() == Type::kTimestamp && field.value.AsTimestamp() == 0 && field.name != "_id" &&
         std::ranges::find(shard_key, field.name) == shard_key.end();
}

}  // namespace

bool HasEmptyTimestamps(std::string_view bson, std::span<const std::string> shard_key) {
  for (const Field& field : Fields(bson)) {
    if (AsksForTimestamp(field, shard_key)) return true;
  }
  return false;
}

std::optional<std::string> FillEmptyTimestamps(std::string_view bson, std::span<const std::string> shard_key,
                                               const NextTimestamp& next_timestamp) {
  if (!HasEmptyTimestamps(bson, shard_key)) return std::nullopt;
  Builder filled;
  for (const Field& field : Fields(bson)) {
    if (AsksForTimestamp(field, shard_key)) {
      filled.Append(field.name, next_timestamp());
    } else {
      filled.AppendElement(field.element);
    }
  }
  return filled.Finish();
}

}  // namespace terrane::document
