// The settings of a server process. Each setting is defined once and can be given as a flag (--max-hold 2s), in the
// environment (TERRANE_MAX_HOLD=2s) or in the file that --config names (max-hold = "2s"). If there are several, the
// flag wins, then the environment, then the file. A list is "a,b,c", or an array in the file. docs/reference/settings.md
// lists all settings.
//
// Use it on the main thread, before other threads start.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace terrane {

class CommandLine {
 public:
  // --help prints `program` and `about`; --version prints `version`.
  CommandLine(std::string program, std::string about, std::string version);
  ~CommandLine();

  // Defines the setting `name`, such as "max-hold". `target` contains the default and receives the value. It must
  // outlive Parse.
  void Add(const std::string& name, std::string* target, const std::string& help);
  void Add(const std::string& name, int64_t* target, int64_t min, int64_t max, const std::string& help);
  void Add(const std::string& name, double* target, const std::string& help);
  void Add(const std::string& name, bool* target, const std::string& help);  // --name or --name=false
  void Add(const std::string& name, std::chrono::milliseconds* target, const std::string& help);  // "50ms", "2s"
  void Add(const std::string& name, std::vector<std::string>* target, const std::string& help);   // a,b,c
  // A setting of another type. `take` reads the text and returns "", or what is wrong with it.
  void Add(const std::string& name, const std::string& shown_default,
           std::function<std::string(const std::string&)> take, const std::string& help);
  // A size: "64MiB".
  void AddBytes(const std::string& name, int64_t* target, const std::string& help);
  // Parse fails if this setting is not given.
  void Require(const std::string& name);

  // Fills the targets. Returns an exit code if the process should end: 0 after --help and --version, 2 after an error.
  // The error message names the setting and what was expected.
  std::optional<int> Parse(int argc, const char* const* argv);

 private:
  struct Rep;
  class File;
  std::unique_ptr<Rep> rep_;
};

}  // namespace terrane
