#include "net/frames/client_connection.h"

#include <algorithm>

#include "net/frames/errors.h"

namespace terrane::frames {

void ClientConnection::Begin(uint32_t call, uint16_t method, const google::protobuf::MessageLite& request,
                             MonotonicTime deadline) {
  const auto left = std::chrono::ceil<std::chrono::milliseconds>(deadline - Clock::System()->Now());
  Header header{.kind = Kind::kRequest, .method = method, .call = call};
  header.number = static_cast<uint32_t>(std::clamp<int64_t>(left.count(), 1, UINT32_MAX));
  header.time = hybrid_clock_ == nullptr ? 0 : hybrid_clock_->Latest();
  Send(header, request);
}

void ClientConnection::Abandon(uint32_t call) {
  Drop(call);
  Send({.kind = Kind::kCancel, .call = call});
}

void ClientConnection::OnMessage(const Header& header, std::string_view payload) {
  if (header.time != 0 && hybrid_clock_ != nullptr) hybrid_clock_->ObserveForeign(header.time);
  switch (header.kind) {
    case Kind::kAnswer:
      return End(header.call, absl::OkStatus(), {.payload = payload});
    case Kind::kError:
      return End(header.call, DecodeError(payload), {});
    case Kind::kRefusal:
      return End(header.call, Refused(), {});
    case Kind::kRequest:
    case Kind::kCancel:
    case Kind::kToken:
      return Close();
  }
}

void ClientConnection::OnClosed() {
  EndAll(Broken());
}

}  // namespace terrane::frames
