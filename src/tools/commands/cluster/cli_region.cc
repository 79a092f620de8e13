// terrane region list|shift|maintain
#include <algorithm>
#include <map>
#include <set>
#include <thread>

#include "absl/strings/str_join.h"
#include "common/base/progress.h"
#include "common/base/suggest.h"
#include "common/base/units.h"
#include "common/limits/region_names.h"
#include "common/runtime/process.h"
#include "terrane/v1/nodes.pb.h"
#include "tools/cli_command.h"
#include "tools/commands/cluster/cli_maintain.h"
#include "tools/interrupt.h"
#include "tools/json.h"
#include "tools/table.h"

namespace terrane::tools {
namespace {

constexpr std::chrono::milliseconds kBetweenLooksAtLeaders(100);
constexpr std::chrono::minutes kUsualTimeForAShift(2);

struct RegionOptions {
  std::string region;
  std::optional<std::chrono::milliseconds> wait;
};

struct RegionFigures {
  int64_t nodes = 0;
  int64_t silent = 0;
  int64_t held = 0;
  int64_t voters = 0;
  int64_t non_voters = 0;
  int64_t leaders = 0;
};

std::map<std::string, RegionFigures> FiguresOfRegions(const v1::ListNodesResponse& list) {
  std::map<std::string, RegionFigures> regions;
  for (const v1::NodeInfo& node : list.nodes()) {
    RegionFigures& figures = regions[node.region()];
    ++figures.nodes;
    figures.silent += node.answers() ? 0 : 1;
    figures.held += node.hold_left_ms() > 0 ? 1 : 0;
    figures.voters += std::ranges::count(node.roles(), false, &v1::NodeInfo::Role::learner);
    figures.non_voters += std::ranges::count(node.roles(), true, &v1::NodeInfo::Role::non_voter);
    figures.leaders += std::ranges::count(node.roles(), true, &v1::NodeInfo::Role::leader);
  }
  return regions;
}

absl::StatusOr<int> ListRegions(Cli& cli, const RegionOptions&) {
  TERRANE_ASSIGN_OR_RETURN(const auto client, cli.Connect());
  v1::ListNodesResponse list;
  TERRANE_RETURN_IF_ERROR(client->Administer(v1::ListNodesRequest(), &list, cli.Call()));
  const std::map<std::string, RegionFigures> regions = FiguresOfRegions(list);
  std::vector<std::string> objects;
  std::vector<std::vector<std::string>> rows = {{"region", "nodes", "voters", "non-voters", "leaders", "state"}};
  for (const auto& [name, has] : regions) {
    const auto place = std::ranges::find(list.preferred_regions(), name);
    const int64_t choice = place == list.preferred_regions().end() ? 0 : place - list.preferred_regions().begin() + 1;
    JsonObject object;
    object.Add("region", name).Add("nodes", has.nodes).Add("silent", has.silent).Add("held", has.held);
    object.Add("voters", has.voters).Add("non_voters", has.non_voters).Add("leaders", has.leaders);
    objects.push_back(object.Add("preference", choice).Finish());
    std::vector<std::string> remarks = {has.silent == 0 ? "answers" : StrCat(has.silent, " silent")};
    if (has.held > 0) remarks.push_back(StrCat(has.held, " under maintenance"));
    if (choice > 0) remarks.push_back(choice == 1 ? "preferred" : StrCat("choice ", choice));
    rows.push_back({name.empty() ? "-" : name, Count(has.nodes), Count(has.voters), Count(has.non_voters),
                    Count(has.leaders), absl::StrJoin(remarks, ", ")});
  }
  if (cli.json) {
    cli.Line(JsonObject().AddRaw("regions", JsonArray(objects)).Finish());
  } else if (regions.size() == regions.count("")) {
    cli.Line("no node names its region. To do that, start it with: terrane serve --region NAME");
  } else {
    const Column number{.right = true};
    for (const std::string& line : Table({{}, number, number, number, number, {}}, rows)) cli.Line(line);
  }
  return kExitOk;
}

// The groups, by where their leaders are.
struct Shift {
  std::set<std::string> done;
  std::set<std::string> open;
  std::set<std::string> stuck;  // no voter in the region can take the lead
};

Shift ShiftTo(const std::string& region, const v1::ListNodesResponse& list) {
  Shift shift;
  for (const v1::NodeInfo& node : list.nodes()) {
    const bool may_lead = node.region() == region && node.answers() && node.hold_left_ms() == 0 && !node.retiring();
    for (const v1::NodeInfo::Role& role : node.roles()) {
      const std::string group = role.shard().empty() ? "metadata" : role.shard();
      shift.stuck.insert(group);
      if (may_lead && !role.learner()) (role.leader() ? shift.done : shift.open).insert(group);
    }
  }
  std::erase_if(shift.open, [&shift](const std::string& group) { return shift.done.contains(group); });
  std::erase_if(shift.stuck, [&shift](const std::string& group) {
    return shift.done.contains(group) || shift.open.contains(group);
  });
  return shift;
}

absl::Status CheckMayLead(const std::string& region, const v1::ListNodesResponse& list) {
  const std::map<std::string, RegionFigures> regions = FiguresOfRegions(list);
  if (!regions.contains(region)) {
    std::vector<std::string> names;
    names.reserve(regions.size());
    for (const auto& [name, figures] : regions) names.push_back(name);
    return NotFound("no node is in the region ", region, DidYouMean(region, names));
  }
  const Shift shift = ShiftTo(region, list);
  if (!shift.done.empty() || !shift.open.empty()) return absl::OkStatus();
  return FailedPrecondition("the region ", region, " cannot lead: ",
                            regions.at(region).voters == 0 ? "it has no voters (setting regions.voters)"
                                                           : "its nodes are silent, retire, or are under maintenance");
}

// Puts the region before the other preferred ones. kAborted: another command has changed them meanwhile.
absl::Status PreferRegion(Cli& cli, client::Client& client, const std::string& region, v1::ListNodesResponse* list) {
  TERRANE_ASSIGN_OR_RETURN(v1::ListSettingsResponse before, client.ListSettings(cli.Call()));
  TERRANE_RETURN_IF_ERROR(client.Administer(v1::ListNodesRequest(), list, cli.Call()));
  TERRANE_RETURN_IF_ERROR(CheckMayLead(region, *list));
  std::vector<std::string> preferred = {region};
  std::ranges::remove_copy(list->preferred_regions(), std::back_inserter(preferred), region);
  v1::SetSettingRequest request;
  v1::SetSettingResponse response;
  request.set_name("regions.preferred");
  request.set_value(absl::StrJoin(preferred, ","));
  request.set_expected((*before.mutable_settings())[request.name()]);
  return client.Administer(request, &response, cli.Call());
}

absl::StatusOr<int> ShiftLeaders(Cli& cli, const RegionOptions& options) {
  const std::string& region = options.region;
  TERRANE_RETURN_IF_ERROR(Annotate(CheckRegionName(region), "region"));
  TERRANE_ASSIGN_OR_RETURN(const auto client, cli.Connect());
  v1::ListNodesResponse list;
  absl::Status preferred = PreferRegion(cli, *client, region, &list);
  while (absl::IsAborted(preferred)) preferred = PreferRegion(cli, *client, region, &list);
  TERRANE_RETURN_IF_ERROR(preferred);
  const auto began = std::chrono::steady_clock::now();
  const auto passed = [began] { return std::chrono::steady_clock::now() - began; };
  const InterruptWatch watch;
  ProgressLine progress(cli.err, cli.err_is_terminal, !cli.json);
  Shift shift = ShiftTo(region, list);
  // A new leader of the metadata service has not heard from all nodes yet, so fewer groups may seem able to shift.
  const size_t able = shift.done.size() + shift.open.size();
  while (shift.done.size() < able && passed() < options.wait.value_or(kUsualTimeForAShift)) {
    if (Interrupted() != 0) return absl::CancelledError("interrupted; the shift continues without this command");
    progress.Update(StrCat("shifting: ", shift.done.size(), " of ", able, " leaders"));
    std::this_thread::sleep_for(kBetweenLooksAtLeaders);
    TERRANE_RETURN_IF_ERROR(client->Administer(v1::ListNodesRequest(), &list, cli.Call()));
    shift = ShiftTo(region, list);
  }
  progress.Erase();
  const std::chrono::duration<double, std::milli> time = passed();
  const int64_t groups = std::ssize(shift.done) + std::ssize(shift.open) + std::ssize(shift.stuck);
  if (cli.json) {
    JsonObject object;
    object.Add("region", region).Add("groups", groups).Add("leaders", int64_t{std::ssize(shift.done)});
    cli.Line(object.Add("seconds", time.count() / 1000).Finish());
  } else {
    cli.Line(StrCat(region, " is preferred, and leads ", shift.done.size(), " of ", Plural(groups, "group"), " after ",
                    FormatMillis(time.count())));
    if (!shift.open.empty())
      cli.Line(StrCat("  open   ", absl::StrJoin(shift.open, ", "), ": the shift continues (terrane node plan)"));
    if (!shift.stuck.empty())
      cli.Line(StrCat("  waits  ", absl::StrJoin(shift.stuck, ", "), ": no voter in ", region, " can lead"));
  }
  return std::ssize(shift.done) == groups ? kExitOk : kExitFailure;
}

}  // namespace

void AddRegionCommands(Command& root, Cli& cli) {
  Command& group = root.AddCommand("region", "Regions of the nodes: list, shift, maintain");
  group.ListedAs(kPlacementListing).Hint("A node names its region when it starts: terrane serve --region NAME");
  const auto options = std::make_shared<RegionOptions>();
  AddCommand(group, cli, "list", "List the regions with their nodes, voters and leaders", options, ListRegions)
      .Example("terrane region list");
  Command& shift =
      AddCommand(group, cli, "shift", "Prefer a region, and wait until all leaders are there; exit code 1 if not",
                 options, ShiftLeaders);
  shift.Example("terrane region shift us");
  shift.Add("region", &options->region, "Its name").Required();
  shift.Add("--wait", &options->wait, "Wait at most this long (default 2m)");
  AddMaintainCommand(group, cli, Maintained::kRegion);
}

}  // namespace terrane::tools
