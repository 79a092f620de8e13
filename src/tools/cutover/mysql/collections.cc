#include "tools/cutover/mysql/collections.h"

#include <algorithm>

#include "document/builder.h"
#include "document/extended_json.h"
#include "document/shard_key.h"

namespace terrane::cutover {
namespace {

v1::Index IndexOf(const relational::WantedIndex& wanted) {
  document::Builder key, filter;
  for (const std::string& path : wanted.paths) key.Append(path, 1);
  for (const std::string& path : wanted.existing) filter.Append(path, document::Builder().Append("$exists", true));
  v1::Index index;
  index.set_key(key.Finish());
  index.set_unique(wanted.unique);
  if (!wanted.existing.empty()) index.set_filter(filter.Finish());
  if (wanted.ignores_case)
    index.set_collation(document::Builder().Append("locale", "en").Append("strength", 2).Finish());
  if (!wanted.existing.empty() || wanted.ignores_case) {
    index.set_name(StrCat(wanted.ignores_case ? "caseless_" : "unique_",
                          document::HashValue(document::Value::Document(index.key())) >> 32));
  }
  return index;
}

// Returns why Terrane refuses the index; empty if it has accepted it.
absl::StatusOr<std::string> StartIndex(client::Client& terrane, const std::string& collection, const v1::Index& index) {
  v1::CreateIndexRequest request;
  request.set_collection(collection);
  *request.mutable_index() = index;
  const absl::Status status = terrane.CreateIndex(std::move(request)).status();
  if (absl::IsInvalidArgument(status) || absl::IsFailedPrecondition(status) || absl::IsAlreadyExists(status) ||
      absl::IsUnimplemented(status))
    return std::string(MessageOf(status));
  TERRANE_RETURN_IF_ERROR(status);
  return std::string();
}

}  // namespace

absl::StatusOr<std::map<std::string, int64_t>> CollectionIds(client::Client& terrane, const relational::Model& model) {
  TERRANE_ASSIGN_OR_RETURN(const v1::ListCollectionsResponse list, terrane.ListCollections());
  std::map<std::string, int64_t> ids;
  for (const v1::CollectionInfo& info : list.collections()) {
    const v1::Collection& collection = info.collection();
    const auto is_it = [&](const relational::Shape& shape) { return shape.collection == collection.name(); };
    if (std::none_of(model.shapes.begin(), model.shapes.end(), is_it)) continue;
    for (const document::Field& field : document::Fields(collection.shard_key())) {
      if (field.name != "_id" && !collection.spread())
        return FailedPrecondition(
            collection.name(), " is sharded by ", field.name,
            R"(, but rows are found by their key. Create it with --shard-key '{"_id": "hashed"}')");
    }
    ids[collection.name()] = collection.first_id() != 0 ? collection.first_id() : collection.id();
  }
  return ids;
}

absl::StatusOr<bool> EnsureIndexes(client::Client& terrane, const std::string& collection,
                                   const std::vector<relational::WantedIndex>& indexes, const Tell& tell) {
  bool ready = true;
  for (const relational::WantedIndex& wanted : indexes) {
    v1::Index index = IndexOf(wanted);
    TERRANE_ASSIGN_OR_RETURN(const v1::ListIndexesResponse list, terrane.ListIndexes(collection));
    const auto find = [&](const v1::Index& like) -> const v1::Index* {
      for (const v1::IndexInfo& info : list.indexes()) {
        if (info.index().key() == like.key() && info.index().filter() == like.filter() &&
            info.index().collation().empty() == like.collation().empty())
          return &info.index();
      }
      return nullptr;
    };
    const std::string title =
        StrCat(collection, wanted.ignores_case ? ": the unique index without regard to case on " : ": the index on ",
               document::ToRelaxedJson(index.key()));
    const v1::Index* found = find(index);
    if (found == nullptr) {
      TERRANE_ASSIGN_OR_RETURN(std::string refusal, StartIndex(terrane, collection, index));
      if (!refusal.empty() && wanted.unique && !wanted.ignores_case) {
        tell(StrCat(title, " is not unique: ", refusal));
        index = IndexOf({wanted.paths});
        found = find(index);
        TERRANE_ASSIGN_OR_RETURN(refusal, found != nullptr ? std::string() : StartIndex(terrane, collection, index));
      }
      if (!refusal.empty()) {
        tell(StrCat(title, " is left out: ", refusal));
        continue;
      }
    }
    // ICU finds a few texts equal that MySQL tells apart, such as those that differ in control characters.
    if (found != nullptr && found->state() == v1::Index::FAILED && wanted.ignores_case) {
      tell(StrCat(title, " is left out: ", found->problem()));
      continue;
    }
    if (found != nullptr && found->state() == v1::Index::FAILED) {
      v1::DropIndexRequest request;
      request.set_collection(collection);
      request.set_name(found->name());
      TERRANE_RETURN_IF_ERROR(terrane.DropIndex(std::move(request)));
      return absl::AlreadyExistsError(StrCat(title, " has failed: ", found->problem()));
    }
    ready = ready && found != nullptr && found->state() == v1::Index::READY;
  }
  return ready;
}

}  // namespace terrane::cutover
