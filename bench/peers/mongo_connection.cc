#include "mongo_connection.h"

#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <cstring>
#include <string_view>

#include "absl/strings/numbers.h"
#include "common/base/random.h"
#include "common/base/status.h"
#include "document/builder.h"
#include "document/extended_json.h"
#include "loopback.h"
#include "point_documents.h"

namespace terrane::bench {
namespace {

using document::Builder;

constexpr std::string_view kNamespace = kPointCollection;
constexpr std::string_view kDatabase = kNamespace.substr(0, kNamespace.find('.'));
constexpr std::string_view kCollection = kNamespace.substr(kDatabase.size() + 1);
constexpr uint8_t kUuidSubtype = 4;

// The beginning of an OP_MSG. A zero byte and the command or answer follow.
struct MessageHead {
  uint32_t length = 0;
  uint32_t request = 0;
  uint32_t response_to = 0;
  uint32_t opcode = 2013;
  uint32_t flags = 0;
};
constexpr size_t kBeforeBody = sizeof(MessageHead) + 1;

bool HasNumber(std::string_view bson, std::string_view path, int64_t number) {
  const auto value = document::FindField(bson, path);
  return value && value->ToInt64() == number;
}

class MongoConnection : public Connection {
 public:
  explicit MongoConnection(int socket) : socket_(socket) {}
  MongoConnection(const MongoConnection&) = delete;
  MongoConnection& operator=(const MongoConnection&) = delete;
  ~MongoConnection() override { close(socket_); }

  absl::Status Hello() { return Call(Builder().Append("hello", 1).Append("$db", "admin")).status(); }

  absl::Status Read(int64_t id) override {
    Builder find;
    find.Append("find", kCollection).Append("filter", Builder().Append("_id", id));
    find.Append("limit", 1).Append("singleBatch", true).Append("lsid", session_).Append("$db", kDatabase);
    TERRANE_ASSIGN_OR_RETURN(const std::string_view answer, Call(find));
    const auto batch = document::FindField(answer, "cursor.firstBatch");
    if (batch && batch->IsContainer() && HasNumber(batch->AsDocument(), "0._id", id)) return absl::OkStatus();
    return NotFound("document ", id, " is gone: ", document::ToRelaxedJson(answer));
  }

  absl::Status Write(int64_t id) override {
    Builder insert;
    insert.Append("insert", kCollection).Append("documents", document::ArrayBuilder().AddDocument(PointDocument(id)));
    insert.Append("ordered", true).Append("lsid", session_).Append("txnNumber", ++txn_number_).Append("$db", kDatabase);
    TERRANE_ASSIGN_OR_RETURN(const std::string_view answer, Call(insert));
    if (HasNumber(answer, "n", 1) && !document::FindDirect(answer, "writeConcernError")) return absl::OkStatus();
    return Unavailable("the insert of document ", id, " failed: ", document::ToRelaxedJson(answer));
  }

 private:
  // The answer is valid until the next call.
  absl::StatusOr<std::string_view> Call(const Builder& command) {
    const std::string body = command.Finish();
    const MessageHead head = {.length = static_cast<uint32_t>(kBeforeBody + body.size()), .request = ++request_};
    sent_.assign(kBeforeBody, '\0').append(body);
    std::memcpy(sent_.data(), &head, sizeof head);
    if (!SendAll(socket_, sent_.data(), sent_.size())) return Unavailable("the MongoDB connection is closed");
    TERRANE_ASSIGN_OR_RETURN(const std::string_view answer, Receive());
    if (!HasNumber(answer, "ok", 1)) return Unavailable("a command failed: ", document::ToRelaxedJson(answer));
    return answer;
  }

  // Usually takes one system call.
  absl::StatusOr<std::string_view> Receive() {
    MessageHead head = {.length = kBeforeBody};
    size_t size = 0;
    while (size < head.length && size < received_.size()) {
      const ssize_t more = recv(socket_, received_.data() + size, received_.size() - size, 0);
      if (more <= 0) return Unavailable("the MongoDB connection is closed");
      size += static_cast<size_t>(more);
      if (size >= kBeforeBody) std::memcpy(&head, received_.data(), sizeof head);
    }
    if (size != head.length || head.response_to != request_) {
      return DataLoss("expected the answer to request ", request_, ", but got ", size, " of ", head.length,
                      " bytes for request ", head.response_to);
    }
    return std::string_view(received_.data(), size).substr(kBeforeBody);
  }

  const int socket_;
  const document::Value session_ = document::Value::Document(
      Builder().Append("id", document::Value::Binary(NewUniqueBytes(), kUuidSubtype)).Finish());
  uint32_t request_ = 0;
  int64_t txn_number_ = 0;
  std::string sent_;
  std::array<char, 16 << 10> received_{};
};

}  // namespace

absl::StatusOr<std::unique_ptr<Connection>> ConnectByMongoProtocol(const std::string& endpoint) {
  uint32_t port = 0;
  if (!absl::SimpleAtoi(endpoint.substr(endpoint.rfind(':') + 1), &port)) {
    return InvalidArgument("the MongoDB endpoint \"", endpoint, "\" is not 127.0.0.1:PORT");
  }
  TERRANE_ASSIGN_OR_RETURN(const int socket, ConnectToLoopback(static_cast<uint16_t>(port)));
  auto connection = std::make_unique<MongoConnection>(socket);
  TERRANE_RETURN_IF_ERROR(connection->Hello());
  return connection;
}

}  // namespace terrane::bench
