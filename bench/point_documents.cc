#include "point_documents.h"

#include <atomic>
#include <vector>

#include "client/client.h"
#include "common/base/random.h"
#include "document/builder.h"

namespace terrane::bench {
namespace {

constexpr size_t kPadBytes = 461;  // the other 39 bytes are _id, v, names and lengths

// Each document takes its pad from another place of this text.
const std::string& Letters() {
  static const std::string letters = [] {
    Random random(1);
    std::string text(1 << 16, ' ');
    for (char& c : text) c = static_cast<char>('a' + random.Below(26));
    return text;
  }();
  return letters;
}

}  // namespace

std::string PointDocument(int64_t id) {
  const std::string& letters = Letters();
  const size_t begin = static_cast<uint64_t>(id) * 7919 % (letters.size() - kPadBytes);
  return document::Builder()
      .Append("_id", id)
      .Append("v", id % kPointDocuments * 7919 % kPointDocuments)
      .Append("pad", std::string_view(letters).substr(begin, kPadBytes))
      .Finish();
}

int64_t IdToRead(int number, int64_t sequence) {
  return (sequence * 7919 + number * int64_t{131}) % kPointDocuments;
}

NewIds::NewIds()
    : first_([] {
        static std::atomic<int64_t> runs{0};
        return ++runs * 1'000'000'000'000;
      }()) {}

absl::Status FillPointCollection(const std::string& proxy) {
  TERRANE_ASSIGN_OR_RETURN(auto client,
                           client::Client::Connect({.proxies = {proxy}, .deadline = std::chrono::seconds(20)}));
  terrane::v1::CreateCollectionRequest create;
  create.set_name(kPointCollection);
  TERRANE_RETURN_IF_ERROR(client->CreateCollection(create).status());
  return InsertPoints(client.get(), kPointCollection);
}

absl::Status InsertPoints(client::Client* client, const std::string& collection) {
  for (int begin = 0; begin < kPointDocuments; begin += 500) {
    std::vector<std::string> batch;
    for (int id = begin; id < begin + 500; ++id) batch.push_back(PointDocument(id));
    TERRANE_RETURN_IF_ERROR(client->Insert(collection, batch).status());
  }
  return absl::OkStatus();
}

}  // namespace terrane::bench
