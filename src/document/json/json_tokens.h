// Internal: JSON text as a flat list of tokens with their positions. Uses RapidJSON.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"

namespace terrane::document {

struct JsonToken {
  enum class Kind : uint8_t { kNull, kTrue, kFalse, kNumber, kString, kName, kObject, kArray, kEnd };
  Kind kind;
  uint32_t offset;  // position of its first byte in the text
  uint32_t begin;   // kNumber, kString, kName: start of its text in texts_; kObject, kArray: index of its kEnd
  uint32_t size;
};

// Reads a text that contains one or more JSON values.
class JsonTokens {
 public:
  // `text` must outlive this object. Lines are counted from `first_line`. `first_column` is as for DocumentFromJson.
  JsonTokens(std::string_view text, int64_t first_line, int64_t first_column = 0);

  // Reads the next value into tokens(). kInvalidArgument: it is not JSON, or is nested too deeply. Uses a fixed amount
  // of stack.
  absl::Status ReadValue();
  // Whether only white space remains.
  bool AtEnd();

  const std::vector<JsonToken>& tokens() const { return tokens_; }
  std::string_view TextOf(const JsonToken& token) const {
    return std::string_view(texts_).substr(token.begin, token.size);
  }

  // Returns the error "column 7: message". If the text has several lines, it also names the line.
  absl::Status ErrorAt(size_t offset, std::string_view message) const;
  // The same for the current position.
  absl::Status ErrorHere(std::string_view message) const { return ErrorAt(position_, message); }

 private:
  class Handler;
  absl::Status SyntaxError(size_t offset, std::string_view expected) const;
  std::string Place(size_t offset) const;

  std::string_view text_;
  int64_t first_line_;
  int64_t first_column_;
  size_t position_ = 0;
  std::vector<JsonToken> tokens_;
  std::string texts_;
};

}  // namespace terrane::document
