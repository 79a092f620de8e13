// Translates read preferences, read concerns and write concerns. Each is BSON, or empty for the default. Pure.
#pragma once

#include <string_view>

#include "absl/status/statusor.h"
#include "terrane/v1/common.pb.h"

namespace terrane::mongo {

absl::Status ReadOptionsOf(std::string_view preference, std::string_view concern, v1::ReadOptions* read);
// The drivers' specification of transactions demands an error for a `w` that no shard can have.
absl::StatusOr<v1::Durability> DurabilityOf(std::string_view concern, bool in_transaction = false);

}  // namespace terrane::mongo
