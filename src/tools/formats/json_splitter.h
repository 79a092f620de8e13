// Finds the documents in JSON text, however they are laid out: one on each line, several on a line, over several lines,
// with commas between them, or as the elements of an array.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "tools/formats/shell_syntax.h"

namespace terrane::formats {

// The text of one document, or of something else in the place of a document.
struct JsonPiece {
  std::string_view text;  // until the next call of Feed or Next
  int64_t line = 0;       // of its first character, from 1
  int64_t column = 0;     // in characters, from 1
  bool too_long = false;  // there was more than the limit; `text` is empty
};

// Only cuts the text into pieces. The reader of a piece finds out whether it is a document. Between two pieces, white
// space, commas, byte-order marks, and comments that begin with # or // are skipped.
//
// If the brackets or quotes of a document do not match, it ends before the next line that begins with {, provided that
// this { is no further to the right than the document's own first character. But if several lines inside of the
// document began like this before the fault, the rule would cut it into pieces. Then it ends where its brackets say so,
// or with the text. In any case, a document or an array that is not closed ends before a line that begins with kRemark.
//
// Pure, not thread-safe. Time grows with the text, memory with the longest piece up to the limit.
class JsonSplitter {
 public:
  // The text of a document of 16 MiB, with room for escapes, type wrappers and indentation.
  static constexpr size_t kMaxText = 128 << 20;

  // `shell_syntax`: the text may also have the strings, regular expressions and comments of shell_syntax.h.
  explicit JsonSplitter(size_t max_text = kMaxText, bool shell_syntax = false)
      : max_text_(max_text), shell_syntax_(shell_syntax) {}

  // Adds more of the text, which may be cut anywhere.
  void Feed(std::string_view text);
  // Says that there is no more text.
  void End() { ended_ = true; }
  // nullopt: more text is needed, or after End there is none left.
  std::optional<JsonPiece> Next();

  // The line of the [ of an array that is not closed yet; 0 if there is none.
  int64_t open_array() const { return array_line_; }

 private:
  enum class Kind { kNone, kContainer, kOther };
  // The first character of a line.
  struct LineBegin {
    size_t at = 0;
    int64_t line = 0;
    int64_t column = 0;
  };

  // Each searches the text from at_ on, and moves at_ to the place that it finds, or to the end of the text.
  Kind FindBegin();
  bool FindEndOfContainer();
  bool FindEndOfOther();

  // Handle the bracket at at_, and return whether the piece ends.
  bool Open(char bracket);
  bool Close(char bracket);
  // The { at at_, if it is the first character of its line.
  std::optional<LineBegin> BeginsLine() const;
  void EndBefore(const LineBegin& begin);
  // Whether the text from at_ on begins with `text`; nullopt: more text is needed to know.
  std::optional<bool> StartsWith(std::string_view text) const;
  // Whether JSON allows an object at `begin`, inside of the piece.
  bool AllowsObject(const LineBegin& begin) const;

  // The one at at_; nullopt: more text is needed.
  std::optional<ShellLiteral> FindShellLiteral() const;
  void SkipBytes(size_t bytes);

  void NextLine();
  int64_t ColumnOf(size_t at);
  void DropBefore(size_t at);
  JsonPiece TakePiece();

  const size_t max_text_;
  const bool shell_syntax_;
  bool ended_ = false;
  std::string text_;      // not needed before begin_, or at_ between two pieces
  size_t at_ = 0;         // the next character to read
  int64_t line_ = 1;      // the line of at_
  int64_t column_ = 1;    // of column_at_, which is on this line
  size_t column_at_ = 0;  // <= at_
  int64_t array_line_ = 0;
  bool in_comment_ = false;

  // The current piece, reset when it begins.
  Kind kind_ = Kind::kNone;
  size_t begin_ = 0, end_ = 0;
  int64_t begin_line_ = 0, begin_column_ = 0;
  std::string open_;  // brackets that are not closed yet
  bool in_string_ = false;
  bool escaped_ = false;   // the next character of the string
  bool broken_ = false;    // quotes or brackets did not match
  bool too_long_ = false;  // its beginning is dropped
  // Lines that begin with an object of the piece, no further to the right than the piece itself.
  int inner_lines_ = 0;
  LineBegin first_inner_line_;
};

}  // namespace terrane::formats
