#include "proxy/write/new_document.h"

#include <xxhash.h>

#include <iterator>
#include <utility>

#include "common/base/status.h"
#include "common/limits/feature_level.h"
#include "document/builder.h"
#include "document/limits.h"
#include "document/object_id.h"
#include "document/validate.h"
#include "net/rpc/status.h"
#include "proxy/route/router.h"

namespace terrane::proxy {
namespace {

std::string ObjectIdOf(const v1::RetryId& retry) {
  const XXH128_hash_t hash = XXH3_128bits_withSeed(retry.session().data(), retry.session().size(), retry.statement());
  XXH128_canonical_t canonical;
  XXH128_canonicalFromHash(&canonical, hash);
  return std::string(reinterpret_cast<const char*>(canonical.digest), 12);
}

// The document with its _id as the first field. If it has none, it gets an ObjectId.
std::string WithIdFirst(std::string_view bson, const std::optional<v1::RetryId>& retry) {
  if (!retry || document::FindDirect(bson, "_id")) return document::WithId(bson);
  document::Builder with_id;
  with_id.Append("_id", document::Value::ObjectId(ObjectIdOf(*retry)));
  for (const document::Field& field : document::Fields(bson)) with_id.AppendElement(field.element);
  return with_id.Finish();
}

}  // namespace

absl::StatusOr<NewDocument> MakeNewDocument(const OpenCollection& collection, v1::DocumentFormat format,
                                            std::string_view document, const std::optional<v1::RetryId>& retry,
                                            uint32_t feature_level) {
  TERRANE_ASSIGN_OR_RETURN(std::string bson, ToBson(format, document, "document", v1::ErrorDetail::BAD_DOCUMENT));
  if (absl::Status bad = document::ValidateDocument(bson); !bad.ok()) {
    return rpc::WithReason(bad, bson.size() > document::kMaxDocumentBytes ? v1::ErrorDetail::DOCUMENT_TOO_LARGE
                                                                          : v1::ErrorDetail::BAD_DOCUMENT);
  }
  if (feature_level < kVersion02Level)
    TERRANE_RETURN_IF_ERROR(rpc::WithReason(document::ValidateForOlderVersions(bson), v1::ErrorDetail::BAD_DOCUMENT));
  const document::Fields::Iterator first = document::Fields(bson).begin();
  const bool begins_with_id = first != std::default_sentinel && first->name == "_id";
  if (!begins_with_id) bson = WithIdFirst(bson, retry);
  if (bson.size() > document::kMaxDocumentBytes) {
    return rpc::WithReason(InvalidArgument("the document has ", bson.size(), " bytes with its _id; the limit is ",
                                           document::kMaxDocumentBytes),
                           v1::ErrorDetail::DOCUMENT_TOO_LARGE);
  }
  auto shard_key = collection.KeyOf(bson);
  if (!shard_key.ok()) return rpc::WithReason(shard_key.status(), v1::ErrorDetail::SHARD_KEY_MISSING);
  std::string id = document::EncodeId(document::Fields(bson).begin()->value);
  return NewDocument{.shard_key = *std::move(shard_key), .id = std::move(id), .document = std::move(bson)};
}

void SetInsert(NewDocument made, v1::WriteStatement* statement) {
  statement->set_kind(v1::WriteStatement::INSERT);
  statement->set_shard_key(std::move(made.shard_key));
  statement->set_id(std::move(made.id));
  statement->set_update(std::move(made.document));
}

std::string IdOf(std::string_view document) {
  return document::Builder().Append("_id", document::Fields(document).begin()->value).Finish();
}

absl::Status NameDuplicateId(const absl::Status& error, std::string_view inserted) {
  std::optional<v1::ErrorDetail> detail = rpc::DetailOf(error);
  const auto id = document::FindDirect(inserted, "_id");
  if (!id || !detail || detail->reason() != v1::ErrorDetail::DUPLICATE_KEY || detail->has_duplicate()) return error;
  detail->mutable_duplicate()->set_index("_id_");
  detail->mutable_duplicate()->set_key(document::Builder().Append("_id", 1).Finish());
  detail->mutable_duplicate()->set_values(document::Builder().Append("_id", *id).Finish());
  return rpc::WithDetail(error, *detail);
}

}  // namespace terrane::proxy
