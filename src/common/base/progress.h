// Shows progress to people: on a terminal in one line that is redrawn, elsewhere in a new line every few seconds.
#pragma once

#include <chrono>
#include <ostream>
#include <string>
#include <string_view>

namespace terrane::tools {

// "[##############--------]", with `width` characters between the brackets.
std::string ProgressBar(double fraction, int width = 20);

// Not thread-safe.
class ProgressLine {
 public:
  // `terminal`: whether `out` is a terminal. Without `shown`, nothing is printed (--json).
  ProgressLine(std::ostream& out, bool terminal, bool shown = true);
  // Ends the line on a terminal.
  ~ProgressLine();

  // Shows the text if it is time: 10 times a second on a terminal, otherwise every 5 seconds.
  void Update(std::string_view text);
  // Shows the text now and starts a new line, so that the text stays.
  void Keep(std::string_view text);
  // Removes the redrawn line from a terminal.
  void Erase();

 private:
  void Draw(std::string_view text);
  std::ostream& out_;
  const bool terminal_;
  const bool shown_;
  std::chrono::steady_clock::time_point next_{};
  size_t drawn_ = 0;  // characters in the redrawn line
};

}  // namespace terrane::tools
