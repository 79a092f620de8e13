// Reads files of refused documents that version 0.1 wrote: {"line": 17, "error": "..", "text": "{\"_id\": .."}
#include "document/value.h"
#include "tools/formats/document_reader.h"

namespace terrane::formats {
namespace {

class OldRejectedReader : public DocumentReader {
 public:
  explicit OldRejectedReader(std::unique_ptr<DocumentReader> json) : json_(std::move(json)) {}

  absl::StatusOr<std::optional<FoundDocument>> Next() override { return json_->Next(); }

  absl::StatusOr<std::string> ToBson(std::string_view text, const DocumentPlace& place) const override {
    absl::StatusOr<std::string> bson = json_->ToBson(text, place);
    if (!bson.ok()) return bson;
    std::string names;
    std::string_view kept;
    for (const document::Field& field : document::Fields(*bson)) {
      names.append(field.name).append(" ");
      if (field.value.type() == document::Type::kString) kept = field.value.AsString();
    }
    return names == "line error text " ? json_->ToBson(kept, place) : bson;
  }

 private:
  const std::unique_ptr<DocumentReader> json_;
};

}  // namespace

std::unique_ptr<DocumentReader> ReadOldRejected(std::unique_ptr<DocumentReader> json) {
  return std::make_unique<OldRejectedReader>(std::move(json));
}

}  // namespace terrane::formats
