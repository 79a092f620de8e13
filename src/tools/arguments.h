// The commands of the CLI as a tree: their names, their arguments, and the functions that run them.
//
//   Command& find = root.AddCommand("find", "Print documents");
//   find.Add("collection", &collection, "DATABASE.COLLECTION").Required();  // a word, by its place or as --collection
//   find.Add("--limit", &limit, 0, "At most this many documents");          // an option
//   find.Run([&] { return PrintDocuments(); });
//
// CLI11 reads the options. Only arguments.cc includes it, because it takes long to compile.
#pragma once

#include <chrono>
#include <concepts>
#include <cstdint>
#include <functional>
#include <limits>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <vector>

#include "absl/status/statusor.h"

namespace terrane::tools {

// An option ("--limit"), or a positional argument ("collection"). The setters return the argument, so they can follow
// Command::Add.
class Argument {
 public:
  // Reads one value. The error says what is wrong with it.
  using Take = std::function<absl::Status(const std::string& value)>;
  enum class Value {
    kNone,      // --json
    kOptional,  // --wait or --wait 30s; without a value it is ""
    kNeeded,
  };

  Argument(std::string name, Value value, std::string type, std::string help, Take take);

  Argument& Required();
  // Required, except if this option is given.
  Argument& RequiredWithout(std::string option);
  // Another spelling that is accepted but not shown by --help.
  Argument& Alias(std::string name);
  // Not shown by --help.
  Argument& Hidden();
  // The name of the value in --help: "HOST:PORT". A positional argument is shown by its own name.
  Argument& Type(std::string type);
  // The accepted values. Without this, all are accepted.
  Argument& OneOf(std::vector<std::string> choices);
  // A positional argument that takes all remaining words.
  Argument& TakeRest();

  bool IsOption() const { return name_.starts_with("--"); }
  // How it can be written as an option, with the name in --help first. Positional arguments also work as options:
  // --collection.
  std::vector<std::string> Spellings() const;
  // For --help: "--limit NUMBER", "--wait [DURATION]", "COLLECTION".
  std::string Usage() const;
  // Reads a value and stores it in the target.
  absl::Status Accept(const std::string& value) const;

  const std::string& name() const { return name_; }
  Value value() const { return value_; }
  const std::string& help() const { return help_; }
  bool required() const { return required_; }
  const std::string& alternative() const { return alternative_; }  // of RequiredWithout
  bool hidden() const { return hidden_; }
  bool takes_rest() const { return takes_rest_; }

 private:
  std::string name_;
  Value value_;
  std::string type_, help_, alternative_;
  Take take_;
  std::vector<std::string> aliases_, choices_;
  bool required_ = false, hidden_ = false, takes_rest_ = false;
};

// The value of --wait or --wait 30s.
struct Wait {
  bool wanted = false;
  std::optional<std::chrono::milliseconds> limit;
};

// For an option whose value lists names with commas between them.
Argument::Take NamesInto(std::vector<std::string>* names);

class Command {
 public:
  using Action = std::function<absl::StatusOr<int>()>;  // returns the exit code

  Command(std::string name, std::string help, const Command* parent = nullptr);

  // Adds a command below this one. The reference stays valid.
  Command& AddCommand(std::string name, std::string help);
  void Run(Action action) { action_ = std::move(action); }
  // Another name that is accepted but not shown by --help.
  Command& Alias(std::string name);
  Command& Hidden();
  // In the help text of the group, commands with the same text share a line, so that the list stays short.
  Command& ListedAs(std::string text);
  // A complete command line for --help.
  Command& Example(std::string line);
  // The last line in the help text of a group: "To start a move: ...". Also shown if the group has no command of the
  // given name.
  Command& Hint(std::string sentence);
  // The words after the command are not read. For commands that only name another command to use.
  Command& TakeAnything();

  // Each function adds an argument that stores its value in `target`. Commands below this one have its options too.
  Argument& Add(std::string name, std::string* target, std::string help);
  Argument& Add(std::string name, bool* target, std::string help);                      // --json, --json=false
  Argument& Add(std::string name, std::vector<std::string>* target, std::string help);  // may be repeated
  Argument& Add(std::string name, std::chrono::milliseconds* target, std::string help);
  Argument& Add(std::string name, std::optional<std::chrono::milliseconds>* target, std::string help);
  Argument& Add(std::string name, Wait* target, std::string help);
  // A whole number >= least.
  template <std::integral Number>
  Argument& Add(std::string name, Number* target, std::type_identity_t<Number> least, std::string help) {
    constexpr Number kGreatest = std::numeric_limits<Number>::max();
    return AddNumber(
        std::move(name), static_cast<int64_t>(least),
        std::in_range<int64_t>(kGreatest) ? static_cast<int64_t>(kGreatest) : std::numeric_limits<int64_t>::max(),
        [target](int64_t value) { *target = static_cast<Number>(value); }, std::move(help));
  }
  // A size: "64MiB".
  Argument& AddBytes(std::string name, int64_t* target, std::string help);
  // Any other value. `take` reads it.
  Argument& Add(std::string name, std::string type, std::string help, Argument::Take take);

  // "terrane chunk move"
  std::string Words() const;
  // Finds a command by name or alias. Null: there is none.
  const Command* Find(std::string_view name) const;
  Command* Find(std::string_view name);

  const std::string& name() const { return name_; }
  const std::string& help() const { return help_; }
  const Command* parent() const { return parent_; }
  const std::vector<std::unique_ptr<Command>>& commands() const { return commands_; }
  const std::vector<std::unique_ptr<Argument>>& arguments() const { return arguments_; }
  const std::vector<std::string>& examples() const { return examples_; }
  const Action& action() const { return action_; }
  const std::string& hint() const { return hint_; }
  const std::string& listed_as() const { return listed_as_; }
  bool hidden() const { return hidden_; }
  bool takes_anything() const { return takes_anything_; }

 private:
  Argument& AddNumber(std::string name, int64_t least, int64_t greatest, std::function<void(int64_t)> take,
                      std::string help);

  std::string name_, help_, hint_, listed_as_;
  const Command* parent_;
  std::vector<std::unique_ptr<Command>> commands_;
  std::vector<std::unique_ptr<Argument>> arguments_;
  std::vector<std::string> aliases_, examples_;
  Action action_;
  bool hidden_ = false, takes_anything_ = false;
};

// What the user asks for.
struct Request {
  const Command* command = nullptr;  // the innermost command in the words
  bool help = false;                 // --help, or `terrane help COMMAND`
  bool version = false;              // --version, or `terrane version`
};

// Reads the words after the program's name and stores the values of the arguments. kInvalidArgument says what to type
// instead. Options that were read before the error keep their values.
absl::StatusOr<Request> Parse(const Command& root, std::vector<std::string> words);

}  // namespace terrane::tools
