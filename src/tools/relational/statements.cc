#include "tools/relational/statements.h"

#include <algorithm>
#include <span>

#include "absl/strings/ascii.h"
#include "tools/relational/sql_text.h"

namespace terrane::relational {
namespace {

using Effect = LoggedStatement::Effect;
using Tokens = std::span<const Token>;

bool IsAnyOf(Tokens tokens, size_t at, std::initializer_list<std::string_view> words) {
  return at < tokens.size() && std::any_of(words.begin(), words.end(), [&](auto word) { return tokens[at].Is(word); });
}

size_t FirstOf(Tokens tokens, std::initializer_list<std::string_view> words) {
  size_t at = 0;
  while (at < tokens.size() && !IsAnyOf(tokens, at, words)) ++at;
  return at;
}

// `tokens` follow ALTER TABLE.
bool AltersOnlyIndexes(Tokens tokens) {
  size_t at = IsAnyOf(tokens, 1, {"."}) ? 3 : 1;
  while (at < tokens.size()) {
    const bool adds =
        IsAnyOf(tokens, at, {"add"}) && IsAnyOf(tokens, at + 1, {"index", "key", "fulltext", "spatial", "partition"});
    if (!adds && !IsAnyOf(tokens, at, {"algorithm", "lock"})) return false;
    for (int depth = 0; at < tokens.size() && (depth > 0 || !tokens[at].Is(",")); ++at)
      depth += tokens[at].Is("(") ? 1 : tokens[at].Is(")") ? -1 : 0;
    ++at;
  }
  return true;
}

// Leaves in `tokens` those that may name changed tables.
Effect EffectOf(Tokens* tokens) {
  if (IsAnyOf(*tokens, 0,
              {"begin", "commit", "rollback", "savepoint", "release", "grant", "revoke", "flush", "analyze", "optimize",
               "install", "uninstall"}))
    return Effect::kNone;
  if (IsAnyOf(*tokens, 0, {"set"}) && !IsAnyOf(*tokens, 1, {"statement"})) return Effect::kNone;
  if (IsAnyOf(*tokens, 0, {"truncate", "repair"})) return Effect::kDefinition;
  if (!IsAnyOf(*tokens, 0, {"create", "alter", "drop", "rename"})) return Effect::kData;
  const size_t object = FirstOf(*tokens, {"table", "tables", "database", "schema", "sequence", "temporary", "trigger",
                                          "index", "view", "user", "role", "procedure", "function", "event"});
  if (IsAnyOf(*tokens, object, {"database", "schema"}))
    return IsAnyOf(*tokens, 0, {"drop"}) || IsAnyOf(*tokens, 2, {"replace"}) ? Effect::kData : Effect::kNone;
  if (object < tokens->size() && !IsAnyOf(*tokens, object, {"table", "tables"})) return Effect::kNone;
  if (IsAnyOf(*tokens, 0, {"alter"}) && object == 1 && AltersOnlyIndexes(tokens->subspan(2))) return Effect::kNone;
  if (IsAnyOf(*tokens, 0, {"create"})) *tokens = tokens->first(FirstOf(*tokens, {"(", "like", "select"}));
  return Effect::kDefinition;
}

}  // namespace

bool LoggedStatement::MayChange(const TableName& table) const {
  if (effect == Effect::kData) return databases.contains(Lower(table.database));
  return effect == Effect::kDefinition && tables.contains({Lower(table.database), Lower(table.table)});
}

LoggedStatement JudgeStatement(std::string_view database, std::string_view sql) {
  const std::vector<Token> all = Tokenize(sql);
  Tokens tokens = all;
  LoggedStatement statement;
  if (tokens.empty()) return statement;
  if (tokens[0].Is("xa")) {
    statement.effect = IsAnyOf(tokens, 1, {"end"})        ? Effect::kXaEnd
                       : IsAnyOf(tokens, 1, {"commit"})   ? Effect::kXaCommit
                       : IsAnyOf(tokens, 1, {"rollback"}) ? Effect::kXaRollback
                                                          : Effect::kNone;
    for (size_t i = 2; i < FirstOf(tokens, {"one"}); ++i) statement.xid += Lower(tokens[i].text);
    return statement;
  }
  statement.verb = absl::AsciiStrToUpper(tokens[0].text.substr(0, 16));
  statement.effect = EffectOf(&tokens);
  statement.databases.insert(Lower(database));
  for (size_t i = 0; i < tokens.size(); ++i) {
    if (tokens[i].kind != Token::Kind::kWord && tokens[i].kind != Token::Kind::kName) continue;
    const bool is_qualified = i >= 2 && tokens[i - 1].Is(".");
    statement.tables.insert(
        {Lower(is_qualified ? std::string_view(tokens[i - 2].text) : database), Lower(tokens[i].text)});
    if (IsAnyOf(tokens, i + 1, {"."}) || IsAnyOf(tokens, i - 1, {"database", "schema", "exists"}))
      statement.databases.insert(Lower(tokens[i].text));
  }
  return statement;
}

}  // namespace terrane::relational
