#include "metadata/catalog/collection_creation.h"

#include <algorithm>
#include <map>
#include <set>

#include "common/base/status.h"
#include "document/extended_json.h"
#include "metadata/catalog/collection_backend.h"
#include "metadata/node.h"
#include "metadata/placement/copies.h"
#include "metadata/shard_reports.h"
#include "metadata/waiting.h"

namespace terrane::metadata {
namespace {

// Time that is kept for giving up when a collection is created. It is at most a tenth of the call's time.
constexpr std::chrono::milliseconds kTimeToGiveUp(300);
constexpr std::chrono::milliseconds kBetweenLooks(200);

// Returns the name of the shard because of which the collection was dropped. Empty: it was not dropped.
std::string GiveUp(CollectionBackend& backend, CollectionId id, MonotonicTime deadline) {
  Waiting<std::string> given_up;
  backend.GiveUp(id, [given_up](std::string shard) { given_up.Set(std::move(shard)); });
  return given_up.Wait(deadline).value_or("");
}

}  // namespace

absl::StatusOr<document::ShardKeyPattern> ReadShardKey(const std::string& text, bool of_spread) {
  // BSON of 123 bytes begins with { as well, but BSON ends with a NUL, and JSON never does.
  absl::StatusOr<std::string> spec = text;
  if (text.starts_with('{') && !text.ends_with('\0')) {
    spec = document::DocumentFromJson(text, document::JsonMode::kQuery);
  }
  if (!spec.ok()) return Annotate(spec.status(), "shard_key");
  auto parsed = document::ShardKeyPattern::Parse(*spec);
  if (!parsed.ok()) return Annotate(parsed.status(), "shard_key");
  if (parsed->by_insertion()) return InvalidArgument("shard_key: this field is reserved for capped collections");
  if (parsed->is_spread() && !of_spread)
    return InvalidArgument("shard_key: shard key field '", parsed->paths()[0], "' must be 1 or \"hashed\"");
  return parsed;
}

absl::StatusOr<std::vector<std::string>> SplitPoints(
    int chunks, const google::protobuf::RepeatedPtrField<std::string>& split_points,
    const document::ShardKeyPattern& pattern, size_t shards) {
  if (chunks < 0 || chunks > kMaxChunks) {
    return InvalidArgument("chunks must lie between 0 and ", kMaxChunks, ", not ", chunks);
  }
  if (!split_points.empty()) {
    if (chunks > 0) return InvalidArgument("give either chunks or split_points, not both");
    if (split_points.size() >= kMaxChunks) return InvalidArgument("more than ", kMaxChunks, " chunks");
    return std::vector<std::string>(split_points.begin(), split_points.end());
  }
  if (!pattern.hashed()) {
    if (chunks > 1) {
      return InvalidArgument(
          "chunks needs a shard key whose first field is hashed. For this one, name the keys at which chunks begin "
          "(--split-at), or split the chunk later");
    }
    return std::vector<std::string>();
  }
  return pattern.InitialSplitPoints(chunks > 0 ? chunks : static_cast<int>(shards) * kChunksPerShard);
}

absl::StatusOr<std::vector<std::string>> ShardsForChunks(Node& node, MonotonicTime deadline,
                                                         const std::string& without) {
  std::set<std::string> known;
  std::map<std::string, int64_t> chunks;
  node.AwaitFirstShard(deadline);
  node.Read([&](const State& state) {
    for (std::string& name : ShardsThatTakeChunks(state, without)) known.insert(std::move(name));
    chunks = state.ChunksOfShards();
  });
  if (known.empty()) {
    return FailedPrecondition("no shard has registered yet; start one, or add one (terrane shard add)");
  }
  std::vector<std::string> shards;
  absl::Status silence;
  for (const auto& [name, status] : AskLeaders(node, known, deadline)) {
    if (absl::IsCancelled(status)) return Unavailable(MessageOf(status));  // this node is shutting down
    silence.Update(status);
    if (status.ok()) shards.push_back(name);
  }
  if (shards.empty()) return Unavailable("no shard answers: ", MessageOf(silence));
  std::stable_sort(shards.begin(), shards.end(),
                   [&](const std::string& a, const std::string& b) { return chunks[a] < chunks[b]; });
  return shards;
}

void AwaitEarlierCall(Node& node, CollectionBackend& backend, const std::string& name, MonotonicTime deadline) {
  while (node.clock()->Now() < deadline) {
    const std::optional<CollectionId> begun = node.Read([&](const State& state) -> std::optional<CollectionId> {
      const auto* entry = state.FindCollection(name);
      if (entry == nullptr || entry->record.state() != v1::Collection::CREATING) return std::nullopt;
      return CollectionId(entry->record.id());
    });
    if (!begun || !GiveUp(backend, *begun, deadline).empty()) return;
    const bool over =
        node.machine().WaitUntil(std::min(deadline, node.clock()->Now() + kBetweenLooks), [&](const State& state) {
          const auto* entry = state.FindCollection(*begun);
          return entry == nullptr || entry->record.state() != v1::Collection::CREATING;
        });
    if (over) return;
  }
}

absl::StatusOr<v1::CreateCollectionResponse> AwaitCreation(Node& node, CollectionBackend& backend,
                                                           const v1::Collection& collection, std::string_view advice,
                                                           MonotonicTime deadline) {
  const CollectionId id(collection.id());
  v1::CreateCollectionResponse response;
  bool gone = false;
  const MonotonicTime now = node.clock()->Now();
  const MonotonicTime patience =
      deadline - std::clamp<MonotonicTime>((deadline - now) / 10, MonotonicTime(0), kTimeToGiveUp);
  const bool ready = node.machine().WaitUntil(patience, [&](const State& state) {
    const auto* entry = state.FindCollection(id);
    gone = entry == nullptr || entry->record.state() == v1::Collection::DROPPING;
    if (gone || entry->record.state() != v1::Collection::READY) return gone;
    *response.mutable_collection() = entry->record;
    for (const auto& [min, chunk] : entry->chunks) *response.add_chunks() = chunk;
    return true;
  });
  if (gone) return Aborted("collection ", collection.name(), " was dropped before it was ready");
  if (ready) return response;
  if (const std::string shard = GiveUp(backend, id, deadline); !shard.empty()) {
    return absl::DeadlineExceededError(
        StrCat("shard ", shard, " has stopped answering, so ", collection.name(), " was not created. ", advice));
  }
  return absl::DeadlineExceededError(
      StrCat("a shard has not confirmed its chunks of ", collection.name(),
             " yet; the collection becomes usable as soon as it does (terrane status names the shard)"));
}

}  // namespace terrane::metadata
