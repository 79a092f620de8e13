// Reads the documents of a file, one after the other. Unpacks the file and converts its text to UTF-8 if necessary.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "tools/formats/byte_source.h"
#include "tools/formats/file_format.h"

namespace terrane::formats {

// Where a document begins, all from 1.
struct DocumentPlace {
  int64_t number = 0;  // of all documents of the file
  int64_t line = 0;    // 0: a format without lines
  int64_t column = 0;

  // "line 17", "document 17"
  std::string ToString() const;
};

struct FoundDocument {
  DocumentPlace place;
  std::string_view text;  // as in the file, but in UTF-8 if possible; valid until the next call of Next
  absl::Status refused;   // why it cannot be a document, if that is certain already
};

// One thread finds the documents with Next, which is fast. Several threads can convert them with ToBson.
class DocumentReader {
 public:
  virtual ~DocumentReader() = default;

  // Returns the next document, or nullopt at the end. After an error, the rest of the file cannot be read. kCancelled:
  // interrupted.
  virtual absl::StatusOr<std::optional<FoundDocument>> Next() = 0;

  // Converts the text to BSON that passes document::ValidateDocument. Errors name the place. Thread-safe.
  virtual absl::StatusOr<std::string> ToBson(std::string_view text, const DocumentPlace& place) const = 0;

  // The line that must come before documents of this file, such as the header of a table. Empty: none is needed.
  virtual std::string Heading() const { return ""; }
  // The types that the reader has chosen itself: "id:number, name:string". Empty: none.
  virtual std::string GuessedTypes() const { return ""; }
  // A sentence for each doubtful decision, with the option that changes it.
  virtual std::vector<std::string> Doubts() const { return {}; }
};

// What becomes of documents like those of shell_syntax.h.
enum class ShellSyntax {
  kRefused,
  kOffered,  // refused, and the reason names --legacy
  kRead,
};
std::unique_ptr<DocumentReader> ReadJson(std::unique_ptr<ByteSource> utf8,
                                         ShellSyntax shell_syntax = ShellSyntax::kRefused);
// `json` is a file of refused documents, perhaps written by version 0.1.
std::unique_ptr<DocumentReader> ReadOldRejected(std::unique_ptr<DocumentReader> json);
std::unique_ptr<DocumentReader> ReadBson(std::unique_ptr<ByteSource> source);

// How a table is written.
struct CsvOptions {
  std::optional<char> separator;         // nullopt: guessed from the first row
  bool decimal_comma = false;            // 1.234,50 instead of 1,234.50
  std::string columns;                   // the header of a file that has none: "id,name,zip:string"
  std::string types;                     // of columns of the header: "zip:string,total:decimal"
  std::optional<int64_t> skipped_lines;  // before the header; nullopt: guessed
  std::vector<std::string> missing;      // cells that count as empty, such as n/a
  std::vector<std::string> renames;      // of columns: "No.=number". `types` has the new names
  bool arrays = false;                   // tags[0] and tags.0 are elements of an array
};
// Reads the header and the first rows before it returns. kInvalidArgument: the header is not valid, or does not match
// the options.
absl::StatusOr<std::unique_ptr<DocumentReader>> ReadCsv(std::unique_ptr<ByteSource> utf8, CsvOptions options);

struct InputOptions {
  FileFormat format = FileFormat::kJson;
  std::string encoding;                              // of text without a byte-order mark; empty: UTF-8
  CsvOptions csv;                                    // for kCsv and kTsv
  std::function<bool()> interrupted;                 // see FileSource::Open
  ShellSyntax shell_syntax = ShellSyntax::kRefused;  // for kJson
};

// A file that is being read.
struct InputFile {
  std::unique_ptr<DocumentReader> documents;
  const FileSource* file = nullptr;  // owned by `documents`; shows the progress
};

// `path` "-" is standard input. Errors as those of FileSource::Open, ToUtf8 and ReadCsv.
absl::StatusOr<InputFile> OpenInput(const std::string& path, const InputOptions& options);

}  // namespace terrane::formats
