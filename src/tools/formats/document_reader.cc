#include "tools/formats/document_reader.h"

#include "common/base/status.h"
#include "tools/formats/decompression.h"
#include "tools/formats/text_encoding.h"

namespace terrane::formats {

std::string DocumentPlace::ToString() const {
  return line > 0 ? StrCat("line ", line) : StrCat("document ", number);
}

absl::StatusOr<InputFile> OpenInput(const std::string& path, const InputOptions& options) {
  TERRANE_ASSIGN_OR_RETURN(std::unique_ptr<FileSource> file, FileSource::Open(path, options.interrupted));
  InputFile input;
  input.file = file.get();
  std::unique_ptr<ByteSource> bytes = Decompress(std::move(file));
  if (options.format == FileFormat::kBson) {
    input.documents = ReadBson(std::move(bytes));
    return input;
  }
  TERRANE_ASSIGN_OR_RETURN(std::unique_ptr<ByteSource> text, ToUtf8(std::move(bytes), options.encoding));
  if (options.format != FileFormat::kJson) {
    CsvOptions csv = options.csv;
    if (options.format == FileFormat::kTsv && !csv.separator) csv.separator = '\t';
    TERRANE_ASSIGN_OR_RETURN(input.documents, ReadCsv(std::move(text), std::move(csv)));
    return input;
  }
  input.documents = ReadJson(std::move(text), options.shell_syntax);
  if (path.ends_with(".rejected")) input.documents = ReadOldRejected(std::move(input.documents));
  return input;
}

}  // namespace terrane::formats
