#include "net/frames/inbox.h"

#include "common/base/status.h"

namespace terrane::frames {

absl::Status Inbox::Take(std::string_view bytes) {
  if (rest_.empty()) {
    TERRANE_ASSIGN_OR_RETURN(const size_t taken, Parse(bytes));
    rest_.assign(bytes.substr(taken));
    return absl::OkStatus();
  }
  rest_.append(bytes);
  TERRANE_ASSIGN_OR_RETURN(const size_t taken, Parse(rest_));
  rest_.erase(0, taken);
  if (rest_.empty()) std::string().swap(rest_);  // an idle connection needs no memory
  return absl::OkStatus();
}

absl::StatusOr<size_t> Inbox::Parse(std::string_view bytes) {
  size_t at = 0;
  while (bytes.size() - at >= kHeaderBytes) {
    const std::optional<Header> header = TakeHeader(bytes.data() + at);
    if (!header) return InvalidArgument("the other side does not send frames");
    if (bytes.size() - at < kHeaderBytes + header->bytes) break;
    const std::string_view payload = bytes.substr(at + kHeaderBytes, header->bytes);
    at += kHeaderBytes + header->bytes;
    if (header->more || !joined_.empty()) {
      TERRANE_RETURN_IF_ERROR(Join(*header, payload));
    } else {
      on_message_(*header, payload);
    }
  }
  return at;
}

absl::Status Inbox::Join(Header header, std::string_view payload) {
  const auto begun = joined_.find(header.call);
  if (header.kind == Kind::kCancel || (!header.more && begun == joined_.end())) {
    if (begun != joined_.end()) {
      joined_bytes_ -= begun->second.size();
      joined_.erase(begun);
    }
    on_message_(header, payload);
    return absl::OkStatus();
  }
  // So the limits of bytes also limit the number of begun messages.
  if (header.more && payload.size() != kPieceBytes) return InvalidArgument("a frame that is continued must be full");
  std::string& whole = begun == joined_.end() ? joined_[header.call] : begun->second;
  if (whole.size() + payload.size() > kMessageBytes || joined_bytes_ + payload.size() > 2 * kMessageBytes) {
    return InvalidArgument("a message is larger than ", kMessageBytes, " bytes");
  }
  whole.append(payload);
  joined_bytes_ += payload.size();
  if (header.more) return absl::OkStatus();
  const std::string message = std::move(whole);
  joined_bytes_ -= message.size();
  joined_.erase(header.call);
  on_message_(header, message);
  return absl::OkStatus();
}

}  // namespace terrane::frames
