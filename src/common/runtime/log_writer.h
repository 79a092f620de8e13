// Lets a program write its log in another form, to a place of its own.
#pragma once

#include <string_view>

#include "common/runtime/logging.h"

namespace terrane {

// Thread-safe.
class OwnLogWriter {
 public:
  virtual ~OwnLogWriter() = default;
  virtual void Write(LogLevel level, std::string_view component, std::string_view message, LogFields fields) = 0;
  // For RotateLog.
  // A line of level info that has the writer's form already.
  virtual void WriteLine(std::string_view line) = 0;
  virtual absl::Status Rotate() = 0;
};

// Call it before anything is logged. The writer must live until the process ends.
void SetLogWriter(OwnLogWriter* writer);
// Null: none is set.
OwnLogWriter* LogWriterOfProcess();

}  // namespace terrane
