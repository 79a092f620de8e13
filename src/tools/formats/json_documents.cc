// Reads documents from JSON text.
#include <vector>

#include "absl/strings/str_format.h"
#include "common/base/status.h"
#include "document/extended_json.h"
#include "tools/formats/document_reader.h"
#include "tools/formats/json_splitter.h"
#include "tools/formats/plain_json.h"
#include "tools/formats/shell_syntax.h"
#include "tools/formats/text_encoding.h"

namespace terrane::formats {
namespace {

class JsonReader : public DocumentReader {
 public:
  JsonReader(std::unique_ptr<ByteSource> utf8, ShellSyntax shell_syntax)
      : source_(std::move(utf8)),
        shell_syntax_(shell_syntax),
        buffer_(kReadBytes),
        splitter_(JsonSplitter::kMaxText, shell_syntax == ShellSyntax::kRead) {}

  absl::StatusOr<std::optional<FoundDocument>> Next() override {
    while (true) {
      if (const std::optional<JsonPiece> piece = splitter_.Next()) {
        FoundDocument found{.place = {++number_, piece->line, piece->column}, .text = piece->text};
        if (piece->too_long) {
          found.refused = InvalidArgument("line ", piece->line, " column ", piece->column, ": this document has over ",
                                          JsonSplitter::kMaxText >> 20, " MiB of text; the limit is 16 MiB of BSON");
        }
        return found;
      }
      if (ended_) break;
      TERRANE_ASSIGN_OR_RETURN(const size_t got, source_->Read(buffer_.data(), buffer_.size()));
      ended_ = got == 0;
      if (ended_) splitter_.End();
      splitter_.Feed({buffer_.data(), got});
    }
    if (splitter_.open_array() == 0) return std::nullopt;
    return DataLoss("the array that begins on line ", splitter_.open_array(),
                    " has no end; the file may have been cut off");
  }

  absl::StatusOr<std::string> ToBson(std::string_view text, const DocumentPlace& place) const override {
    if (std::optional<std::string> plain = PlainDocumentFromJson(text)) return *std::move(plain);
    absl::StatusOr<std::string> bson =
        document::DocumentFromJson(text, document::JsonMode::kDocument, place.line, place.column);
    if (bson.ok()) return bson;
    TERRANE_RETURN_IF_ERROR(CheckUtf8(text, place.line, place.column));
    if (shell_syntax_ == ShellSyntax::kRefused) return bson;
    absl::StatusOr<std::string> of_shell = DocumentFromShell(text, place);
    if (shell_syntax_ == ShellSyntax::kRead) return of_shell;
    if (!of_shell.ok()) return bson;
    return InvalidArgument(MessageOf(bson.status()), ". --legacy reads this syntax of MongoDB's shell");
  }

 private:
  const std::unique_ptr<ByteSource> source_;
  const ShellSyntax shell_syntax_;
  std::vector<char> buffer_;
  JsonSplitter splitter_;
  bool ended_ = false;
  int64_t number_ = 0;
};

}  // namespace

std::unique_ptr<DocumentReader> ReadJson(std::unique_ptr<ByteSource> utf8, ShellSyntax shell_syntax) {
  return std::make_unique<JsonReader>(std::move(utf8), shell_syntax);
}

}  // namespace terrane::formats
