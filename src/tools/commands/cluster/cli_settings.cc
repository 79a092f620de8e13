// terrane settings list|get|set|reset: settings of the whole cluster.
#include "common/base/suggest.h"
#include "common/runtime/process.h"
#include "tools/cli_command.h"
#include "tools/json.h"
#include "tools/table.h"

namespace terrane::tools {
namespace {

struct SettingOptions {
  std::string name, value;
};

absl::StatusOr<v1::SettingInfo> FindSetting(Cli& cli, client::Client& client, const std::string& name) {
  TERRANE_ASSIGN_OR_RETURN(const v1::ListSettingsResponse list, client.ListSettings(cli.Call()));
  std::vector<std::string> names;
  for (const v1::SettingInfo& setting : list.known()) {
    if (setting.name() == name) return setting;
    names.push_back(setting.name());
  }
  // Settings for tests are not listed, but can be set.
  if (const auto set = list.settings().find(name); set != list.settings().end()) {
    v1::SettingInfo setting;
    setting.set_name(name);
    setting.set_value(set->second);
    return setting;
  }
  const std::string mean = DidYouMean(name, names);
  return NotFound("no setting ", name, mean.empty() ? ". All settings: terrane settings list" : mean);
}

absl::StatusOr<int> ListSettings(Cli& cli, const SettingOptions&) {
  TERRANE_ASSIGN_OR_RETURN(std::unique_ptr<client::Client> client, cli.Connect());
  TERRANE_ASSIGN_OR_RETURN(const v1::ListSettingsResponse list, client->ListSettings(cli.Call()));
  if (cli.json) {
    cli.Line(ToJson(list));
    return kExitOk;
  }
  std::vector<std::vector<std::string>> rows;
  for (const v1::SettingInfo& setting : list.known()) {
    const bool changed = setting.value() != setting.default_value();
    rows.push_back({setting.name(), setting.value(),
                    changed
                        ? StrCat("(default ", setting.default_value().empty() ? "none" : setting.default_value(), ")")
                        : "(default)",
                    setting.description()});
  }
  for (const std::string& line : Table({{}, {.right = true}, {}, {}}, rows)) cli.Line(line);
  return kExitOk;
}

absl::StatusOr<int> GetSetting(Cli& cli, const SettingOptions& options) {
  TERRANE_ASSIGN_OR_RETURN(std::unique_ptr<client::Client> client, cli.Connect());
  TERRANE_ASSIGN_OR_RETURN(const v1::SettingInfo setting, FindSetting(cli, *client, options.name));
  cli.Line(cli.json ? ToJson(setting) : setting.value());
  return kExitOk;
}

absl::StatusOr<int> ChangeSetting(Cli& cli, const std::string& name, const std::string& value) {
  TERRANE_ASSIGN_OR_RETURN(std::unique_ptr<client::Client> client, cli.Connect());
  TERRANE_RETURN_IF_ERROR(client->SetSetting(name, value, cli.Call()));
  if (cli.json) {
    cli.Line(JsonObject().Add("name", name).Add("value", value).Finish());
  } else {
    cli.Line(value.empty() ? name + " has its default value again" : StrCat(name, " is ", value));
  }
  return kExitOk;
}

absl::StatusOr<int> SetSetting(Cli& cli, const SettingOptions& options) {
  if (options.value.empty()) {
    return InvalidArgument("the value is empty. To restore the default: terrane settings reset ", options.name);
  }
  return ChangeSetting(cli, options.name, options.value);
}

absl::StatusOr<int> ResetSetting(Cli& cli, const SettingOptions& options) {
  return ChangeSetting(cli, options.name, "");
}

}  // namespace

void AddSettingsCommands(Command& root, Cli& cli) {
  Command& group = root.AddCommand("settings", "Settings of the whole cluster: list, get, set, reset");
  group.Alias("setting").ListedAs(kSettingsListing);
  const auto add = [&](const std::string& name, const std::string& help,
                       absl::StatusOr<int> (*run)(Cli&, const SettingOptions&)) -> Command& {
    auto options = std::make_shared<SettingOptions>();
    Command& command = AddCommand(group, cli, name, help, options, run);
    if (name != "list") command.Add("name", &options->name, "Name of the setting").Required();
    if (name == "set") command.Add("value", &options->value, "Its new value").Required();
    return command;
  };
  add("list", "List the settings with their values and defaults", ListSettings).Example("terrane settings list");
  add("get", "Print the value of a setting", GetSetting).Example("terrane settings get migration.moves_per_shard");
  add("set", "Change a setting at once", SetSetting).Example("terrane settings set migration.moves_per_shard 8");
  add("reset", "Restore the default of a setting", ResetSetting)
      .Example("terrane settings reset migration.moves_per_shard");
}

}  // namespace terrane::tools
