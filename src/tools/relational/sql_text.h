// Writes names and values into SQL, and splits SQL into words. Pure.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace terrane::relational {

std::string QuoteName(std::string_view name);
// The results of these two mean the same in every sql_mode.
std::string BytesLiteral(std::string_view bytes);
std::string TextLiteral(std::string_view text);

std::string Joined(const std::vector<std::string>& parts, std::string_view separator);
std::string Lower(std::string_view text);

struct Token {
  enum class Kind { kWord, kName, kString, kSign };  // kName was written in backticks or double quotes
  Kind kind = Kind::kSign;
  std::string text;  // without quotes and escapes

  // Whether this is the keyword or sign, which the caller writes in lower case.
  bool Is(std::string_view word) const;
};

// Leaves out comments, except those that the server runs: /*!50100 ... */. Accepts any text.
std::vector<Token> Tokenize(std::string_view sql);

}  // namespace terrane::relational
