#include "tools/formats/decompression.h"

#include <zlib.h>
#include <zstd.h>

#include <algorithm>
#include <array>
#include <cstring>
#include <string_view>
#include <vector>

#include "common/base/status.h"

namespace terrane::formats {
namespace {

using namespace std::string_view_literals;

constexpr size_t kInputBytes = 128 << 10;
constexpr std::string_view kGzip = "\x1f\x8b\x08"sv;
constexpr std::string_view kZstd = "\x28\xb5\x2f\xfd"sv;

// Reads ahead from the source and keeps the bytes that are not used yet.
class Input {
 public:
  explicit Input(std::unique_ptr<ByteSource> source) : source_(std::move(source)), buffer_(kInputBytes) {}

  std::string_view bytes() const { return {buffer_.data() + begin_, end_ - begin_}; }
  void Skip(size_t count) { begin_ += count; }
  // Reads until there are `count` bytes or the source has ended.
  absl::Status Need(size_t count) {
    while (end_ - begin_ < count && !ended_) {
      if (begin_ > 0) {
        memmove(buffer_.data(), buffer_.data() + begin_, end_ - begin_);
        end_ -= begin_;
        begin_ = 0;
      }
      TERRANE_ASSIGN_OR_RETURN(const size_t got, source_->Read(buffer_.data() + end_, buffer_.size() - end_));
      ended_ = got == 0;
      end_ += got;
    }
    return absl::OkStatus();
  }

 private:
  const std::unique_ptr<ByteSource> source_;
  std::vector<char> buffer_;
  size_t begin_ = 0, end_ = 0;
  bool ended_ = false;
};

class Unpacker {
 public:
  virtual ~Unpacker() = default;
  // Like ByteSource::Read.
  virtual absl::StatusOr<size_t> Read(Input& input, char* buffer, size_t size) = 0;
};

class Unchanged : public Unpacker {
 public:
  absl::StatusOr<size_t> Read(Input& input, char* buffer, size_t size) override {
    TERRANE_RETURN_IF_ERROR(input.Need(1));
    const size_t count = std::min(size, input.bytes().size());
    memcpy(buffer, input.bytes().data(), count);
    input.Skip(count);
    return count;
  }
};

absl::Status CutOff() {
  return DataLoss("the compressed file ends early; it may have been cut off");
}

// A gzip file may consist of several members, one after the other (see gzip(1)). Zeros may follow them, as on tapes.
class Gzip : public Unpacker {
 public:
  Gzip() { open_ = inflateInit2(&stream_, 15 + 16) == Z_OK; }
  ~Gzip() override { inflateEnd(&stream_); }

  absl::StatusOr<size_t> Read(Input& input, char* buffer, size_t size) override {
    if (!open_) return MakeStatus(absl::StatusCode::kResourceExhausted, "zlib has no memory");
    while (true) {
      TERRANE_RETURN_IF_ERROR(input.Need(between_ ? kGzip.size() : 1));
      if (between_) {
        if (!input.bytes().starts_with(kGzip)) return End(input);
        inflateReset(&stream_);
        between_ = false;
      }
      if (input.bytes().empty()) return CutOff();
      stream_.next_in = reinterpret_cast<Bytef*>(const_cast<char*>(input.bytes().data()));
      stream_.avail_in = static_cast<uInt>(input.bytes().size());
      stream_.next_out = reinterpret_cast<Bytef*>(buffer);
      stream_.avail_out = static_cast<uInt>(std::min<size_t>(size, 1 << 30));
      const uInt room = stream_.avail_out;
      const int result = inflate(&stream_, Z_NO_FLUSH);
      input.Skip(input.bytes().size() - stream_.avail_in);
      if (result == Z_STREAM_END) {
        between_ = true;
      } else if (result != Z_OK && result != Z_BUF_ERROR) {
        return DataLoss("the compressed file is damaged: ", stream_.msg != nullptr ? stream_.msg : "unknown to zlib");
      }
      if (stream_.avail_out < room) return room - stream_.avail_out;
    }
  }

 private:
  static absl::StatusOr<size_t> End(Input& input) {
    while (!input.bytes().empty()) {
      if (input.bytes().find_first_not_of('\0') != std::string_view::npos) {
        return DataLoss("after the compressed data there are bytes that are not gzip");
      }
      input.Skip(input.bytes().size());
      TERRANE_RETURN_IF_ERROR(input.Need(1));
    }
    return 0;
  }

