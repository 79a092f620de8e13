#include "tools/arguments.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <set>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "common/base/status.h"
#include "common/base/suggest.h"
#include "common/base/units.h"
#include "tools/help_text.h"

namespace terrane::tools {

Argument::Argument(std::string name, Value value, std::string type, std::string help, Take take)
    : name_(std::move(name)), value_(value), type_(std::move(type)), help_(std::move(help)), take_(std::move(take)) {}

Argument& Argument::RequiredWithout(std::string option) {
  alternative_ = std::move(option);
  return Required();
}

Argument& Argument::Required() {
  required_ = true;
  return *this;
}

Argument& Argument::Alias(std::string name) {
  aliases_.push_back(std::move(name));
  return *this;
}

Argument& Argument::Hidden() {
  hidden_ = true;
  return *this;
}

Argument& Argument::Type(std::string type) {
  type_ = std::move(type);
  return *this;
}

Argument& Argument::OneOf(std::vector<std::string> choices) {
  choices_ = std::move(choices);
  return *this;
}

Argument& Argument::TakeRest() {
  takes_rest_ = true;
  return *this;
}

std::vector<std::string> Argument::Spellings() const {
  std::vector<std::string> spellings = {IsOption() ? name_ : "--" + name_};
  spellings.insert(spellings.end(), aliases_.begin(), aliases_.end());
  return spellings;
}

std::string Argument::Usage() const {
  if (!IsOption()) return absl::AsciiStrToUpper(name_);
  if (value_ == Value::kNone) return name_;
  return StrCat(name_, value_ == Value::kOptional ? " [" + type_ + "]" : " " + type_);
}

absl::Status Argument::Accept(const std::string& value) const {
  if (!choices_.empty() && std::find(choices_.begin(), choices_.end(), value) == choices_.end()) {
    return InvalidArgument(name_, ": \"", value, "\" is none of ", absl::StrJoin(choices_, ", "));
  }
  const absl::Status status = take_(value);
  return status.ok() ? status : Annotate(status, name_);
}

Command::Command(std::string name, std::string help, const Command* parent)
    : name_(std::move(name)), help_(std::move(help)), parent_(parent) {}

Command& Command::AddCommand(std::string name, std::string help) {
  return *commands_.emplace_back(std::make_unique<Command>(std::move(name), std::move(help), this));
}

Command& Command::Alias(std::string name) {
  aliases_.push_back(std::move(name));
  return *this;
}

Command& Command::Hidden() {
  hidden_ = true;
  return *this;
}

Command& Command::ListedAs(std::string text) {
  listed_as_ = std::move(text);
  return *this;
}

Command& Command::Example(std::string line) {
  examples_.push_back(std::move(line));
  return *this;
}

Command& Command::Hint(std::string sentence) {
  hint_ = std::move(sentence);
  return *this;
}

Command& Command::TakeAnything() {
  takes_anything_ = true;
  return *this;
}

Argument& Command::Add(std::string name, std::string* target, std::string help) {
  return Add(std::move(name), "TEXT", std::move(help), [target](const std::string& value) {
    *target = value;
    return absl::OkStatus();
  });
}

Argument& Command::Add(std::string name, bool* target, std::string help) {
  return *arguments_.emplace_back(std::make_unique<Argument>(
      std::move(name), Argument::Value::kNone, "", std::move(help), [target](const std::string& value) {
        if (absl::SimpleAtob(value, target)) return absl::OkStatus();
        return InvalidArgument("\"", value, "\" is neither true nor false");
      }));
}

Argument& Command::Add(std::string name, std::vector<std::string>* target, std::string help) {
  return Add(std::move(name), "TEXT", std::move(help),
             [target](const std::string& value) {
               target->push_back(value);
               return absl::OkStatus();
             })
      .TakeRest();
}

Argument& Command::Add(std::string name, std::chrono::milliseconds* target, std::string help) {
  return Add(std::move(name), "DURATION", std::move(help), [target](const std::string& value) -> absl::Status {
    TERRANE_ASSIGN_OR_RETURN(*target, ParseDuration(value));
    return absl::OkStatus();
  });
}

Argument& Command::Add(std::string name, std::optional<std::chrono::milliseconds>* target, std::string help) {
  return Add(std::move(name), "DURATION", std::move(help), [target](const std::string& value) -> absl::Status {
    TERRANE_ASSIGN_OR_RETURN(*target, ParseDuration(value));
    return absl::OkStatus();
  });
}

Argument& Command::Add(std::string name, Wait* target, std::string help) {
  return *arguments_.emplace_back(
      std::make_unique<Argument>(std::move(name), Argument::Value::kOptional, "DURATION", std::move(help),
                                 [target](const std::string& value) -> absl::Status {
                                   target->wanted = value != "false";
                                   if (value == "true" || value == "false") return absl::OkStatus();
                                   TERRANE_ASSIGN_OR_RETURN(target->limit, ParseDuration(value));
                                   return absl::OkStatus();
                                 }));
}

Argument& Command::AddBytes(std::string name, int64_t* target, std::string help) {
  return Add(std::move(name), "SIZE", std::move(help), [target](const std::string& value) -> absl::Status {
    TERRANE_ASSIGN_OR_RETURN(*target, ParseBytes(value));
    return absl::OkStatus();
  });
}

Argument& Command::AddNumber(std::string name, int64_t least, int64_t greatest, std::function<void(int64_t)> take,
                             std::string help) {
  return Add(std::move(name), "NUMBER", std::move(help),
             [least, greatest, take = std::move(take)](const std::string& text) {
               int64_t value = 0;
               if (!absl::SimpleAtoi(text, &value)) return InvalidArgument("\"", text, "\" is not a whole number");
               if (value < 0 && least == 0) return InvalidArgument(value, " is negative");
               if (value < least) return InvalidArgument("at least ", least, ", not ", value);
               if (value > greatest) return InvalidArgument("at most ", greatest, ", not ", value);
               take(value);
               return absl::OkStatus();
             });
}

Argument& Command::Add(std::string name, std::string type, std::string help, Argument::Take take) {
  return *arguments_.emplace_back(std::make_unique<Argument>(std::move(name), Argument::Value::kNeeded, std::move(type),
                                                             std::move(help), std::move(take)));
}

std::string Command::Words() const {
  return parent_ == nullptr ? name_ : StrCat(parent_->Words(), " ", name_);
}

const Command* Command::Find(std::string_view name) const {
  for (const std::unique_ptr<Command>& command : commands_) {
    if (command->name_ == name) return command.get();
    if (std::find(command->aliases_.begin(), command->aliases_.end(), name) != command->aliases_.end()) {
      return command.get();
    }
  }
  return nullptr;
}

Command* Command::Find(std::string_view name) {
  return const_cast<Command*>(static_cast<const Command*>(this)->Find(name));
}

namespace {

using Given = std::set<const Argument*>;  // the arguments that have a value

// Finds the option `name` ("--limit") of the command or of one above it. Null: there is none.
const Argument* FindOption(const Command& command, std::string_view name) {
  for (const Command* at = &command; at != nullptr; at = at->parent()) {
    // Real options come before positional arguments that can be written as options.
    for (const bool option : {true, false}) {
      for (const std::unique_ptr<Argument>& argument : at->arguments()) {
        if (argument->IsOption() != option) continue;
        for (const std::string& spelling : argument->Spellings()) {
          if (spelling == name) return argument.get();
        }
      }
    }
  }
  return nullptr;
}

std::string SeeHelp(const Command& command) {
  return StrCat(". See ", command.Words(), " --help");
}

absl::Status NoOption(const Command& command, const std::string& word) {
  const std::string name = word.substr(0, word.find('='));
  std::vector<std::string> names = {"--help", "--version"};
  for (const Command* at = &command; at != nullptr; at = at->parent()) {
    for (const std::unique_ptr<Argument>& argument : at->arguments()) {
      if (!argument->hidden()) names.push_back(argument->Spellings().front());
    }
  }
  const std::string mean = DidYouMean(name, names);
  return InvalidArgument(command.Words(), " has no option ", name, mean.empty() ? SeeHelp(command) : mean);
}

std::vector<std::string> NamesOfCommands(const Command& command) {
  std::vector<std::string> names;
  for (const std::unique_ptr<Command>& below : command.commands()) {
    if (!below->hidden()) names.push_back(below->name());
  }
  return names;
}

// Finds all commands called `name` below `command`: "terrane cluster start" for "start".
void FindBelow(const Command& command, const std::string& name, std::vector<std::string>* found) {
  for (const std::unique_ptr<Command>& below : command.commands()) {
    if (below->hidden()) continue;
    if (below->name() == name) found->push_back(below->Words());
    FindBelow(*below, name, found);
  }
}

absl::Status NoCommand(const Command& command, const std::string& word) {
  std::string advice = DidYouMean(word, NamesOfCommands(command));
  if (advice.empty() && command.parent() != nullptr && !command.hint().empty()) advice = ". " + command.hint();
  if (advice.empty()) {
    const Command* root = &command;
    while (root->parent() != nullptr) root = root->parent();
    std::vector<std::string> elsewhere;
    FindBelow(*root, word, &elsewhere);
    advice = elsewhere.empty() ? SeeHelp(command) : StrCat(". Did you mean ", absl::StrJoin(elsewhere, ", or "), "?");
  }
  return InvalidArgument("no command ", command.Words(), " ", word, advice);
}

// Rewrites words that CLI11 would misread. It takes any word after --wait as its value. It does the same after
// `--name=`, which a shell writes if a variable is empty.
std::vector<std::string> WithClearValues(const Command& command, const std::vector<std::string>& words) {
  std::vector<std::string> clear;
  for (size_t i = 0; i < words.size(); ++i) {
    const std::string& word = words[i];
    if (word == "--") {
      clear.insert(clear.end(), words.begin() + static_cast<std::ptrdiff_t>(i), words.end());
      break;
    }
    const size_t equals = word.find('=');
    const Argument* option = word.starts_with("--") ? FindOption(command, word.substr(0, equals)) : nullptr;
    if (option != nullptr && option->value() == Argument::Value::kNeeded && equals == word.size() - 1) {
      clear.push_back(word.substr(0, equals));
      clear.emplace_back();
    } else if (option != nullptr && option->value() == Argument::Value::kOptional && equals == std::string::npos &&
               i + 1 < words.size() && ParseDuration(words[i + 1]).ok()) {
      clear.push_back(StrCat(word, "=", words[++i]));
    } else {
      clear.push_back(word);
    }
  }
  return clear;
}

// Reads the options of `command` and of the commands above it, up to the name of the next command. Returns the other
// words, including unknown options.
absl::StatusOr<std::vector<std::string>> ReadOptions(const Command& command, const std::vector<std::string>& words,
                                                     Request* request, Given* given) {
  CLI::App app;
  app.set_help_flag();  // this library prints its own help
  app.allow_extras();
  if (!command.commands().empty() || command.takes_anything()) app.prefix_command();
  const CLI::Option* help = app.add_flag("-h,--help");
  const CLI::Option* version = app.add_flag("--version");
  std::vector<std::pair<const Argument*, CLI::Option*>> options;
  for (const Command* at = &command; at != nullptr; at = at->parent()) {
    for (const std::unique_ptr<Argument>& argument : at->arguments()) {
      std::vector<std::string> names = argument->Spellings();
      std::erase_if(names, [&](const std::string& name) { return FindOption(command, name) != argument.get(); });
      if (names.empty()) continue;
      CLI::Option* option = app.add_option(absl::StrJoin(names, ","), CLI::callback_t());
      option->multi_option_policy(CLI::MultiOptionPolicy::TakeAll);
      if (argument->value() != Argument::Value::kNeeded) option->expected(0);
      options.emplace_back(argument.get(), option);
    }
  }
  std::vector<std::string> clear = WithClearValues(command, words);
  std::reverse(clear.begin(), clear.end());  // CLI11 reads them from the end
  absl::Status wrong;
  try {
    app.parse(std::move(clear));
  } catch (const CLI::ArgumentMismatch&) {
    wrong = InvalidArgument(words.back(), " needs a value", SeeHelp(command));
  } catch (const CLI::Error& error) {
    wrong = InvalidArgument(error.what(), SeeHelp(command));
  }
  request->help = request->help || help->count() > 0;
  request->version = request->version || version->count() > 0;
  // Read the options of the root first: --json decides how errors of the others are printed.
  for (auto option = options.rbegin(); option != options.rend(); ++option) {
    if (option->second->count() > 0) given->insert(option->first);
    for (const std::string& value : option->second->results()) {
      if (const absl::Status taken = option->first->Accept(value); wrong.ok()) wrong = taken;
    }
  }
  if (!wrong.ok()) return wrong;
  return app.remaining();
}

// Assigns the remaining words to the positional arguments.
absl::Status ReadWords(const Command& command, const std::vector<std::string>& words, Given given) {
  std::vector<std::string> plain;
  for (auto word = words.begin(); word != words.end(); ++word) {
    if (*word == "--") {
      plain.insert(plain.end(), std::next(word), words.end());
      break;
    }
    if (word->size() > 1 && word->front() == '-' && !absl::ascii_isdigit(static_cast<unsigned char>((*word)[1]))) {
      return NoOption(command, *word);
    }
    plain.push_back(*word);
  }
  auto word = plain.begin();
  for (const std::unique_ptr<Argument>& argument : command.arguments()) {
    if (argument->IsOption() || given.contains(argument.get())) continue;
    while (word != plain.end()) {
      given.insert(argument.get());
      TERRANE_RETURN_IF_ERROR(argument->Accept(*word++));
      if (!argument->takes_rest()) break;
    }
  }
  if (word != plain.end()) {
    const bool split = std::any_of(plain.begin(), plain.end(), [](const std::string& text) {
      return text.starts_with("{") && !text.ends_with("}");
    });
    // Some programs take a password after the name of a user.
    const bool names_user = (command.parent() != nullptr && command.parent()->name() == "user") ||
                            given.contains(FindOption(command, "--user"));
    if (names_user && !split) {
      return InvalidArgument("there is one word too many. A password does not belong on the command line. Usage: ",
                             UsageLine(command));
    }
    return InvalidArgument(
        "\"", *word, "\" is one word too many",
        split ? ": put JSON in single quotes, or the shell splits it at its spaces" : ". Usage: " + UsageLine(command));
  }
  for (const std::unique_ptr<Argument>& argument : command.arguments()) {
    if (!argument->required() || given.contains(argument.get())) continue;
    if (given.contains(FindOption(command, argument->alternative()))) continue;
    return InvalidArgument(argument->IsOption() ? argument->name() : absl::AsciiStrToUpper(argument->name()),
                           " is missing. Usage: ", UsageLine(command));
  }
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<Request> Parse(const Command& root, std::vector<std::string> words) {
  Request request;
  Given given;
  const Command* command = &root;
  while (true) {
    request.command = command;
    TERRANE_ASSIGN_OR_RETURN(words, ReadOptions(*command, words, &request, &given));
    if (request.version) return request;
    if (command->takes_anything()) return request;
    if (command->commands().empty()) break;
    if (words.empty()) {
      if (request.help) return request;
      return InvalidArgument(command->Words(), " needs a command: ", absl::StrJoin(NamesOfCommands(*command), ", "));
    }
    const std::string word = words.front();
    if (word.starts_with("-")) return NoOption(*command, word);
    words.erase(words.begin());
    const Command* below = command->Find(word);
    if (below != nullptr) {
      command = below;
    } else if (word == "help") {
      request.help = true;
    } else if (word == "version" && command == &root) {
      request.version = true;
    } else if (given.contains(FindOption(*command, "--user"))) {
      return InvalidArgument(command->Words(), " has no such command. A password does not belong on the command line");
    } else {
      return NoCommand(*command, word);
    }
  }
  if (request.help) return request;
  TERRANE_RETURN_IF_ERROR(ReadWords(*command, words, std::move(given)));
  return request;
}

Argument::Take NamesInto(std::vector<std::string>* names) {
  return [names](const std::string& list) -> absl::Status {
    for (const absl::string_view name : absl::StrSplit(list, ',')) {
      if (names->emplace_back(absl::StripAsciiWhitespace(name)).empty()) return InvalidArgument("a name is empty");
    }
    return absl::OkStatus();
  };
}

}  // namespace terrane::tools
