// Documents that applications insert. Pure.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "document/shard_key.h"
#include "proxy/route/catalog.h"
#include "terrane/v1/common.pb.h"
#include "terrane/v1/shard.pb.h"

namespace terrane::proxy {

struct NewDocument {
  std::string shard_key;  // encoded
  std::string id;         // encoded
  std::string document;   // BSON; the first field is _id
};

// Checks and completes a document in the request's format. A document without _id gets an ObjectId. If the request has
// a RetryId, the ObjectId follows from it, so that a repeated write creates the same document. kInvalidArgument with
// BAD_DOCUMENT, DOCUMENT_TOO_LARGE or SHARD_KEY_MISSING.
absl::StatusOr<NewDocument> MakeNewDocument(const OpenCollection& collection, v1::DocumentFormat format,
                                            std::string_view document, const std::optional<v1::RetryId>& retry,
                                            uint32_t feature_level);

void SetInsert(NewDocument made, v1::WriteStatement* statement);

// {_id: ..} of a BSON document whose first field is _id.
std::string IdOf(std::string_view document);

// The client knows the _id of its own insert, but not that of a document which an update has chosen.
absl::Status NameDuplicateId(const absl::Status& error, std::string_view inserted);

}  // namespace terrane::proxy
