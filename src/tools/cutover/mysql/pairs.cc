#include "tools/cutover/mysql/pairs.h"

#include "absl/container/flat_hash_map.h"
#include "absl/container/flat_hash_set.h"
#include "document/builder.h"
#include "document/key_encoding.h"
#include "tools/relational/selects.h"

namespace terrane::cutover {
namespace {

using document::Value;
using relational::Key;
using relational::Row;
using relational::Shape;

// Batches grow while they are below the first size, and are read again in parts if they exceed the second.
constexpr size_t kWantedBatchBytes = 8 << 20, kMostBatchBytes = 96 << 20;

Key KeyAtEnd(const Row& row, size_t size) {
  Key key;
  for (size_t i = row.size() - size; i < row.size(); ++i) key.push_back(row[i].value_or(""));
  return key;
}

// An id that no row can have is left out.
std::string HasOneOfIds(const Shape& shape, std::span<const Value> ids) {
  std::vector<Key> keys;
  for (const Value& id : ids) {
    if (absl::StatusOr<Key> key = shape.KeyOfId(id); key.ok()) keys.push_back(*std::move(key));
  }
  return HasOneOf(shape.id, "p", keys);
}

class Batch {
 public:
  Batch(Sides sides, const Shape& shape, bool dropped) : sides_(sides), shape_(shape), dropped_(dropped) {}

  absl::Status Read(std::span<const Value> ids) {
    for (const Value& id : ids) PairOf(id);
    TERRANE_RETURN_IF_ERROR(InParts(ids, kKeysInACondition, [&](auto part) { return ReadRows(part); }));
    return IsTooLarge() ? absl::OkStatus() : ReadDocuments();
  }

  bool IsTooLarge() const { return bytes_ > kMostBatchBytes; }
  size_t bytes() const { return bytes_; }
  std::vector<Pair>& pairs() { return pairs_; }

 private:
  size_t PairOf(document::ValueView id) {
    const auto [place, is_new] = places_.try_emplace(document::EncodeKey(id), pairs_.size());
    if (is_new) pairs_.push_back({Value(id)});
    return place->second;
  }

  bool Count(const Row& row) {
    for (const relational::Cell& cell : row) bytes_ += sizeof cell + (cell ? cell->size() : 0);
    return !IsTooLarge();
  }

  absl::Status ReadRows(std::span<const Value> ids) {
    if (IsTooLarge()) return absl::OkStatus();
    const std::string condition = HasOneOfIds(shape_, ids);
    absl::flat_hash_map<Key, size_t> parents;
    TERRANE_RETURN_IF_ERROR(sides_.mysql.Stream(SelectParents(shape_, dropped_, condition), [&](Row row) {
      Key key = shape_.KeyOfRow(row);
      const size_t place = PairOf(shape_.IdOfKey(key));
      parents[std::move(key)] = place;
      const bool fits = Count(row);
      pairs_[place].rows = {std::move(row), std::vector<std::vector<Row>>(shape_.embedded.size())};
      return fits;
    }));
    for (size_t i = 0; i < shape_.embedded.size() && !parents.empty() && !IsTooLarge(); ++i) {
      TERRANE_RETURN_IF_ERROR(
          sides_.mysql.Stream(SelectEmbedded(shape_, shape_.embedded[i], dropped_, condition), [&](Row row) {
            const auto parent = parents.find(KeyAtEnd(row, shape_.id.size()));
            const bool fits = Count(row);
            row.resize(row.size() - shape_.id.size());
            if (parent != parents.end()) pairs_[parent->second].rows->embedded[i].push_back(std::move(row));
            return fits;
          }));
    }
    return absl::OkStatus();
  }

  absl::Status ReadDocuments() {
    document::ArrayBuilder ids;
    for (const Pair& pair : pairs_) ids.Add(pair.id);
    const std::string filter = document::Builder().Append("_id", document::Builder().Append("$in", ids)).Finish();
    const std::unique_ptr<client::Cursor> cursor = sides_.terrane.Find(shape_.collection, {.filter = filter});
    while (!IsTooLarge()) {
      TERRANE_ASSIGN_OR_RETURN(std::optional<std::string> stored, cursor->Next());
      if (!stored) break;
      bytes_ += stored->size();
      const size_t place = PairOf(document::FindDirect(*stored, "_id").value_or(document::ValueView()));
      pairs_[place].stored = std::move(stored);
    }
    return absl::OkStatus();
  }

  const Sides sides_;
  const Shape& shape_;
  const bool dropped_;
  std::vector<Pair> pairs_;
  absl::flat_hash_map<std::string, size_t> places_;  // by the encoded id
  size_t bytes_ = 0;
};

}  // namespace

absl::Status PairReader::ForEachBatch(size_t collection, std::span<const Value> ids, const Take& take) {
  size_t& size = sizes_[collection];
  while (!ids.empty()) {
    const std::span<const Value> part = ids.first(std::min(size, ids.size()));
    Batch batch(sides_, sides_.model.shapes[collection], dropped_);
    TERRANE_RETURN_IF_ERROR(batch.Read(part));
    if (batch.IsTooLarge() && part.size() > 1) {
      size = (part.size() + 7) / 8;
      continue;
    }
    if (batch.IsTooLarge()) batch.pairs() = {{.id = part[0], .too_large = true}};
    if (batch.bytes() < kWantedBatchBytes && part.size() == size) size = std::min(2 * size, kBatchIds);
    TERRANE_RETURN_IF_ERROR(take(batch.pairs()));
    ids = ids.subspan(part.size());
  }
  return absl::OkStatus();
}

absl::StatusOr<Ids> IdsOfRows(Connection& mysql, const Shape& shape, const relational::Embedding* embedding,
                              std::string_view condition) {
  Ids ids;
  TERRANE_RETURN_IF_ERROR(mysql.Stream(SelectKeys(shape, embedding, condition), [&](const Row& row) {
    ids.push_back(shape.IdOfKey(KeyAtEnd(row, row.size())));
    return true;
  }));
  return ids;
}

absl::StatusOr<Ids> IdsWithoutRow(Connection& mysql, const Shape& shape, const Ids& ids) {
  Ids without;
  TERRANE_RETURN_IF_ERROR(InParts<Value>(ids, kKeysInACondition, [&](std::span<const Value> part) -> absl::Status {
    TERRANE_ASSIGN_OR_RETURN(const Ids found, IdsOfRows(mysql, shape, nullptr, HasOneOfIds(shape, part)));
    absl::flat_hash_set<std::string> keys;
    for (const Value& id : found) keys.insert(document::EncodeKey(id));
    for (const Value& id : part) {
      if (!keys.contains(document::EncodeKey(id))) without.push_back(id);
    }
    return absl::OkStatus();
  }));
  return without;
}

}  // namespace terrane::cutover
