#include "tools/cutover/mongodb/copier.h"

#include <algorithm>

#include "absl/container/flat_hash_map.h"
#include "absl/container/flat_hash_set.h"
#include "common/base/status.h"
#include "document/key_encoding.h"

namespace terrane::cutover::mongodb {
namespace {

using IdSpan = std::span<const document::Value>;
using WriteKind = DocumentWrite::Kind;

// A filter is a document, and ids can be large.
constexpr size_t kBytesOfIdsInABatch = 1 << 20;

DocumentWrite WriteOf(WriteKind kind, std::string_view bson, std::string_view shard_key) {
  document::Builder key;
  for (const document::Field& field : document::Fields(shard_key)) {
    if (field.name != "_id")
      key.Append(field.name, document::FindField(bson, field.name).value_or(document::ValueView()));
  }
  return {.kind = kind, .id = document::Value(IdOf(bson)), .key = key.Finish()};
}

// A replacement cannot have a field that looks like an operator. An insert can.
bool CanReplace(std::string_view bson) {
  for (const document::Field& field : document::Fields(bson)) {
    if (field.name.starts_with('$')) return false;
  }
  return true;
}

std::string TypedBytes(document::ValueView value) {
  return StrCat(static_cast<int>(value.type()), ":", value.bytes());
}

// Calls `attempt` for parts of the ids. If it returns false, a part was too large and comes again in halves.
absl::Status InBatches(IdSpan ids, const std::function<absl::StatusOr<bool>(IdSpan)>& attempt) {
  for (size_t most = kIdsInABatch; !ids.empty();) {
    size_t count = 0;
    for (size_t bytes = 0; count < std::min(most, ids.size()) && bytes < kBytesOfIdsInABatch; ++count)
      bytes += ids[count].view().bytes().size();
    TERRANE_ASSIGN_OR_RETURN(const bool has_fit, attempt(ids.first(count)));
    if (has_fit) ids = ids.subspan(count);
    if (!has_fit) most = std::max<size_t>(1, count / 2);
  }
  return absl::OkStatus();
}

Ids IdsOf(const DocumentViews& documents) {
  Ids ids;
  for (const std::string_view bson : documents) ids.emplace_back(IdOf(bson));
  return ids;
}

// The ids of the documents for which `side` does not answer with the same bytes.
absl::StatusOr<Ids> NotFoundIn(Side& side, const Schema& schema, Content content, const DocumentViews& documents) {
  const Ids ids = IdsOf(documents);
  Ids others;
  TERRANE_RETURN_IF_ERROR(InBatches(ids, [&](IdSpan part) -> absl::StatusOr<bool> {
    TERRANE_ASSIGN_OR_RETURN(const std::optional<Documents> stored, side.Read(schema, content, part));
    if (!stored) return false;
    absl::flat_hash_set<std::string_view> unmatched(stored->begin(), stored->end());
    const auto first = static_cast<size_t>(part.data() - ids.data());
    for (size_t i = 0; i < part.size(); ++i) {
      if (unmatched.erase(documents[first + i]) == 0) others.push_back(part[i]);
    }
    // The same `_id` with another shard key.
    for (const std::string_view twin : unmatched) others.emplace_back(IdOf(twin));
    return true;
  }));
  return others;
}

}  // namespace

std::vector<DocumentWrite> WritesToEqual(IdSpan ids, Documents wanted, const Documents& stored,
                                         std::string_view shard_key) {
  const auto identity = [](const DocumentWrite& write) { return StrCat(write.key, TypedBytes(write.id)); };
  absl::flat_hash_map<std::string, std::string_view> surplus;
  for (const std::string& bson : stored) surplus[identity(WriteOf(WriteKind::kDelete, bson, shard_key))] = bson;
  absl::flat_hash_map<std::string, size_t> places;
  for (size_t i = 0; i < ids.size(); ++i) places.emplace(document::EncodeKey(ids[i]), i);
  std::vector<std::pair<size_t, DocumentWrite>> placed;
  for (std::string& bson : wanted) {
    DocumentWrite write = WriteOf(WriteKind::kInsert, bson, shard_key);
    const auto found = surplus.find(identity(write));
    if (found != surplus.end() && (found->second == bson || CanReplace(bson))) {
      const bool is_equal = found->second == bson;
      surplus.erase(found);
      if (is_equal) continue;
      write.kind = WriteKind::kReplace;
    }
    write.document = std::move(bson);
    const size_t place = places[document::EncodeKey(write.id)];
    placed.emplace_back(place, std::move(write));
  }
  std::stable_sort(placed.begin(), placed.end(), [](const auto& a, const auto& b) { return a.first < b.first; });
  std::vector<DocumentWrite> writes;
  writes.reserve(surplus.size() + placed.size());
  for (const auto& [key, bson] : surplus) writes.push_back(WriteOf(WriteKind::kDelete, bson, shard_key));
  for (auto& [place, write] : placed) writes.push_back(std::move(write));
  return writes;
}

absl::Status Copier::ReadBoth(IdSpan ids, const TakeBoth& take) const {
  return InBatches(ids, [&](IdSpan part) -> absl::StatusOr<bool> {
    TERRANE_ASSIGN_OR_RETURN(std::optional<Documents> wanted, origin.Read(from, Content::kDocuments, part));
    if (!wanted) return false;
    TERRANE_ASSIGN_OR_RETURN(std::optional<Documents> stored, target.Read(to, Content::kDocuments, part));
    if (!stored) return false;
    TERRANE_RETURN_IF_ERROR(take(part, *wanted, *stored));
    return true;
  });
}

absl::Status Copier::Sync(IdSpan ids, Problems* problems) const {
  return ReadBoth(ids, [&](IdSpan part, Documents& wanted, Documents& stored) -> absl::Status {
    std::vector<DocumentWrite> writes = WritesToEqual(part, std::move(wanted), stored, to.shard_key);
    TERRANE_RETURN_IF_ERROR(target.Write(to, &writes));
    std::erase_if(writes, [](const DocumentWrite& write) { return write.refusal.ok(); });
    // Documents that have swapped unique values refuse each other. They fit once their old versions are gone.
    const auto is_duplicate = [](const DocumentWrite& write) { return absl::IsAlreadyExists(write.refusal); };
    if (std::ranges::count_if(writes, is_duplicate) > 1 && !to.is_capped()) {
      std::vector<DocumentWrite> again;
      for (DocumentWrite& write : writes) {
        if (write.kind == WriteKind::kReplace && is_duplicate(write)) {
          again.push_back({.kind = WriteKind::kDelete, .id = write.id, .key = write.key});
          write.kind = WriteKind::kInsert;
        }
        write.refusal = absl::OkStatus();
        again.push_back(std::move(write));
      }
      writes = std::move(again);
      TERRANE_RETURN_IF_ERROR(target.Write(to, &writes));
    }
    for (const DocumentWrite& write : writes) {
      if (!write.refusal.ok()) problems->push_back({write.id, std::string(MessageOf(write.refusal))});
    }
    return absl::OkStatus();
  });
}

absl::Status Copier::Insert(const DocumentViews& documents, Problems* problems) const {
  std::vector<DocumentWrite> writes;
  writes.reserve(documents.size());
  for (const std::string_view bson : documents)
    writes.push_back({.id = document::Value(IdOf(bson)), .document = std::string(bson)});
  TERRANE_RETURN_IF_ERROR(target.Write(to, &writes));
  Ids refused;
  for (DocumentWrite& write : writes) {
    if (!write.refusal.ok()) refused.push_back(std::move(write.id));
  }
  return Sync(refused, problems);
}

absl::Status Copier::Delete(const DocumentViews& documents_of_target) const {
  std::vector<DocumentWrite> writes;
  for (const std::string_view bson : documents_of_target)
    writes.push_back(WriteOf(WriteKind::kDelete, bson, to.shard_key));
  return target.Write(to, &writes);
}

absl::StatusOr<Ids> Copier::Unequal(const DocumentViews& documents) const {
  return NotFoundIn(target, to, Content::kDocuments, documents);
}

absl::StatusOr<Ids> Copier::Surplus(const DocumentViews& ids_of_target) const {
  return NotFoundIn(origin, from, Content::kIds, ids_of_target);
}

}  // namespace terrane::cutover::mongodb
