#include "shard/server/describe_copies.h"

#include <algorithm>
#include <set>

#include "common/base/status.h"
#include "migration/ownership/state_records.h"

namespace terrane::shard {
namespace v1 = terrane::v1;

namespace {

void DescribeCopy(const Core& core, const OwnedChunk& chunk, bool by_index, v1::DescribeResponse* response) {
  // The store's estimate can miss a few documents.
  constexpr uint64_t kBlock = 4096;
  const storage::Store& store = *core.store;
  v1::DiskUse& use = (*response->mutable_disk_use())[chunk.collection.value()];
  use.set_documents(use.documents() +
                    static_cast<int64_t>(std::max(store.EstimateBytes(chunk.copy, KeyRange()), kBlock)));
  const std::shared_ptr<const IndexesOfCopy> indexes = core.applier->IndexesOf(chunk.copy);
  if (indexes == nullptr) return;
  uint64_t& revision = (*response->mutable_schema_revisions())[chunk.collection.value()];
  revision = std::max(revision, indexes->schema_revision);
  for (const CopyIndex& index : indexes->indexes) {
    if (index.Is(v1::CopyIndex::FAILED)) continue;
    const auto bytes = static_cast<int64_t>(std::max(store.EstimateIndexBytes(chunk.copy, index.prefix()), kBlock));
    use.set_indexes(use.indexes() + bytes);
    if (by_index) (*use.mutable_by_index())[index.id()] += bytes;
  }
}

// Moves the wanted copies from `missing` into the response. Empty `missing`: all.
void DescribeLoaded(const Core& core, const Ownership& ownership, bool by_index, std::set<uint32_t>* missing,
                    v1::DescribeResponse* response) {
  v1::OwnershipState saved = ownership.Save();
  const bool wants_all = missing->empty();
  if (wants_all) response->mutable_ownership()->Swap(&saved);
  for (v1::OwnedChunk& chunk : *saved.mutable_chunks()) {
    if (missing->contains(chunk.copy_id())) *response->mutable_ownership()->add_chunks() = std::move(chunk);
  }
  std::set<CopyId> counted;
  for (const OwnedChunk* chunk : ownership.All()) {
    if (wants_all ? counted.insert(chunk->copy).second : missing->erase(chunk->copy.value()) > 0)
      DescribeCopy(core, *chunk, by_index, response);
  }
}

}  // namespace

absl::Status DescribeCopies(const Core& core, const v1::DescribeRequest& request, v1::DescribeResponse* response) {
  constexpr size_t kMostLoadedAlone = 200;
  const std::shared_ptr<const storage::ReadView> view = core.store->View();
  std::set<uint32_t> missing(request.copies().begin(), request.copies().end());
  if (missing.empty() || missing.size() > kMostLoadedAlone) {
    TERRANE_ASSIGN_OR_RETURN(const Ownership all, LoadOwnership(*view));
    DescribeLoaded(core, all, request.by_index(), &missing, response);
    return absl::OkStatus();
  }
  for (const uint32_t copy : request.copies()) {
    if (!missing.contains(copy)) continue;
    TERRANE_ASSIGN_OR_RETURN(const Ownership some, LoadOwnership(*view, CopyId(copy)));
    DescribeLoaded(core, some, request.by_index(), &missing, response);
  }
  return absl::OkStatus();
}

}  // namespace terrane::shard
