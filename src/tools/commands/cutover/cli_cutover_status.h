// Describes the state of a cutover. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "tools/cutover/state.h"

namespace terrane::tools {

struct CutoverView {
  const cutover::State& state;
  int64_t now_ms = 0;
  std::string file;      // of the mapping
  std::string trouble;   // why the tool cannot go on; may be empty
  bool gave_up = false;  // it has ended with that trouble

  bool SeemsToRun() const;
  // For `switch` or `back`.
  bool IsReady() const;
  // "following: MySQL takes the writes; lag 0.2 s"
  std::string Headline() const;
  // The pass that is running, or else the headline.
  std::string OneLine() const;
  std::vector<std::string> Lines() const;
  std::string Json() const;
};

}  // namespace terrane::tools
