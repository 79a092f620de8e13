#include "wire_client.h"

#include <arpa/inet.h>
#include <gtest/gtest.h>
#include <poll.h>
#include <sys/socket.h>

#include <algorithm>

#include "common/base/strings.h"
#include "document/bytes.h"
#include "document/extended_json.h"
#include "proxy/mongo/bson.h"

namespace terrane::mongo {
namespace {

int ConnectTo(const std::string& address) {
  const int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  const auto port = static_cast<uint16_t>(std::stoi(address.substr(address.rfind(':') + 1)));
  const sockaddr_in to{.sin_family = AF_INET, .sin_port = htons(port), .sin_addr = {htonl(INADDR_LOOPBACK)}};
  EXPECT_EQ(connect(fd, reinterpret_cast<const sockaddr*>(&to), sizeof to), 0) << address;
  return fd;
}

}  // namespace

std::string Bson(std::string_view json) {
  std::string text(json);
  std::replace(text.begin(), text.end(), '\'', '"');
  const auto bson = document::DocumentFromJson(text, document::JsonMode::kQuery);
  EXPECT_TRUE(bson.ok()) << json << ": " << bson.status();
  return bson.value_or(std::string(kEmptyDocument));
}

std::string Json(std::string_view bson) {
  std::string text = document::ToRelaxedJson(bson);
  std::replace(text.begin(), text.end(), '"', '\'');
  return text;
}

std::string Int32Bytes(size_t value) {
  std::string bytes;
  document::AppendLittle(static_cast<uint32_t>(value), &bytes);
  return bytes;
}

std::string WithHeader(int operation, std::string_view body) {
  return StrCat(Int32Bytes(16 + body.size()), Int32Bytes(7), Int32Bytes(0), Int32Bytes(operation), body);
}

std::string CommandSection(std::string_view command) {
  Builder whole;
  for (const Field& field : Fields(command)) whole.AppendElement(field.element);
  if (!FindDirect(command, "$db")) whole.Append("$db", "t");
  return '\0' + whole.Finish();
}

std::string SequenceSection(std::string_view name, std::string_view documents) {
  return StrCat("\1", Int32Bytes(4 + name.size() + 1 + documents.size()), name, std::string(1, '\0'), documents);
}

std::string OpMsg(std::string_view sections, uint32_t flags) {
  return WithHeader(2013, StrCat(Int32Bytes(flags), sections));
}

std::string OpQuery(std::string_view collection, std::string_view command) {
  return WithHeader(2004,
                    StrCat(Int32Bytes(0), collection, std::string(1, '\0'), Int32Bytes(0), Int32Bytes(1), command));
}

WireClient::WireClient(const std::string& address, const frames::Tls* tls)
    : stream_(ConnectTo(address), tls != nullptr ? tls->Connect("127.0.0.1") : frames::SslPtr(nullptr, SSL_free)) {}

bool WireClient::Wait() {
  pollfd socket{.fd = stream_.fd(), .events = static_cast<int16_t>(stream_.wants_write() ? POLLOUT : POLLIN)};
  if (poll(&socket, 1, 60'000) != 0) return true;
  ADD_FAILURE() << "the server neither answers nor closes the connection";
  return false;
}

bool WireClient::Send(std::string_view bytes) {
  while (!bytes.empty()) {
    const int sent = stream_.Write(bytes);
    if (sent < 0 || (sent == 0 && !Wait())) return false;
    bytes.remove_prefix(static_cast<size_t>(sent));
  }
  return true;
}

bool WireClient::ReadUpTo(size_t size, std::string* bytes) {
  size_t have = bytes->size();
  bytes->resize(size);
  while (have < size) {
    const int got = stream_.Read(bytes->data() + have, size - have);
    if (got < 0 || (got == 0 && !Wait())) return false;
    have += static_cast<size_t>(got);
  }
  return true;
}

std::optional<std::string> WireClient::Receive() {
  std::string message;
  if (!ReadUpTo(16, &message) || !ReadUpTo(document::LoadLittle<uint32_t>(message), &message)) return std::nullopt;
  const bool is_op_reply = document::LoadLittle<int32_t>(message, 12) == 1;
  return message.substr(is_op_reply ? 36 : 21);
}

std::string WireClient::Call(std::string_view json) {
  Send(OpMsg(CommandSection(Bson(json))));
  return Receive().value_or(Object("closed", true).Finish());
}

}  // namespace terrane::mongo
