#include "server/mongod/options.h"

#include <yaml-cpp/yaml.h>

#include <algorithm>
#include <cmath>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "common/base/status.h"
#include "common/runtime/process.h"
#include "document/builder.h"
#include "document/extended_json.h"

namespace terrane::server::mongod {
namespace {

using Values = Options::Values;

// mongod still takes the names from before version 4.2.
std::string WithTlsNames(const std::string& name) {
  return absl::StrReplaceAll(
      name, {{"sslPEMKeyFile", "tlsCertificateKeyFile"}, {"PEMKeyFile", "certificateKeyFile"}, {"ssl", "tls"}});
}

absl::Status UnknownOption(const std::string& name) {
  return InvalidArgument("terrane-mongod has no option ", name, "; see terrane-mongod --help");
}

absl::Status Put(const std::string& key, const std::string& value, Values* values) {
  if (values->try_emplace(key, value).first->second == value) return absl::OkStatus();
  return InvalidArgument(key, " is given twice, with different values");
}

// `name` is what the user has written.
absl::Status Take(const Option& option, const std::string& name, std::string value, Values* values) {
  if (option.form == Option::Form::kSwitch) {
    const std::optional<bool> truth = TruthOf(value);
    if (!truth) return InvalidArgument(name, " is '", value, "'; expected true or false");
    value = *truth ? "true" : "false";
  }
  const bool is_off = option.form == Option::Form::kSwitch && value == "false";
  if (option.effect == Option::Effect::kRefused && !is_off)
    return InvalidArgument(name, " is not supported: ", option.about);
  if (value.empty()) return InvalidArgument(name, " needs a value");
  if (int32_t whole = 0; option.form == Option::Form::kWhole && !absl::SimpleAtoi(value, &whole))
    return InvalidArgument(name, " is '", value, "'; expected a whole number");
  if (double number = 0;
      option.form == Option::Form::kNumber && !(absl::SimpleAtod(value, &number) && std::isfinite(number)))
    return InvalidArgument(name, " is '", value, "'; expected a number");
  if (option.path == "net.bindIpAll") return is_off ? absl::OkStatus() : Put("net.bindIp", "*", values);
  if (option.path != "setParameter") return Put(option.key(), value, values);
  const size_t equals = value.find('=');
  if (equals == std::string::npos) return InvalidArgument(name, " is '", value, "'; expected NAME=VALUE");
  return Put(StrCat(kParameterPrefix, value.substr(0, equals)), value.substr(equals + 1), values);
}

std::string LongForm(const std::string& word) {
  if (word == "-f") return "--config";
  if (word == "-h") return "--help";
  const bool is_verbose = word.starts_with("-v") && word.find_first_not_of('v', 1) == std::string::npos;
  return is_verbose || word.starts_with("--verbose=v") ? "--verbose" : word;
}

absl::Status ReadWords(const std::vector<std::string>& words, Values* values) {
  for (size_t i = 0; i < words.size(); ++i) {
    const std::string word = LongForm(words[i]);
    if (word == "run") continue;  // old init scripts end with it
    const size_t equals = word.find('=');
    const std::string name = word.substr(0, equals);
    const Option* const option = OptionWithFlag(name.starts_with("--") ? WithTlsNames(name.substr(2)) : "");
    if (option == nullptr) return UnknownOption(name);
    const bool needs_value = option->form != Option::Form::kSwitch && option->implied.empty();
    std::string value = needs_value ? "" : "true";
    if (equals != std::string::npos) {
      value = word.substr(equals + 1);
    } else if (i + 1 < words.size() &&
               (needs_value ? !words[i + 1].starts_with("--") : TruthOf(words[i + 1]).has_value())) {
      value = words[++i];
    }
    if (!option->implied.empty()) {
      const std::optional<bool> truth = TruthOf(value);
      if (!truth) return InvalidArgument(name, " takes no value");
      if (!*truth && option->flag != "noauth") continue;
      value = *truth ? option->implied : "enabled";
    }
    TERRANE_RETURN_IF_ERROR(Take(*option, name, value, values));
  }
  return absl::OkStatus();
}

// `prefix` is empty, or ends with a dot.
absl::Status ReadSection(const YAML::Node& section, const std::string& prefix, Values* values) {
  for (const auto& entry : section) {
    const std::string name = prefix + entry.first.Scalar();
    const std::string path = WithTlsNames(name);
    const YAML::Node value = entry.second;
    if (path.starts_with("systemLog.component")) continue;  // how much the parts of MongoDB log
    const bool is_section = path == "setParameter" || std::ranges::any_of(KnownOptions(), [&](const Option& option) {
                              return option.path.starts_with(path + ".");
                            });
    const Option* const option = OptionWithKey(path);
    if (is_section) {
      if (!value.IsMap() && !value.IsNull()) return InvalidArgument(name, " must be a section");
      TERRANE_RETURN_IF_ERROR(ReadSection(value, name + ".", values));
    } else if (!name.starts_with(kParameterPrefix) && (option == nullptr || option->path.empty())) {
      return UnknownOption(name);
    } else if (!value.IsScalar()) {
      return InvalidArgument(name, " needs a single value");
    } else {
      TERRANE_RETURN_IF_ERROR(option == nullptr ? Put(name, value.Scalar(), values)
                                                : Take(*option, name, value.Scalar(), values));
    }
  }
  return absl::OkStatus();
}

// The older format has a line `flag = value` for each option. nullopt: the text has another format.
std::optional<std::vector<std::string>> WordsOfOldFormat(const std::string& text) {
  std::vector<std::string> words;
  for (absl::string_view line : absl::StrSplit(text, '\n')) {
    line = absl::StripAsciiWhitespace(line.substr(0, line.find('#')));
    if (line.empty()) continue;
    const size_t equals = line.find('=');
    if (equals >= line.find(':')) return std::nullopt;
    words.push_back(StrCat("--", absl::StripAsciiWhitespace(line.substr(0, equals)), "=",
                           absl::StripAsciiWhitespace(line.substr(equals + 1))));
  }
  return words;
}

absl::Status ReadConfiguration(const std::string& text, Values* values) {
  if (const auto words = WordsOfOldFormat(text)) return ReadWords(*words, values);
  try {
    for (const YAML::Node& top : YAML::LoadAll(text)) {
      if (!top.IsMap() && !top.IsNull())
        return InvalidArgument("expected YAML with sections, such as net: {port: 27017}");
      TERRANE_RETURN_IF_ERROR(ReadSection(top, "", values));
    }
  } catch (const YAML::Exception& error) {
    return InvalidArgument("line ", error.mark.line + 1, ": ", error.msg);
  }
  return absl::OkStatus();
}

document::Value TypedValue(const Options& options, const std::string& key) {
  const Option* const option = OptionWithKey(key);
  const Option::Form form = option != nullptr ? option->form : Option::Form::kText;
  if (form == Option::Form::kText) return document::Value::String(options.Text(key));
  if (form == Option::Form::kSwitch) return document::Value::Bool(options.IsOn(key));
  const double number = options.Number(key).value_or(0);
  return form == Option::Form::kWhole ? document::Value::Int32(static_cast<int32_t>(number))
                                      : document::Value::Double(number);
}

document::Builder SectionOf(const Options& options, const std::string& prefix) {
  document::Builder section;
  std::string last;
  for (const auto& [key, text] : options.values()) {
    if (!key.starts_with(prefix)) continue;
    const std::string rest = key.substr(prefix.size());
    const std::string name = prefix == kParameterPrefix ? rest : rest.substr(0, rest.find('.'));
    if (name == rest) {
      section.Append(name, TypedValue(options, key));
    } else if (std::exchange(last, name) != name) {
      section.Append(name, SectionOf(options, StrCat(prefix, name, ".")));
    }
  }
  return section;
}

// A value of JSON is one of YAML too.
void AppendYaml(std::string_view bson, const std::string& indent, std::string* text) {
  for (const document::Field& field : document::Fields(bson)) {
    if (field.value.IsContainer()) {
      StrAppend(text, indent, field.name, ":\n");
      AppendYaml(field.value.AsDocument(), indent + "  ", text);
    } else if (!indent.empty()) {
      StrAppend(text, indent, field.name, ": ", document::ToRelaxedJson(field.value), "\n");
    }
  }
}

}  // namespace

std::optional<bool> TruthOf(const std::string& text) {
  bool truth = false;
  return absl::SimpleAtob(text, &truth) ? std::optional(truth) : std::nullopt;
}

absl::StatusOr<Options> Options::Read(const std::vector<std::string>& words) {
  Options options;
  TERRANE_RETURN_IF_ERROR(ReadWords(words, &options.values_));
  if (options.Has("systemLog.path")) TERRANE_RETURN_IF_ERROR(Put("systemLog.destination", "file", &options.values_));
  const std::string file = options.Text("config");
  if (file.empty()) return options;
  const absl::StatusOr<std::string> text = ReadWholeFile(file);
  if (!text.ok()) return InvalidArgument("--config: ", MessageOf(text.status()));
  Values of_file;
  TERRANE_RETURN_IF_ERROR(Annotate(ReadConfiguration(*text, &of_file), file));
  for (const auto& [key, value] : of_file) {
    if ((key + value).find('\0') != std::string::npos) return InvalidArgument(file, " contains a zero byte");
    options.values_.try_emplace(key, value);
  }
  return options;
}

std::string Options::Text(const std::string& key, const std::string& otherwise) const {
  return Has(key) ? values_.at(key) : otherwise;
}

std::optional<double> Options::Number(const std::string& key) const {
  double number = 0;
  return absl::SimpleAtod(Text(key), &number) ? std::optional(number) : std::nullopt;
}

std::string Options::ToBson() const {
  return SectionOf(*this, "").Finish();
}

std::string Options::ToYaml() const {
  std::string text;
  AppendYaml(ToBson(), "", &text);
  return text;
}

}  // namespace terrane::server::mongod
