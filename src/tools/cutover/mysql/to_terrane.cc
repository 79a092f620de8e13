#include "tools/cutover/mysql/to_terrane.h"

#include <algorithm>

#include "document/builder.h"
#include "tools/relational/selects.h"

namespace terrane::cutover {
namespace {

using document::Value;
using relational::Cascade;
using relational::Key;
using WriteKind = DocumentWrite::Kind;

constexpr int kDeepestCascade = 16;  // the server refuses more than 15
// For more children than this, a pass is needed.
constexpr size_t kMostChildren = 200'000;

// Terrane takes 1.0 and 1.00 for the same `_id`, and a replacement cannot change one into the other.
bool HaveSameId(std::string_view a, std::string_view b) {
  const auto left = document::FindDirect(a, "_id"), right = document::FindDirect(b, "_id");
  return left && right && left->type() == right->type() && left->bytes() == right->bytes();
}

// With several columns, it matches more documents than the values name. That does no harm.
std::string FilterOfChildren(const Cascade& cascade, const std::vector<Key>& values) {
  document::Builder filter;
  for (size_t i = 0; i < cascade.paths.size(); ++i) {
    document::ArrayBuilder choices;
    for (const Key& key : values) {
      if (const auto value = ValueOfCell(cascade.members[i], key[i]); value.ok() && *value) choices.Add(**value);
    }
    filter.Append(cascade.paths[i], document::Builder().Append("$in", choices));
  }
  return filter.Finish();
}

}  // namespace

absl::Status ToTerrane::InOneSnapshot(const std::function<absl::Status()>& body) {
  followed_.clear();
  return InSnapshot(sides_.mysql, body);
}

absl::Status ToTerrane::Sync(size_t collection, const Ids& ids) {
  return InParts<Value>(ids, kBatchIds, [&](std::span<const Value> part) {
    return InOneSnapshot([&] { return SyncInSnapshot(collection, part, 0); });
  });
}

absl::Status ToTerrane::SyncChildren(size_t cascade, const std::vector<Key>& values) {
  return InParts<Key>(values, kKeysInACondition, [&](std::span<const Key> part) {
    return InOneSnapshot([&] { return Follow(cascade, part, 0); });
  });
}

// Children are written before their parents. After a crash, only the parent's document still leads to them.
absl::Status ToTerrane::SyncInSnapshot(size_t collection, std::span<const Value> ids, int depth) {
  return reader_.ForEachBatch(collection, ids, [&](std::vector<Pair>& pairs) -> absl::Status {
    Ids parents;
    for (const Pair& pair : pairs) {
      if (options_.deletes && (depth > 0 || !pair.rows)) parents.push_back(pair.id);
    }
    TERRANE_RETURN_IF_ERROR(FollowFrom(collection, parents, depth));
    return WriteBatch(collection, pairs);
  });
}

absl::Status ToTerrane::FollowFrom(size_t collection, const Ids& ids, int depth) {
  for (size_t i = 0; i < sides_.model.cascades.size() && depth < kDeepestCascade; ++i) {
    if (sides_.model.cascades[i].via != collection) continue;
    std::vector<Key> keys;
    for (const Value& id : ids) {
      if (absl::StatusOr<Key> key = sides_.model.shapes[collection].KeyOfId(id); key.ok())
        keys.push_back(*std::move(key));
    }
    TERRANE_RETURN_IF_ERROR(InParts<Key>(keys, kKeysInACondition, [&](auto part) { return Follow(i, part, depth); }));
  }
  return absl::OkStatus();
}

absl::Status ToTerrane::Follow(size_t number, std::span<const Key> values, int depth) {
  const Cascade& cascade = sides_.model.cascades[number];
  std::vector<Key> fresh;
  for (const Key& value : values) {
    if (followed_.emplace(number, value).second) fresh.push_back(value);
  }
  if (fresh.empty()) return absl::OkStatus();
  std::string obstacle = cascade.obstacle;
  if (obstacle.empty()) {
    TERRANE_ASSIGN_OR_RETURN(const Ids children, FindChildren(cascade, fresh));
    if (children.size() < kMostChildren) return SyncInSnapshot(cascade.collection, children, depth + 1);
    obstacle = "it has changed very many rows";
  }
  for (const size_t collection : sides_.model.WithFollowers(cascade.collection))
    ProgressOf(collection).Redo(StrCat("a cascade from ", cascade.parent.table, ": ", obstacle));
  return absl::OkStatus();
}

// Terrane still has the children of old values, and MySQL those of new ones.
absl::StatusOr<Ids> ToTerrane::FindChildren(const Cascade& cascade, const std::vector<Key>& values) {
  const relational::Shape& shape = sides_.model.shapes[cascade.collection];
  const relational::Embedding* const embedding = cascade.embedding ? &shape.embedded[*cascade.embedding] : nullptr;
  const std::string condition = HasOneOf(cascade.members, embedding != nullptr ? "c" : "p", values);
  TERRANE_ASSIGN_OR_RETURN(Ids ids,
                           IdsOfRows(sides_.mysql, shape, embedding, StrCat(condition, " LIMIT ", kMostChildren)));
  const std::unique_ptr<client::Cursor> cursor =
      sides_.terrane.Find(shape.collection, {.filter = FilterOfChildren(cascade, values),
                                             .projection = document::Builder().Append("_id", 1).Finish(),
                                             .limit = kMostChildren});
  while (true) {
    TERRANE_ASSIGN_OR_RETURN(const std::optional<std::string> found, cursor->Next());
    if (!found) return ids;
    ids.emplace_back(document::FindDirect(*found, "_id").value_or(document::ValueView()));
  }
}

absl::Status ToTerrane::WriteBatch(size_t collection, std::vector<Pair>& pairs) {
  const relational::Shape& shape = sides_.model.shapes[collection];
  Progress& progress = ProgressOf(collection);
  std::vector<DocumentWrite> deletes, writes;
  for (Pair& pair : pairs) {
    progress.Resolve(pair.id);
    std::string wanted;
    if (pair.too_large) {
      progress.Report(pair.id, shape.root.table.name.table + ": the document would be larger than 16 MiB");
    } else if (pair.rows) {
      absl::StatusOr<std::string> made = shape.Document(*pair.rows, &zero_dates_);
      if (made.ok()) {
        wanted = *std::move(made);
      } else {
        progress.Report(pair.id, MessageOf(made.status()));
      }
    }
    if (pair.stored == wanted || (pair.stored && !options_.replaces)) continue;
    const bool deletes_it =
        options_.deletes && (pair.too_large || (pair.stored && (wanted.empty() || !HaveSameId(wanted, *pair.stored))));
    if (deletes_it) deletes.push_back({WriteKind::kDelete, pair.id});
    if (!wanted.empty())
      writes.push_back(
          {pair.stored && !deletes_it ? WriteKind::kReplace : WriteKind::kInsert, pair.id, std::move(wanted)});
  }
  TERRANE_RETURN_IF_ERROR(Write(collection, &deletes));
  TERRANE_RETURN_IF_ERROR(Write(collection, &writes));
  std::erase_if(writes, [](const DocumentWrite& write) { return write.refusal.ok(); });
  if (options_.deletes) {
    // Documents that have swapped a unique value are in each other's way. If only one of them is in this batch, it stays
    // a problem until the other one has been written.
    deletes.clear();
    for (DocumentWrite& write : writes) {
      deletes.push_back({WriteKind::kDelete, write.id});
      write = {WriteKind::kInsert, std::move(write.id), std::move(write.document)};
    }
    TERRANE_RETURN_IF_ERROR(Write(collection, &deletes));
    TERRANE_RETURN_IF_ERROR(Write(collection, &writes));
  }
  for (const DocumentWrite& write : writes) {
    if (!write.refusal.ok())
      progress.Report(write.id, StrCat(shape.root.table.name.table, ": ", MessageOf(write.refusal)));
  }
  return absl::OkStatus();
}

absl::Status ToTerrane::Write(size_t collection, std::vector<DocumentWrite>* writes) {
  if (writes->empty()) return absl::OkStatus();
  TERRANE_RETURN_IF_ERROR(sides_.mysql.CheckAlive());  // or the server would free the lock during a long copy
  TERRANE_RETURN_IF_ERROR(
      WriteDocuments(sides_.terrane, sides_.model.shapes[collection].collection, {.writer = sides_.writer}, writes));
  for (const DocumentWrite& write : *writes) {
    if (!write.changed) continue;
    ++written_;
    if (options_.changed) options_.changed(collection, write.id);
  }
  return absl::OkStatus();
}

}  // namespace terrane::cutover
