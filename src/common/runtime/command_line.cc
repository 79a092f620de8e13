#include "common/runtime/command_line.h"

#include <CLI/CLI.hpp>
#include <cstdlib>
#include <functional>
#include <iostream>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "common/base/status.h"
#include "common/base/suggest.h"
#include "common/base/units.h"
#include "common/runtime/process.h"
#include "common/runtime/process_record.h"
#include "common/runtime/settings_file.h"

namespace terrane {
namespace {

std::string EnvironmentName(const std::string& name) {
  return "TERRANE_" + absl::AsciiStrToUpper(absl::StrReplaceAll(name, {{"-", "_"}}));
}

// CLI11 takes a non-empty result as an error message.
template <typename T>
std::string Take(absl::StatusOr<T> parsed, T* target) {
  if (!parsed.ok()) return std::string(MessageOf(parsed.status()));
  *target = *std::move(parsed);
  return "";
}

}  // namespace

struct CommandLine::Rep {
  struct Setting {
    std::string name;
    bool list = false;
    // Reads the text into the target and returns "" or what is wrong with it. Null: a switch.
    std::function<std::string(const std::string&)> take;
  };

  explicit Rep(std::string program, std::string about) : app(std::move(about), std::move(program)) {}

  void Define(const std::string& name, const std::string& shown_default, const std::string& help,
              std::function<std::string(const std::string&)> take, bool list = false) {
    CLI::callback_t callback = [take, name](const CLI::results_t& results) {
      if (std::string wrong = take(results.back()); !wrong.empty()) throw CLI::ValidationError("--" + name, wrong);
      return true;
    };
    CLI::Option* option = app.add_option("--" + name, std::move(callback), Help(name, help));
    if (!shown_default.empty()) option->default_str(shown_default);
    option->multi_option_policy(CLI::MultiOptionPolicy::TakeLast);
    settings.push_back({name, list, std::move(take)});
  }

  static std::string Help(const std::string& name, const std::string& help) {
    return help + " [" + EnvironmentName(name) + "]";
  }

  CLI::App app;
  std::vector<Setting> settings;
};

// Reads the settings file for CLI11, whose own reader keeps the last element of a list and drops the others.
class CommandLine::File : public CLI::Config {
 public:
  explicit File(Rep* rep) : rep_(*rep) {}

  std::string to_config(const CLI::App*, bool, bool, std::string) const override { return ""; }
  std::vector<CLI::ConfigItem> from_config(std::istream& input) const override {
    const std::string text((std::istreambuf_iterator<char>(input)), std::istreambuf_iterator<char>());
    const absl::StatusOr<std::vector<FileSetting>> settings = ParseSettings(text);
    if (!settings.ok()) throw CLI::ConfigError(std::string(MessageOf(settings.status())));
    std::vector<CLI::ConfigItem> items;
    for (const FileSetting& setting : *settings) {
      const std::string value = absl::StrJoin(setting.values, ",");
      if (const std::string wrong = Check(setting, value); !wrong.empty()) {
        throw CLI::ConfigError(StrCat("line ", setting.line, ": ", wrong));
      }
      items.emplace_back();
      items.back().name = setting.name;
      items.back().inputs = {value};
    }
    return items;
  }

 private:
  // Returns "", or what is wrong with the setting. Stores the value if neither a flag nor the environment has set it.
  std::string Check(const FileSetting& setting, const std::string& value) const {
    std::vector<std::string> names;
    for (const Rep::Setting& known : rep_.settings) {
      names.push_back(known.name);
      if (known.name != setting.name) continue;
      if (setting.list && !known.list) return setting.name + " takes one value, not a list";
      if (known.take == nullptr) {
        bool on = false;
        return CLI::detail::lexical_cast(value, on) ? ""
                                                    : StrCat(setting.name, ": \"", value, "\" is not true or false");
      }
      if (!rep_.app.get_option("--" + setting.name)->empty()) return "";  // a flag or the environment has set it
      const std::string wrong = known.take(value);
      return wrong.empty() ? "" : setting.name + ": " + wrong;
    }
    return StrCat("no setting ", setting.name, DidYouMean(setting.name, names));
  }

