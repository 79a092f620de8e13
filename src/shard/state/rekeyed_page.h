// Reads a collection for a resharding: documents, retry records and changes, all under their new shard keys.
//
// The pages of the copy come from different views. Applying all changes since the pin afterwards still gives the exact
// documents, because each change carries the whole document, and deletes it under the key that it has left.
#pragma once

#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "storage/read_view.h"
#include "terrane/v1/shard.pb.h"

namespace terrane::shard {

// `view` must hold all copies that are read. kInvalidArgument names a document that cannot have the new key.
absl::Status ReadRekeyedPage(const storage::ReadView& view, const terrane::v1::ReadRekeyedRequest& request,
                             uint32_t feature_level, terrane::v1::RekeyedPage* page);

// {"_id": 7}, shortened if it is long.
std::string IdText(std::string_view document);

}  // namespace terrane::shard
