// The file that says what a cutover takes from MongoDB (docs/operations/from-mongodb.md). Pure.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"

namespace terrane::cutover::mongodb {

// The tool's own database, on both sides.
inline constexpr char kOwnDatabase[] = "terrane_cutover";

// Where Terrane keeps what others have written to MongoDB after the switch.
inline constexpr char kForeignWrites[] = "terrane_cutover.foreign_writes";

inline std::string_view DatabaseIn(std::string_view collection) {
  return collection.substr(0, collection.find('.'));
}

struct Plan {
  std::string source;  // the URI
  std::string name = "mongodb";
  std::set<std::string, std::less<>> databases;  // empty: all
  // Such as "blog", "shop.metrics", "shop.orders index total_1" and "user admin.bob".
  std::set<std::string, std::less<>> leave_out;
  bool users = false;
  bool write_block = true;  // false: the operator stops the writers
  int64_t workers = 4;
  int64_t slow_ms = 20;
  int64_t oplog_minutes = 60;

  bool CoversDatabase(std::string_view database) const;
  // `collection` is DATABASE.COLLECTION.
  bool Covers(std::string_view collection) const;
};

// Whether the file is meant for a MongoDB, even if it has mistakes.
bool IsPlan(std::string_view json);
// kInvalidArgument names the setting and what was expected there.
absl::StatusOr<Plan> ParsePlan(std::string_view json);
std::string PlanText(const Plan& plan);
// Equal for plans that copy and close the same.
int64_t FingerprintOf(const Plan& plan);

}  // namespace terrane::cutover::mongodb
