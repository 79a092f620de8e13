// The options of a write are fields of its statement. Requests of clients and of older proxies have them inside the filter and
// the update, as `$collation` and `arrayFilters`. Pure.
#pragma once

#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "document/collation.h"
#include "document/update.h"
#include "terrane/v1/shard.pb.h"

namespace terrane::routing {

// Call it where a statement enters. It leaves what is not well-formed where it is, so that the parsers report it.
void MoveOptionsToFields(v1::WriteStatement* statement);

// The older forms. Searches take the filter so too.
std::string FilterWithOptions(const v1::WriteStatement& statement);
std::string UpdateWithOptions(const v1::WriteStatement& statement);

absl::StatusOr<document::Collation> CollationOf(const v1::WriteStatement& statement);
// For an update or a replacement.
absl::StatusOr<document::Update> UpdateOf(const v1::WriteStatement& statement, document::Collation collation);

}  // namespace terrane::routing
