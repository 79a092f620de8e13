#include "proxy/mongo/read/file_md5_command.h"

#include <algorithm>
#include <functional>
#include <optional>
#include <string>

#include "proxy/mongo/md5.h"
#include "proxy/mongo/read/reading.h"

namespace terrane::mongo {
namespace {

// A file may be larger than the proxy's memory, so its chunks are read in runs of about this size.
constexpr size_t kBytesOfChunkRun = size_t{4} << 20;
constexpr size_t kUsualChunkBytes = size_t{255} << 10;
constexpr size_t kMostChunksOfRun = 10'000;

int64_t ChunksOfRun(size_t chunk_bytes) {
  return static_cast<int64_t>(std::clamp<size_t>(kBytesOfChunkRun / (chunk_bytes + 1), 1, kMostChunksOfRun));
}

Builder MatchOfChunks(ValueView file, const Builder& numbers) {
  return Object("$match", Object("files_id", Object("$eq", file)).Append("n", numbers));
}

std::string StagesOfChunks(ValueView file, int64_t first, int64_t count) {
  return ArrayBuilder()
      .Add(MatchOfChunks(file, Object("$gte", first).Append("$lt", first + count)))
      .Add(Object("$sort", Object("n", 1)))
      .Add(Object("$project", Object("_id", 0).Append("n", 1).Append("data", 1)))
      .Finish();
}

std::string StagesOfAnyChunk(ValueView file, int64_t first) {
  return ArrayBuilder()
      .Add(MatchOfChunks(file, Object("$gte", first)))
      .Add(Object("$limit", 1))
      .Add(Object("$project", Object("n", 1)))
      .Finish();
}

class FileDigest {
 public:
  absl::Status Begin() { return md5_.Begin(); }

  absl::Status Add(const Documents& run) {
    for (const std::string& chunk : run) {
      if (FindDirect(chunk, "n").value_or(ValueView()).ToInt64() != chunks_) return OutOfOrder();
      const ValueView data = FindDirect(chunk, "data").value_or(ValueView());
      if (data.type() != Type::kBinary)
        return Error(Code::kChunkWithoutData, "field 'data' of chunk ", chunks_, " must be of type binData");
      std::string_view bytes = data.AsBinary();
      if (data.BinarySubtype() == document::kOldBinarySubtype)
        bytes.remove_prefix(std::min(bytes.size(), sizeof(int32_t)));
      md5_.Add(bytes);
      largest_ = std::max(largest_, chunk.size());
      ++chunks_;
    }
    return absl::OkStatus();
  }

  absl::Status OutOfOrder() const {
    return Error(Code::kChunksOutOfOrder, "chunks out of order: after ", chunks_,
                 " chunks, one is missing or repeated");
  }

  std::string Finish() { return md5_.Finish(); }

  int64_t chunks() const { return chunks_; }
  size_t largest() const { return largest_; }

 private:
  Md5 md5_;
  int64_t chunks_ = 0;
  size_t largest_ = 0;
};

Task DigestChunks(Command& command, FileDigest* digest) {
  const CursorOptions options;
  Documents run;
  const std::function<absl::Status()> add = [&] { return digest->Add(run); };
  for (int64_t wanted = ChunksOfRun(kUsualChunkBytes);;) {
    const std::string stages = StagesOfChunks(command.value, digest->chunks(), wanted);
    run.clear();
    const absl::Status status = co_await ReadAll(command, stages, options, &run);
    if (CodeOf(status) == Code::kBsonObjectTooLarge && wanted > 1) {
      wanted = 1;
      continue;
    }
    TERRANE_CO_RETURN_IF_ERROR(status);
    TERRANE_CO_RETURN_IF_ERROR(co_await command.OnWorker(add));
    if (std::ssize(run) < wanted) break;
    wanted = ChunksOfRun(digest->largest());
  }
  const std::string later = StagesOfAnyChunk(command.value, digest->chunks());
  run.clear();
  TERRANE_CO_RETURN_IF_ERROR(co_await ReadAll(command, later, options, &run));
  co_return run.empty() ? absl::OkStatus() : digest->OutOfOrder();
}

}  // namespace

Task FileMd5(Command& command) {
  const std::string_view root = command.arguments.Text("root");
  command.collection = StrCat(command.request.database, ".", root.empty() ? "fs" : root, ".chunks");
  TERRANE_CO_RETURN_IF_ERROR(command.Require(access::Need::On(command.collection, access::action::kFind)));
  TERRANE_CO_RETURN_IF_ERROR(command.arguments.Finish());
  TERRANE_CO_RETURN_IF_ERROR(CheckNamespace(command.collection));
  FileDigest digest;
  TERRANE_CO_RETURN_IF_ERROR(digest.Begin());
  TERRANE_CO_RETURN_IF_ERROR(co_await DigestChunks(command, &digest));
  command.reply.Append("numChunks", Narrow(digest.chunks())).Append("md5", digest.Finish());
  co_return absl::OkStatus();
}

}  // namespace terrane::mongo
