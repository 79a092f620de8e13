#include "net/frames/frame.h"

#include <cstring>
#include <string>

#include "common/base/status.h"
#include "common/base/utf8.h"
#include "terrane/v1/frames.pb.h"

namespace terrane::frames {
namespace {

template <typename T>
void PutAt(char* to, size_t offset, T value) {
  std::memcpy(to + offset, &value, sizeof value);
}
template <typename T>
T TakeAt(const char* from, size_t offset) {
  T value;
  std::memcpy(&value, from + offset, sizeof value);
  return value;
}

}  // namespace

static_assert(__BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__);

void PutHeader(const Header& header, char* to) {
  PutAt(to, 0, header.bytes);
  PutAt(to, 4, header.call);
  PutAt(to, 8, header.kind);
  PutAt(to, 9, static_cast<uint8_t>(header.more));
  PutAt(to, 10, header.method);
  PutAt(to, 12, header.number);
  PutAt(to, 16, header.time);
}

std::optional<Header> TakeHeader(const char* from) {
  Header header;
  header.bytes = TakeAt<uint32_t>(from, 0);
  header.call = TakeAt<uint32_t>(from, 4);
  const auto kind = TakeAt<uint8_t>(from, 8);
  const auto more = TakeAt<uint8_t>(from, 9);
  if (kind < 1 || kind > static_cast<uint8_t>(Kind::kToken) || more > 1 || header.bytes > kPieceBytes) {
    return std::nullopt;
  }
  header.kind = static_cast<Kind>(kind);
  header.more = more != 0;
  header.method = TakeAt<uint16_t>(from, 10);
  header.number = TakeAt<uint32_t>(from, 12);
  header.time = TakeAt<uint64_t>(from, 16);
  return header;
}

std::string EncodeError(const absl::Status& status) {
  v1::FrameError error;
  error.set_code(static_cast<int>(status.code()));
  error.set_message(EscapeBrokenUtf8(std::string(MessageOf(status))));
  status.ForEachPayload([&](absl::string_view url, const absl::Cord& value) {
    v1::FrameError::Detail* detail = error.add_details();
    detail->set_url(std::string(url));
    detail->set_value(std::string(value));
  });
  return error.SerializeAsString();
}

absl::Status DecodeError(std::string_view payload) {
  v1::FrameError error;
  if (!error.ParseFromArray(payload.data(), static_cast<int>(payload.size())) || error.code() == 0) {
    return Internal("the server's error cannot be read");
  }
  absl::Status status(static_cast<absl::StatusCode>(error.code()), error.message());
  for (const auto& detail : error.details()) status.SetPayload(detail.url(), absl::Cord(detail.value()));
  return status;
}

}  // namespace terrane::frames