  z_stream stream_ = {};
  bool open_ = false;
  bool between_ = true;  // two members, or before the first one
};

class Zstd : public Unpacker {
 public:
  Zstd() : stream_(ZSTD_createDStream()) {}
  ~Zstd() override { ZSTD_freeDStream(stream_); }

  absl::StatusOr<size_t> Read(Input& input, char* buffer, size_t size) override {
    if (stream_ == nullptr) return MakeStatus(absl::StatusCode::kResourceExhausted, "zstd has no memory");
    while (true) {
      TERRANE_RETURN_IF_ERROR(input.Need(1));
      ZSTD_outBuffer out = {buffer, size, 0};
      ZSTD_inBuffer in = {input.bytes().data(), input.bytes().size(), 0};
      // Even without further input, zstd may still have output.
      const bool ended = in.size == 0;
      if (ended && complete_) return 0;
      const size_t result = ZSTD_decompressStream(stream_, &out, &in);
      if (ZSTD_isError(result)) return DataLoss("the compressed file is damaged: ", ZSTD_getErrorName(result));
      input.Skip(in.pos);
      complete_ = result == 0;
      if (out.pos > 0) return out.pos;
      if (ended && !complete_) return CutOff();
    }
  }

 private:
  ZSTD_DStream* const stream_;
  bool complete_ = true;  // the last frame has ended, or none has begun
};

struct Foreign {
  std::string_view begin;
  std::string_view advice;
};
constexpr std::array kForeign = {
    Foreign{"BZh91AY&SY"sv, "compressed with bzip2. Unpack it first: bunzip2 FILE"sv},
    Foreign{"\xfd"
            "7zXZ\0"sv,
            "compressed with xz. Unpack it first: unxz FILE"sv},
    Foreign{"\x04\x22\x4d\x18"sv, "compressed with lz4. Unpack it first: unlz4 FILE"sv},
    Foreign{"PK\x03\x04"sv, "a zip archive or an Excel workbook. Unpack it, or save the workbook as CSV"sv},
    Foreign{"\xd0\xcf\x11\xe0\xa1\xb1\x1a\xe1"sv, "an old Excel workbook. Save it as CSV"sv},
    Foreign{"PAR1\x15"sv, "a Parquet file. Convert it to JSON or CSV first"sv},
    Foreign{"SQLite format 3\0"sv, "a SQLite database. Export its tables as CSV first"sv},
    Foreign{"\x6d\xe2\x99\x81"sv, "an archive of mongodump. Dump without --archive, and import the .bson files"sv},
};

// A BSON file can begin with the bytes 1f 8b 08 00 too, as the length of its first document. Then the first field is
// usually _id.
bool IsGzip(std::string_view begin) {
  return begin.starts_with(kGzip) && !(begin.size() >= 8 && begin[3] == '\0' && begin.substr(5, 3) == "_id");
}

class Decompressor : public ByteSource {
 public:
  explicit Decompressor(std::unique_ptr<ByteSource> source) : input_(std::move(source)) {}

  absl::StatusOr<size_t> Read(char* buffer, size_t size) override {
    if (unpacker_ == nullptr) TERRANE_RETURN_IF_ERROR(Recognize());
    return unpacker_->Read(input_, buffer, size);
  }

 private:
  absl::Status Recognize() {
    TERRANE_RETURN_IF_ERROR(input_.Need(16));
    const std::string_view begin = input_.bytes();
    for (const Foreign& foreign : kForeign) {
      if (begin.starts_with(foreign.begin)) return InvalidArgument("this is ", foreign.advice);
    }
    if (IsGzip(begin)) {
      unpacker_ = std::make_unique<Gzip>();
    } else if (begin.starts_with(kZstd)) {
      unpacker_ = std::make_unique<Zstd>();
    } else {
      unpacker_ = std::make_unique<Unchanged>();
    }
    return absl::OkStatus();
  }

  Input input_;
  std::unique_ptr<Unpacker> unpacker_;
};

}  // namespace

std::unique_ptr<ByteSource> Decompress(std::unique_ptr<ByteSource> source) {
  return std::make_unique<Decompressor>(std::move(source));
}

}  // namespace terrane::formats
