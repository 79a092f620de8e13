// Inserts any number of documents, with only a part of them in memory.
#pragma once

#include <string_view>

#include "absl/status/statusor.h"
#include "client/client.h"
#include "tools/formats/document_reader.h"

namespace terrane::tools {

// Sends the documents in parts of up to 1000. Returns the result as if it were a single insert: the indexes of errors
// count through all parts. Ends at a document that cannot be read, or when a call fails; the message says how many
// documents were inserted before. If a document of the first part cannot be read, nothing was sent. `call.retry`
// belongs to the first document, and each further document has the next statement number. So the same documents can be
// sent again with the same RetryId.
absl::StatusOr<client::InsertResult> InsertInParts(client::Client& client, std::string_view collection,
                                                   formats::DocumentReader& reader, client::CallOptions call);

}  // namespace terrane::tools
