// Names and values come from applications, and their control characters must not steer an operator's terminal.
#pragma once

#include <ostream>
#include <streambuf>
#include <string>
#include <string_view>

namespace terrane::tools {

// Writes each control character as \u001b, and so keeps the meaning of JSON. A byte from 80 to 9F that belongs to no
// character counts as one too. The result is a single line.
std::string EscapeControls(std::string_view text);

// Passes all on to another stream, with EscapeControls for each character but tabs and the ends of lines. It keeps nothing
// back, so write each character as a whole. As thread-safe as that stream.
class EscapedOutput final : public std::ostream {
 public:
  // `target` must outlive this object.
  explicit EscapedOutput(std::ostream& target);

  // From now on, all passes unchanged.
  void StopEscaping() { buffer_.escapes = false; }
  // Moves a terminal's cursor to the start of its line. `out` may be any stream.
  static void ReturnToStartOfLine(std::ostream& out);

 private:
  struct Buffer final : std::streambuf {
    std::streamsize xsputn(const char* bytes, std::streamsize size) override;
    int_type overflow(int_type c) override;
    int sync() override { return target->pubsync(); }

    std::streambuf* target = nullptr;
    bool escapes = true;
  };

  Buffer buffer_;
};

}  // namespace terrane::tools
