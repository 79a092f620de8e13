// Reads a file as mongodump writes it: BSON documents, one after the other.
#include <cstring>

#include "common/base/status.h"
#include "document/limits.h"
#include "document/validate.h"
#include "tools/formats/document_reader.h"

namespace terrane::formats {
namespace {

constexpr size_t kLeastDocument = 5;

class BsonReader : public DocumentReader {
 public:
  explicit BsonReader(std::unique_ptr<ByteSource> source) : source_(std::move(source)) {}

  absl::StatusOr<std::optional<FoundDocument>> Next() override {
    begin_ += std::exchange(size_, 0);
    TERRANE_RETURN_IF_ERROR(Need(sizeof(uint32_t)));
    const size_t left = buffer_.size() - begin_;
    if (left == 0) return std::nullopt;
    uint32_t size = 0;  // little endian, as on every machine that this runs on
    if (left >= sizeof size) memcpy(&size, buffer_.data() + begin_, sizeof size);
    // If the length is wrong, the beginning of the next document cannot be found, so the rest of the file cannot be
    // read.
    if (size < kLeastDocument || size > 4 * document::kMaxDocumentBytes) {
      return DataLoss("not BSON at byte ", position_, ": document ", number_ + 1, " has no possible length (", size,
                      ")");
    }
    TERRANE_RETURN_IF_ERROR(Need(size));
    if (buffer_.size() - begin_ < size) {
      return DataLoss("the file ends inside of document ", number_ + 1, ", which begins at byte ", position_);
    }
    position_ += size;
    size_ = size;
    return FoundDocument{.place = {.number = ++number_}, .text = std::string_view(buffer_).substr(begin_, size)};
  }

  absl::StatusOr<std::string> ToBson(std::string_view text, const DocumentPlace& place) const override {
    if (absl::Status status = document::ValidateDocument(text); !status.ok()) return Annotate(status, place.ToString());
    return std::string(text);
  }

 private:
  // Reads until there are `count` bytes from begin_ on, or the file has ended.
  absl::Status Need(size_t count) {
    if (buffer_.size() - begin_ >= count) return absl::OkStatus();
    buffer_.erase(0, std::exchange(begin_, 0));
    while (buffer_.size() < count) {
      const size_t before = buffer_.size();
      buffer_.resize(before + kReadBytes);
      absl::StatusOr<size_t> got = source_->Read(buffer_.data() + before, kReadBytes);
      buffer_.resize(before + (got.ok() ? *got : 0));
      TERRANE_RETURN_IF_ERROR(got.status());
      if (*got == 0) break;
    }
    return absl::OkStatus();
  }

  const std::unique_ptr<ByteSource> source_;
  std::string buffer_;
  size_t begin_ = 0;      // of the current document in the buffer, then of the next one
  size_t size_ = 0;       // of the current document
  int64_t position_ = 0;  // of the next document in the file
  int64_t number_ = 0;    // of the current document
};

}  // namespace

std::unique_ptr<DocumentReader> ReadBson(std::unique_ptr<ByteSource> source) {
  return std::make_unique<BsonReader>(std::move(source));
}

}  // namespace terrane::formats
