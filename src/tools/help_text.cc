#include "tools/help_text.h"

#include <algorithm>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "common/base/strings.h"

namespace terrane::tools {
namespace {

constexpr size_t kWidth = 80;
constexpr size_t kWidestName = 24;  // after a longer name, the text begins on a new line

using Row = std::pair<std::string, std::string>;  // what a person types, and what it means

std::string Wrap(const std::string& text, size_t indent, size_t column) {
  std::string lines;
  for (const std::string& word : std::vector<std::string>(absl::StrSplit(text, ' '))) {
    if (column > indent && column + 1 + word.size() > kWidth) {
      lines += "\n" + std::string(indent, ' ');
      column = indent;
    } else if (column > indent) {
      lines += " ";
      ++column;
    }
    lines += word;
    column += word.size();
  }
  return lines;
}

std::string Rows(const std::vector<Row>& rows) {
  size_t widest = 0;
  for (const Row& row : rows) {
    if (row.first.size() <= kWidestName) widest = std::max(widest, row.first.size());
  }
  const size_t indent = 2 + widest + 2;
  std::string lines;
  for (const auto& [name, text] : rows) {
    lines += "  " + name;
    lines += name.size() <= widest ? std::string(widest - name.size() + 2, ' ') : "\n" + std::string(indent, ' ');
    lines += Wrap(text, indent, indent) + "\n";
  }
  return lines;
}

std::vector<Row> ArgumentRows(const Command& command) {
  std::vector<Row> rows;
  for (const bool option : {false, true}) {
    for (const std::unique_ptr<Argument>& argument : command.arguments()) {
      if (argument->IsOption() != option || argument->hidden()) continue;
      rows.emplace_back(argument->Usage(), argument->help());
    }
  }
  return rows;
}

}  // namespace

std::string UsageLine(const Command& command) {
  std::string line = command.Words();
  if (!command.commands().empty()) return line + " COMMAND";
  for (const bool option : {false, true}) {
    for (const std::unique_ptr<Argument>& argument : command.arguments()) {
      if (argument->IsOption() != option || argument->hidden() || (option && !argument->required())) continue;
      const std::string usage = argument->Usage() + (argument->takes_rest() && !option ? "..." : "");
      line += argument->required() ? " " + usage : " [" + usage + "]";
    }
  }
  return line;
}

std::string HelpText(const Command& command) {
  std::string text = Wrap(command.help(), 0, 0) + "\nUsage: " + UsageLine(command) + " [OPTIONS]\n";
  if (command.commands().empty()) {
    if (const std::vector<Row> rows = ArgumentRows(command); !rows.empty()) text += "\n" + Rows(rows);
    const Command* root = &command;
    while (root->parent() != nullptr) root = root->parent();
    if (root != &command && !command.takes_anything()) text += "\nWith every command:\n" + Rows(ArgumentRows(*root));
  } else {
    std::vector<Row> rows;
    std::vector<Row> shared_rows;  // have columns of their own, because their names are long
    for (const std::unique_ptr<Command>& below : command.commands()) {
      if (below->hidden()) continue;
      if (below->listed_as().empty()) {
        rows.emplace_back(below->name(), below->help());
        continue;
      }
      const auto shared = std::ranges::find(shared_rows, below->listed_as(), &Row::second);
      if (shared != shared_rows.end()) {
        shared->first += ", " + below->name();
      } else {
        shared_rows.emplace_back(below->name(), below->listed_as());
      }
    }
    text += Rows(rows) + Rows(shared_rows) + "\n" + command.Words() + " COMMAND --help tells more.";
    const size_t line = text.size() - text.rfind('\n');
    if (!command.hint().empty()) text += (line + command.hint().size() < kWidth ? " " : "\n") + command.hint();
    text += "\n";
  }
  if (!command.examples().empty()) {
    text += command.examples().size() == 1 ? "\nExample:\n  " : "\nExamples:\n  ";
    text += absl::StrJoin(command.examples(), "\n  ") + "\n";
  }
  return text;
}

}  // namespace terrane::tools
