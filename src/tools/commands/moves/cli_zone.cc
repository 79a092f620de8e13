// terrane zone list|set|unset, terrane shard tag
#include <map>

#include "absl/strings/str_join.h"
#include "common/runtime/process.h"
#include "document/shard_key_text.h"
#include "terrane/v1/placement.pb.h"
#include "tools/cli_command.h"
#include "tools/json.h"

namespace terrane::tools {
namespace {

struct ZoneOptions {
  std::string collection;
  std::string zone;
  std::string from = "-inf";
  std::string to = "+inf";
  bool sets = false;
};
struct TagOptions {
  std::string shard;
  std::vector<std::string> add;
  std::vector<std::string> remove;
};

absl::StatusOr<int> ListZones(Cli& cli, const ZoneOptions&) {
  TERRANE_ASSIGN_OR_RETURN(const auto client, cli.Connect());
  TERRANE_ASSIGN_OR_RETURN(const v1::ListShardsResponse shards, client->ListShards(cli.Call()));
  TERRANE_ASSIGN_OR_RETURN(const v1::ListCollectionsResponse collections, client->ListCollections(cli.Call()));
  struct Members {
    std::vector<std::string> shards;
    std::vector<std::string> ranges;
  };
  std::map<std::string, Members> zones;
  for (const v1::Shard& shard : shards.shards()) {
    for (const std::string& tag : shard.tags()) zones[tag].shards.push_back(shard.name());
  }
  for (const v1::CollectionInfo& info : collections.collections()) {
    TERRANE_ASSIGN_OR_RETURN(const document::ShardKeyPattern pattern, PatternOf(info.collection()));
    for (const v1::Zone& zone : info.collection().zones())
      zones[zone.name()].ranges.push_back(StrCat(info.collection().name(), " ", DescribeRange(zone.range(), pattern)));
  }
  std::vector<std::string> objects;
  for (auto& [name, members] : zones) {
    if (cli.json) {
      for (std::string& text : members.shards) text = JsonString(text);
      for (std::string& text : members.ranges) text = JsonString(text);
      objects.push_back(JsonObject()
                            .Add("name", name)
                            .AddRaw("shards", JsonArray(members.shards))
                            .AddRaw("ranges", JsonArray(members.ranges))
                            .Finish());
      continue;
    }
    cli.Line(StrCat(name, ": ", members.shards.empty() ? "no shard" : absl::StrJoin(members.shards, ", ")));
    for (const std::string& range : members.ranges) cli.Line("  " + range);
  }
  if (cli.json) cli.Line(JsonObject().AddRaw("zones", JsonArray(objects)).Finish());
  if (!cli.json && zones.empty()) cli.Line("no zones. To begin one: terrane shard tag SHARD --add ZONE");
  return kExitOk;
}

absl::StatusOr<std::string> ReadBorder(const document::ShardKeyPattern& pattern, const std::string& text) {
  if (!pattern.hashed()) {
    TERRANE_ASSIGN_OR_RETURN(std::string border, document::ReadKeyText(pattern, text));
    const auto names_hash = [](const std::string& json) { return json.find("$hash") != std::string::npos; };
    if (!pattern.hashed_field() || names_hash(text) || !names_hash(pattern.DescribeKey(border))) return border;
    return InvalidArgument("the values of the hashed field of ", pattern.ToString(), " lie in no order. ",
                           R"(Leave it out, or give {"$maxKey": 1} or a hash, such as {"$hash": "8000000000000000"})");
  }
  if (text != "-inf" && !text.starts_with("hash:")) {
    return InvalidArgument("the shard key ", pattern.ToString(), " is hashed, so its values lie in no order. ",
                           "Give a hash, such as hash:8 for the middle");
  }
  TERRANE_ASSIGN_OR_RETURN(std::string key, document::ReadKeyText(pattern, text));
  // No document lies before the least hash.
  return key.find_first_not_of('\0') == std::string::npos ? std::string() : key;
}

absl::StatusOr<int> SetZone(Cli& cli, const ZoneOptions& options) {
  if (options.sets && options.zone.empty()) return InvalidArgument("the name of the zone is empty");
  TERRANE_ASSIGN_OR_RETURN(const auto client, cli.Connect());
  TERRANE_ASSIGN_OR_RETURN(const v1::CollectionInfo info, FindCollection(cli, *client, options.collection));
  TERRANE_ASSIGN_OR_RETURN(const document::ShardKeyPattern pattern, PatternOf(info.collection()));
  v1::SetZoneRequest request;
  request.set_collection(options.collection);
  request.mutable_zone()->set_name(options.zone);
  v1::KeyRange& range = *request.mutable_zone()->mutable_range();
  range.set_unbounded(options.to == "+inf");
  const absl::StatusOr<std::string> from = ReadBorder(pattern, options.from);
  const absl::StatusOr<std::string> to = range.unbounded() ? std::string() : ReadBorder(pattern, options.to);
  if (!from.ok()) return Annotate(from.status(), "--from");
  if (!to.ok()) return Annotate(to.status(), "--to");
  range.set_min(*from);
  range.set_max(*to);
  v1::SetZoneResponse response;
  TERRANE_RETURN_IF_ERROR(client->Administer(request, &response, cli.Call()));
  const std::string what = options.sets ? StrCat(" is in zone ", options.zone,
                                                 ". The balancer brings its chunks there; it is ", response.balancer())
                                        : " is in no zone";
  cli.Line(cli.json ? ToJson(response) : StrCat(options.collection, " ", DescribeRange(range, pattern), what));
  return kExitOk;
}

absl::StatusOr<int> TagShard(Cli& cli, const TagOptions& options) {
  if (options.add.empty() && options.remove.empty())
    return InvalidArgument("give --add ZONE or --remove ZONE. terrane zone list shows the tags");
  TERRANE_ASSIGN_OR_RETURN(const auto client, cli.Connect());
  v1::TagShardRequest request;
  request.set_shard(options.shard);
  request.mutable_add()->Add(options.add.begin(), options.add.end());
  request.mutable_remove()->Add(options.remove.begin(), options.remove.end());
  v1::TagShardResponse response;
  TERRANE_RETURN_IF_ERROR(client->Administer(request, &response, cli.Call()));
  cli.Line(cli.json ? ToJson(response)
                    : StrCat(options.shard, " is in ",
                             response.tags().empty() ? "no zone" : absl::StrJoin(response.tags(), ", ")));
  return kExitOk;
}

}  // namespace

void AddZoneCommands(Command& root, Cli& cli) {
  Command& group = root.AddCommand("zone", "Ranges of keys that belong on certain shards: list, set, unset");
  group.Alias("zones").ListedAs(kPlacementListing).Hint("To put a shard into a zone: terrane shard tag s1 --add eu");
  AddCommand(group, cli, "list", "List the zones with their shards and ranges", std::make_shared<ZoneOptions>(),
             ListZones)
      .Example("terrane zone list");
  for (const bool sets : {true, false}) {
    const auto options = std::make_shared<ZoneOptions>(ZoneOptions{.sets = sets});
    Command& command = AddCommand(group, cli, sets ? "set" : "unset",
                                  sets ? "Put a range of keys into a zone" : "Take a range of keys out of its zones",
                                  options, SetZone);
    command.Example(sets ? R"(terrane zone set shop.orders eu --from '{"region": "eu"}' --to '{"region": "ev"}')"
                         : "terrane zone unset shop.orders");
    command.Add("collection", &options->collection, kCollectionHelp).Required();
    if (sets) command.Add("zone", &options->zone, "Name of the zone, which shards have as a tag").Required();
    command.Add("--from", &options->from, "The first shard key of the range (default -inf)").Type("KEY");
    command.Add("--to", &options->to, "The first shard key after the range (default +inf)").Type("KEY");
  }
  const auto tag = std::make_shared<TagOptions>();
  Command& command =
      AddCommand(*root.Find("shard"), cli, "tag", "Put a shard into zones, or take it out", tag, TagShard);
  command.Example("terrane shard tag s1 --add eu");
  command.Add("shard", &tag->shard, "Name of the shard").Required();
  command.Add("--add", &tag->add, "A zone that it joins; may be repeated").Type("ZONE");
  command.Add("--remove", &tag->remove, "A zone that it leaves; may be repeated").Type("ZONE");
}

}  // namespace terrane::tools
