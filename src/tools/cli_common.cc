// Helpers of the command groups.
#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/str_join.h"
#include "cluster/workload/filter_shape.h"
#include "common/base/suggest.h"
#include "common/base/units.h"
#include "common/limits/entries_name.h"
#include "document/builder.h"
#include "document/extended_json.h"
#include "document/shard_key_text.h"
#include "net/rpc/status.h"
#include "tools/cli_command.h"

namespace terrane::tools {

absl::StatusOr<std::string> ParseQuery(std::string_view json) {
  if (json.empty()) return std::string();
  return document::DocumentFromJson(json, document::JsonMode::kQuery);
}

// In a message; `terrane collection list` shows all.
constexpr size_t kNamesShown = 10;

absl::Status Explain(client::Client& client, const absl::Status& status, std::string_view collection,
                     std::string_view shard) {
  const v1::ErrorDetail::Reason reason = rpc::ReasonOf(status);
  if (reason == v1::ErrorDetail::NO_SUCH_COLLECTION && !collection.empty()) {
    absl::StatusOr<v1::ListCollectionsResponse> list = client.ListCollections();
    if (!list.ok()) return status;
    std::vector<std::string> names;
    for (const v1::CollectionInfo& info : list->collections()) names.push_back(info.collection().name());
    if (std::ranges::count(names, collection) > 0) return status;  // it says why that one does not count
    std::string mean = DidYouMean(collection, names);
    const size_t others = names.size() - std::min(names.size(), kNamesShown);
    names.resize(names.size() - others);
    if (mean.empty()) {
      mean = names.empty() ? StrCat(". Make it: terrane collection create ", collection)
                           : StrCat(". Collections: ", absl::StrJoin(names, ", "),
                                    others > 0 ? StrCat(" and ", others, " more") : "");
    }
    return NotFound("no collection ", collection, mean);
  }
  if (reason == v1::ErrorDetail::NO_SUCH_SHARD && !shard.empty()) {
    absl::StatusOr<v1::ListShardsResponse> list = client.ListShards();
    if (!list.ok()) return status;
    std::vector<std::string> names;
    for (const v1::Shard& one : list->shards()) names.push_back(one.name());
    return NotFound("no shard ", shard, ". Shards: ", absl::StrJoin(names, ", "));
  }
  return status;
}

absl::StatusOr<v1::CollectionInfo> FindCollection(Cli& cli, client::Client& client, std::string_view name) {
  if (IsNameOfEntries(name)) {
    TERRANE_ASSIGN_OR_RETURN(const v1::ListChunksResponse chunks, client.ListChunks(name, cli.Call()));
    v1::CollectionInfo entries;
    entries.mutable_collection()->set_name(std::string(name));
    entries.mutable_collection()->set_state(v1::Collection::READY);
    entries.set_chunks(chunks.chunks_size());
    for (const v1::ChunkInfo& chunk : chunks.chunks()) {
      entries.mutable_collection()->set_id(chunk.chunk().collection_id());
      entries.set_documents(entries.documents() + chunk.digest().documents().count());
      entries.set_bytes(entries.bytes() + chunk.digest().documents().bytes());
    }
    return entries;
  }
  v1::ListCollectionsRequest request;
  v1::ListCollectionsResponse list;
  request.set_database(workload::Excerpt(name.substr(0, name.find('.'))));
  TERRANE_RETURN_IF_ERROR(client.Administer(request, &list, cli.Call()));
  for (const v1::CollectionInfo& info : list.collections()) {
    if (info.collection().name() == name) return info;
  }
  // The list leaves out what the user may not read.
  if (const absl::Status asked = client.ListIndexes(std::string(name), cli.Call()).status();
      absl::IsPermissionDenied(asked))
    return asked;
  return Explain(client, rpc::WithReason(NotFound("no collection ", name), v1::ErrorDetail::NO_SUCH_COLLECTION), name);
}

absl::StatusOr<document::ShardKeyPattern> PatternOf(const v1::Collection& collection) {
  if (collection.shard_key().empty()) return document::ShardKeyPattern();
  // Its stored key is no field of its documents.
  if (collection.options().has_capped_bytes())
    return document::ShardKeyPattern::Parse(document::Builder().Append("_id", 1).Finish());
  return document::ShardKeyPattern::Parse(collection.shard_key());
}

void ChunkName::AddTo(Command& command) {
  command.Add("collection", &collection, kCollectionHelp).Required();
  command.Add("--key", &key, "Any shard key in the chunk").Type("KEY");
}

absl::StatusOr<NamedChunk> ResolveChunk(Cli& cli, client::Client& client, const ChunkName& name, bool or_last) {
  TERRANE_ASSIGN_OR_RETURN(const v1::CollectionInfo info, FindCollection(cli, client, name.collection));
  TERRANE_ASSIGN_OR_RETURN(document::ShardKeyPattern pattern, PatternOf(info.collection()));
  if (name.key.empty() && or_last && info.collection().spread()) return NamedChunk{std::move(pattern), "\xff"};
  if (name.key.empty() && info.chunks() > 1) {
    return InvalidArgument("--key is missing: any shard key in the chunk. terrane chunk list ", name.collection,
                           " shows the keys where chunks begin");
  }
  absl::StatusOr<std::string> key = name.key.empty() ? std::string() : document::ReadKeyText(pattern, name.key);
  if (!key.ok()) return Annotate(key.status(), "--key");
  return NamedChunk{std::move(pattern), *std::move(key)};
}

absl::StatusOr<document::ShardKeyPattern> ParseShardKey(const std::string& text) {
  if (text.empty() || text == "hashed") return document::ShardKeyPattern();
  if (std::all_of(text.begin(), text.end(),
                  [](unsigned char c) { return absl::ascii_isalnum(c) || c == '_' || c == '.'; })) {
    return InvalidArgument("--shard-key: write '{\"", text, "\": \"hashed\"}' to spread the documents evenly, or '{\"",
                           text, "\": 1}' to keep them in order");
  }
  const absl::StatusOr<std::string> spec = document::DocumentFromJson(text, document::JsonMode::kQuery);
  if (!spec.ok()) return Annotate(spec.status(), "--shard-key");
  absl::StatusOr<document::ShardKeyPattern> pattern = document::ShardKeyPattern::Parse(*spec);
  return pattern.ok() ? pattern : Annotate(pattern.status(), "--shard-key");
}

absl::StatusOr<char> ParseSeparator(const std::string& text) {
  if (text == "tab" || text == "\\t") return '\t';
  const bool possible = text.size() == 1 && (text[0] == '\t' || absl::ascii_ispunct(text[0])) && text[0] != '"';
  if (possible) return text[0];
  return InvalidArgument("--separator: \"", text, "\" is not one character such as , or ; or the word tab");
}

std::string DescribeRange(const v1::KeyRange& range, const document::ShardKeyPattern& pattern) {
  KeyRange plain;
  plain.min = range.min();
  if (!range.unbounded()) plain.max = range.max();
  return document::RangeText(pattern, plain);
}

std::optional<std::chrono::seconds> SilenceOf(const v1::Shard& shard) {
  if (!shard.leader_endpoint().empty()) return std::nullopt;
  for (const v1::ReplicaStatus& replica : shard.statistics().replicas()) {
    if (replica.leader()) return std::chrono::seconds(replica.silent_ms() / 1000);
  }
  return std::nullopt;
}

std::string NoLeader(const v1::Shard& shard) {
  const auto silence = SilenceOf(shard);
  return silence ? StrCat("no leader; last report ", silence->count(), " s ago") : "no leader";
}

}  // namespace terrane::tools
