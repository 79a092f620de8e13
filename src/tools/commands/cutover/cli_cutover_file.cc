#include "tools/commands/cutover/cli_cutover_file.h"

#include <fstream>

#include "common/base/status.h"
#include "common/runtime/process.h"
#include "tools/formats/text_encoding.h"
#include "tools/importer/mongo_uri.h"

namespace terrane::tools {
namespace {

absl::StatusOr<std::string> ReadAsUtf8(const std::string& file) {
  TERRANE_ASSIGN_OR_RETURN(std::unique_ptr<formats::ByteSource> source, formats::FileSource::Open(file));
  TERRANE_ASSIGN_OR_RETURN(source, formats::ToUtf8(std::move(source), ""));
  std::string text, buffer(formats::kReadBytes, '\0');
  while (true) {
    TERRANE_ASSIGN_OR_RETURN(const size_t size, source->Read(buffer.data(), buffer.size()));
    if (size == 0) return text;
    text.append(buffer, 0, size);
  }
}

}  // namespace

absl::StatusOr<CutoverFile> ReadCutoverFile(const std::string& file) {
  // The message about a missing file would repeat the password of an address.
  if (IsMongoUri(file))
    return InvalidArgument("expected the file of a plan. To make one: terrane cutover plan mongodb://USER@HOST > FILE");
  if (relational::IsMysqlUri(file) || (file.find('@') != std::string::npos && !std::ifstream(file)))
    return InvalidArgument(
        "expected a mapping file. To make one: terrane cutover plan mysql://USER@HOST/DATABASE > FILE");
  TERRANE_ASSIGN_OR_RETURN(std::string text, ReadWholeFile(file));
  // PowerShell's `>` writes UTF-16.
  if (text.starts_with("\xff\xfe") || text.starts_with("\xfe\xff")) {
    TERRANE_ASSIGN_OR_RETURN(text, ReadAsUtf8(file));
  }
  CutoverFile read;
  const auto parse = [&]() -> absl::Status {
    if (cutover::mongodb::IsPlan(text)) {
      TERRANE_ASSIGN_OR_RETURN(read.plan, cutover::mongodb::ParsePlan(text));
    } else {
      TERRANE_ASSIGN_OR_RETURN(read.mapping, relational::ParseMapping(text));
    }
    return absl::OkStatus();
  };
  TERRANE_RETURN_IF_ERROR(Annotate(parse(), file));
  return read;
}

absl::StatusOr<relational::Mapping> ReadMapping(const std::string& file) {
  TERRANE_ASSIGN_OR_RETURN(CutoverFile read, ReadCutoverFile(file));
  if (read.plan) return InvalidArgument(file, " is a plan for MongoDB, but this needs a mapping for MySQL");
  return std::move(read.mapping);
}

}  // namespace terrane::tools
