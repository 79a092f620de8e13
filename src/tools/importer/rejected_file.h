// Writes refused documents of an import to a file. Users can correct this file and import it:
//
//   ### line 17: not JSON at column 29: NaN (write {"$numberDouble": "NaN"})
//   {"_id": 4, "name": "Dee", "age": NaN}
//
// Readers of all text formats skip lines that begin with ###. Such a line also ends the document before it. The file is
// UTF-8 and says so with a byte-order mark, because --encoding of the refused file must not apply to it.
#pragma once

#include <atomic>
#include <fstream>
#include <set>
#include <string>

#include "absl/status/status.h"
#include "tools/importer/importer.h"

namespace terrane::tools {

// Not thread-safe, except for failed().
class RejectedFile {
 public:
  struct Options {
    bool append = false;  // to an existing file, because this import resumes another one
    std::string heading;  // a first line that the documents need, such as a table's header
  };
  RejectedFile(std::string path, Options options) : path_(std::move(path)), options_(std::move(options)) {}

  // The first document creates the file. An older file gets the ending .old, because it may contain corrections.
  void Add(const RefusedDocument& document);
  // Returns OK if all documents are in the file, otherwise the reason.
  absl::Status Finish();
  // Removes the file of an earlier import, if this import has refused nothing.
  void RemoveOld() const;

  bool failed() const { return failed_; }
  bool exists() const { return out_.is_open(); }
  const std::string& path() const { return path_; }

 private:
  void Open();
  void NoteFailure();

  // What a resumed import finds in the file. It may refuse the same documents once more.
  std::set<std::string> EntriesInFile() const;

  const std::string path_;
  const Options options_;
  std::ofstream out_;
  std::set<std::string> known_;  // entries that the file had before, if this import appends to it
  absl::Status status_;
  std::atomic<bool> failed_ = false;
};

}  // namespace terrane::tools
