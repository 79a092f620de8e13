#include "tools/relational/sql_text.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "common/base/strings.h"

namespace terrane::relational {
namespace {

bool IsWordLetter(char c) {
  return absl::ascii_isalnum(c) || c == '_' || c == '$' || static_cast<unsigned char>(c) >= 0x80;
}

void SkipPast(std::string_view end, std::string_view* sql) {
  const size_t found = sql->find(end);
  sql->remove_prefix(found == std::string_view::npos ? sql->size() : found + end.size());
}

Token TakeQuoted(std::string_view* sql) {
  const char quote = sql->front();
  Token token{quote == '\'' ? Token::Kind::kString : Token::Kind::kName};
  size_t i = 1;
  for (; i < sql->size(); ++i) {
    char c = (*sql)[i];
    const bool has_next = i + 1 < sql->size();
    if (c == '\\' && quote != '`' && has_next) {
      c = (*sql)[++i];
      c = c == 'n' ? '\n' : c == 'r' ? '\r' : c == '0' ? '\0' : c;
    } else if (c == quote) {
      if (!has_next || (*sql)[i + 1] != quote) break;
      ++i;
    }
    token.text += c;
  }
  sql->remove_prefix(std::min(i + 1, sql->size()));
  return token;
}

}  // namespace

std::string QuoteName(std::string_view name) {
  return StrCat("`", absl::StrReplaceAll(ToAbsl(name), {{"`", "``"}}), "`");
}

std::string BytesLiteral(std::string_view bytes) {
  return StrCat("x'", absl::BytesToHexString(ToAbsl(bytes)), "'");
}

std::string TextLiteral(std::string_view text) {
  const bool plain =
      std::all_of(text.begin(), text.end(), [](char c) { return absl::ascii_isprint(c) && c != '\'' && c != '\\'; });
  return plain ? StrCat("'", text, "'") : "_utf8mb4 " + BytesLiteral(text);
}

std::string Joined(const std::vector<std::string>& parts, std::string_view separator) {
  return absl::StrJoin(parts, ToAbsl(separator));
}

std::string Lower(std::string_view text) {
  return absl::AsciiStrToLower(ToAbsl(text));
}

bool Token::Is(std::string_view word) const {
  return (kind == Kind::kWord || kind == Kind::kSign) && absl::EqualsIgnoreCase(text, ToAbsl(word));
}

std::vector<Token> Tokenize(std::string_view sql) {
  std::vector<Token> tokens;
  while (!sql.empty()) {
    const char c = sql.front();
    if (absl::ascii_isspace(c)) {
      sql.remove_prefix(1);
    } else if (sql.starts_with("/*!") || sql.starts_with("/*M!")) {
      SkipPast("!", &sql);
      while (!sql.empty() && absl::ascii_isdigit(sql.front())) sql.remove_prefix(1);
    } else if (sql.starts_with("/*") || sql.starts_with("*/")) {
      SkipPast("*/", &sql);
    } else if (c == '#' || (sql.starts_with("--") && sql.size() > 2 && absl::ascii_isspace(sql[2]))) {
      SkipPast("\n", &sql);
    } else if (c == '\'' || c == '"' || c == '`') {
      tokens.push_back(TakeQuoted(&sql));
    } else {
      const size_t word = std::find_if_not(sql.begin(), sql.end(), IsWordLetter) - sql.begin();
      const size_t size = std::max<size_t>(word, 1);
      tokens.push_back({word > 0 ? Token::Kind::kWord : Token::Kind::kSign, std::string(sql.substr(0, size))});
      sql.remove_prefix(size);
    }
  }
  return tokens;
}

}  // namespace terrane::relational
