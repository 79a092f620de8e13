#include "tools/formats/document_writer.h"

#include "document/extended_json.h"

namespace terrane::formats {
namespace {

class JsonWriter : public DocumentWriter {
 public:
  JsonWriter(std::ostream& out, bool relaxed) : out_(out), relaxed_(relaxed) {}
  absl::Status Add(std::string_view bson) override {
    out_ << (relaxed_ ? document::ToRelaxedJson(bson) : document::ToCanonicalJson(bson)) << "\n";
    return absl::OkStatus();
  }

 private:
  std::ostream& out_;
  const bool relaxed_;
};

class BsonWriter : public DocumentWriter {
 public:
  explicit BsonWriter(std::ostream& out) : out_(out) {}
  absl::Status Add(std::string_view bson) override {
    out_ << bson;
    return absl::OkStatus();
  }

 private:
  std::ostream& out_;
};

}  // namespace

std::unique_ptr<DocumentWriter> WriteDocuments(std::ostream& out, const OutputOptions& options) {
  if (options.format == FileFormat::kJson) return std::make_unique<JsonWriter>(out, options.relaxed);
  if (options.format == FileFormat::kBson) return std::make_unique<BsonWriter>(out);
  return WriteCsv(out, options);
}

}  // namespace terrane::formats
