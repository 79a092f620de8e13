#include "backup/restore_arrival.h"

#include <algorithm>
#include <vector>

#include "absl/strings/str_join.h"
#include "common/base/status.h"
#include "terrane/v1/placement.pb.h"

namespace terrane::tools {
namespace {

using SavedFiles = std::vector<const v1::ShardFile*>;

// The files of documents whose keys are those of the moment, by the id at the moment.
std::map<uint32_t, SavedFiles> FilesOfCollections(const RestorePlan& plan) {
  std::map<uint32_t, SavedFiles> files;
  for (const v1::ShardFile& file : plan.copy.shard_files()) files[file.collections(0)].push_back(&file);
  for (const v1::Collection& collection : plan.catalog.catalog().collections()) {
    if (plan.formers.contains(collection.id()) && !plan.ChangesKey(collection))
      files[collection.id()] = files[plan.FirstIdOf(collection)];
  }
  return files;
}

// A part begins only where a file does.
v1::Layout DivideFiles(const SavedFiles& files, const google::protobuf::RepeatedPtrField<std::string>& shards) {
  int64_t all = 0;
  for (const v1::ShardFile* const file : files) all += file->bytes();
  v1::Layout layout;
  layout.add_shards(shards[0]);
  int64_t before = 0;
  for (const v1::ShardFile* const file : files) {
    const int part = layout.shards_size();
    if (before > 0 && part < shards.size() && before + file->bytes() / 2 >= all / shards.size() * part) {
      layout.add_shards(shards[part]);
      layout.add_split_points(file->first_key());
    }
    before += file->bytes();
  }
  return layout;
}

}  // namespace

absl::StatusOr<std::map<uint32_t, v1::Layout>> LayOutUnsharded(client::Client& client,
                                                               const std::set<std::string>& existing,
                                                               const client::CallOptions& call, RestorePlan* plan) {
  const v1::Catalog& catalog = plan->catalog.catalog();
  std::map<uint32_t, SavedFiles> files = FilesOfCollections(*plan);
  std::set<uint32_t> pinned;
  for (const v1::Chunk& chunk : catalog.chunks()) {
    if (chunk.pinned()) pinned.insert(chunk.collection_id());
  }
  std::map<uint32_t, int64_t> bytes;
  for (const v1::BackupManifest::File& file : plan->copy.files()) bytes[file.collection_id()] += file.bytes();
  for (const auto& [id, digest] : plan->proofs) bytes[id] = std::max<int64_t>(digest.bytes(), 0);
  const auto setting = catalog.settings().find("balancer.spread");
  const bool may_spread = setting == catalog.settings().end() || setting->second != "off";
  v1::PlanArrivalRequest request;
  std::vector<const v1::Collection*> asked;
  for (const v1::Collection& collection : catalog.collections()) {
    if (existing.contains(collection.name())) continue;
    asked.push_back(&collection);
    v1::PlanArrivalRequest::Arriving& arriving = *request.add_collections();
    arriving.set_name(collection.name());
    arriving.set_bytes(bytes[collection.id()]);
    arriving.set_sharded(!collection.unsharded());
    arriving.set_stays_whole(!may_spread || files[collection.id()].size() < 2 || pinned.contains(collection.id()) ||
                             collection.options().has_capped_bytes() || collection.balancing().never_spread() ||
                             collection.balancing().off());
  }
  v1::PlanArrivalResponse response;
  TERRANE_RETURN_IF_ERROR(client.Administer(request, &response, call));
  if (response.places_size() != request.collections_size()) return Internal("the cluster has left out collections");
  std::map<uint32_t, v1::Layout> layouts;
  for (int i = 0; i < response.places_size(); ++i) {
    const v1::PlanArrivalResponse::Place& place = response.places(i);
    if (place.shards().empty()) continue;
    const v1::Collection& collection = *asked[static_cast<size_t>(i)];
    const v1::Layout& layout = layouts[collection.id()] = DivideFiles(files[collection.id()], place.shards());
    if (layout.shards_size() == 1) continue;
    plan->warnings.push_back(StrCat(collection.name(), " is spread over ", absl::StrJoin(layout.shards(), ", "),
                                    " by ranges of _id, because ", place.reason()));
  }
  plan->warnings.insert(plan->warnings.end(), response.warnings().begin(), response.warnings().end());
  return layouts;
}

}  // namespace terrane::tools
