// The options of mongod that terrane-mongod knows. All others are refused.
#pragma once

#include <span>
#include <string>
#include <string_view>

namespace terrane::server::mongod {

struct Option {
  enum class Form { kSwitch, kText, kWhole, kNumber };
  enum class Effect { kObeyed, kNone, kRefused };

  std::string_view flag;  // without dashes; empty: only in the file
  std::string_view path;  // in the file; empty: only on the command line
  Form form = Form::kText;
  Effect effect = Effect::kNone;
  std::string_view about;    // for --help, or why it is refused
  std::string_view implied;  // set: the flag takes no value, and stands for this one

  std::string key() const { return std::string(path.empty() ? flag : path); }
};

std::span<const Option> KnownOptions();
// Null: there is none.
const Option* OptionWithFlag(std::string_view flag);
const Option* OptionWithKey(std::string_view key);

std::string HelpText();

}  // namespace terrane::server::mongod
