// Shared by all programs: signals, exit codes, and the files `pid` and `endpoint`.
#pragma once

#include <chrono>
#include <filesystem>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"

namespace terrane {

// docs/reference/configuration.md lists them.
enum ExitCode : int {
  kExitOk = 0,
  kExitFailure = 1,         // the command failed
  kExitUsage = 2,           // a flag, setting or name is unknown or misspelled
  kExitAddressInUse = 3,    // the listening address is already in use
  kExitWrongDirectory = 4,  // the directory is in use, belongs to another process, or has a newer format
  kExitDamagedData = 5,     // the data is damaged; the message names file and place
  kExitFatal = 70,          // a write or sync failed, or the program found a bug in itself
};

// kInvalidArgument, kNotFound: 2. kFailedPrecondition: 4. kDataLoss: 5. All others: 1.
ExitCode ExitCodeFor(const absl::Status& status);

// Lets the main thread wait for SIGTERM, SIGINT and SIGHUP, and ignores SIGPIPE. Create it at the start of main, before
// any thread: threads inherit the blocked signals. Create only one, and call Wait on one thread.
class StopSignal {
 public:
  StopSignal();
  // Blocks until a signal arrives or RequestStop is called. Returns the signal's number; SIGTERM for RequestStop.
  int Wait();
  // The same with a time limit. Returns 0 if nothing arrived.
  int WaitFor(std::chrono::milliseconds limit);
  // Whether Wait would return at once. From any thread.
  static bool Arrived();
  // From any thread. May be called before Wait.
  static void RequestStop();
};

// Writes `text` to a temporary file and renames it to `path`, so readers see all of it or nothing. Not synced: the
// content, such as a pid, is of no use after the machine has restarted.
absl::Status WriteFileAtomically(const std::filesystem::path& path, std::string_view text);
// The same for a file that must survive a power cut. Durable on return.
absl::Status WriteFileDurably(const std::filesystem::path& path, std::string_view text);
// Returns the content of a file. kNotFound: there is none. kDataLoss: the disk cannot read it.
absl::StatusOr<std::string> ReadWholeFile(const std::filesystem::path& path);

}  // namespace terrane
