// Writes documents to a file, in the formats that document_reader.h reads.
#pragma once

#include <functional>
#include <memory>
#include <ostream>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "tools/formats/file_format.h"

namespace terrane::formats {

struct OutputOptions {
  FileFormat format = FileFormat::kJson;
  bool relaxed = false;  // JSON for people, without all types

  // For kCsv and kTsv.
  char separator = ',';
  bool decimal_comma = false;
  bool types = true;             // the header names the type of each column, so that an import restores the same values
  bool for_spreadsheet = false;  // begins with a byte-order mark, and no text is taken for a formula
  // Where the documents are kept until all columns are known. The file has no name while it is used.
  std::string temporary_file;
  std::function<bool()> interrupted = [] { return false; };
};

// Not thread-safe. The owner of `out` must check it for errors.
class DocumentWriter {
 public:
  virtual ~DocumentWriter() = default;
  // kInvalidArgument: the format cannot hold the document.
  virtual absl::Status Add(std::string_view bson) = 0;
  // Writes what Add has kept. kCancelled: interrupted.
  virtual absl::Status Finish() { return absl::OkStatus(); }
};

std::unique_ptr<DocumentWriter> WriteDocuments(std::ostream& out, const OutputOptions& options);
std::unique_ptr<DocumentWriter> WriteCsv(std::ostream& out, const OutputOptions& options);

}  // namespace terrane::formats