  const Rep& rep_;
};

CommandLine::CommandLine(std::string program, std::string about, std::string version)
    : rep_(std::make_unique<Rep>(std::move(program), std::move(about))) {
  CLI::App& app = rep_->app;
  app.set_version_flag("--version", std::move(version), "Print version and commit");
  app.set_config("--config", "", "File with settings (TOML: name = value)")->envname("TERRANE_CONFIG");
  app.config_formatter(std::make_shared<File>(rep_.get()));
  app.allow_config_extras(CLI::config_extras_mode::error);
}

CommandLine::~CommandLine() = default;

void CommandLine::Add(const std::string& name, std::string* target, const std::string& help) {
  rep_->Define(name, *target, help, [target](const std::string& text) {
    *target = text;
    return "";
  });
}

void CommandLine::Add(const std::string& name, int64_t* target, int64_t min, int64_t max, const std::string& help) {
  rep_->Define(name, std::to_string(*target), help, [=](const std::string& text) -> std::string {
    int64_t value = 0;
    if (!absl::SimpleAtoi(text, &value) || value < min || value > max) {
      return StrCat("\"", text, "\" is not a whole number from ", min, " to ", max);
    }
    *target = value;
    return "";
  });
}

void CommandLine::Add(const std::string& name, double* target, const std::string& help) {
  rep_->Define(name, StrCat(*target), help, [target](const std::string& text) -> std::string {
    return absl::SimpleAtod(text, target) ? "" : "\"" + text + "\" is not a number";
  });
}

void CommandLine::Add(const std::string& name, bool* target, const std::string& help) {
  rep_->app.add_flag("--" + name, *target, Rep::Help(name, help));
  rep_->settings.push_back({name, false, nullptr});
}

void CommandLine::Add(const std::string& name, std::chrono::milliseconds* target, const std::string& help) {
  const int64_t ms = target->count();
  rep_->Define(name, ms > 0 && ms % 1000 == 0 ? StrCat(ms / 1000, "s") : StrCat(ms, "ms"), help,
               [target](const std::string& text) { return Take(ParseDuration(text), target); });
}

void CommandLine::Add(const std::string& name, std::vector<std::string>* target, const std::string& help) {
  const auto take = [target](const std::string& text) {
    target->clear();
    for (const absl::string_view element : absl::StrSplit(text, ',')) {
      const absl::string_view trimmed = absl::StripAsciiWhitespace(element);
      if (!trimmed.empty()) target->emplace_back(trimmed);
    }
    return "";
  };
  rep_->Define(name, "", help, take, /*list=*/true);
}

void CommandLine::Add(const std::string& name, const std::string& shown_default,
                      std::function<std::string(const std::string&)> take, const std::string& help) {
  rep_->Define(name, shown_default, help, std::move(take));
}

void CommandLine::AddBytes(const std::string& name, int64_t* target, const std::string& help) {
  const int64_t bytes = *target;
  rep_->Define(name, bytes > 0 && bytes % (1 << 20) == 0 ? StrCat(bytes >> 20, "MiB") : StrCat(bytes), help,
               [target](const std::string& text) { return Take(ParseBytes(text), target); });
}

void CommandLine::Require(const std::string& name) {
  rep_->app.get_option("--" + name)->required();
}

std::optional<int> CommandLine::Parse(int argc, const char* const* argv) {
  // Put the environment before the arguments: flags come later and win. CLI11 itself would read the environment after
  // the file, and the file would win. Ignore empty variables, because --name= would take the next argument as its
  // value.
  std::vector<std::string> arguments;
  for (const Rep::Setting& setting : rep_->settings) {
    const char* value = getenv(EnvironmentName(setting.name).c_str());
    if (value != nullptr && *value != '\0') arguments.push_back("--" + setting.name + "=" + value);
  }
  const auto names_a_file = [](std::string_view word) { return word == "--config" || word.starts_with("--config="); };
  const char* const file = getenv("TERRANE_CONFIG");
  if (file != nullptr && *file != '\0' && std::none_of(argv + 1, argv + argc, names_a_file))
    arguments.push_back(StrCat("--config=", file));
  for (int i = 1; i < argc; ++i) arguments.emplace_back(argv[i]);
  std::reverse(arguments.begin(), arguments.end());  // CLI11 reads them from the end
  try {
    rep_->app.parse(std::move(arguments));
  } catch (const CLI::CallForHelp&) {
    std::cout << rep_->app.help();
    return kExitOk;
  } catch (const CLI::CallForVersion& version) {
    std::cout << version.what() << "\n";
    return kExitOk;
  } catch (const CLI::ConfigError& error) {
    std::cerr << "error: " << rep_->app.get_config_ptr()->as<std::string>() << ": " << error.what() << ". See "
              << rep_->app.get_name() << " --help\n";
    return kExitUsage;
  } catch (const CLI::Error& error) {
    std::cerr << "error: " << error.what() << ". See " << rep_->app.get_name() << " --help\n";
    return kExitUsage;
  }
  std::vector<std::string> given;
  for (const Rep::Setting& setting : rep_->settings) {
    const CLI::results_t& values = rep_->app.get_option("--" + setting.name)->results();
    if (!values.empty()) given.push_back(StrCat(setting.name, "=", values.back()));
  }
  ProcessRecord::OfProcess().SetSettings(std::move(given));
  return std::nullopt;
}

}  // namespace terrane
