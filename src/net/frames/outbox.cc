#include "net/frames/outbox.h"

#include <algorithm>
#include <utility>

namespace terrane::frames {
namespace {

constexpr size_t kKeepBytes = size_t{256} * 1024;  // of an empty buffer

}  // namespace

void Outbox::AddPiece(Header header, std::string_view payload) {
  header.bytes = static_cast<uint32_t>(payload.size());
  const size_t at = ready_.size();
  ready_.resize(at + kHeaderBytes);
  PutHeader(header, ready_.data() + at);
  ready_.append(payload);
}

void Outbox::Add(Header header, std::string_view payload) {
  if (payload.size() <= kPieceBytes) return AddPiece(header, payload);
  long_.push_back({header, std::string(payload)});
  long_bytes_ += payload.size();
}

void Outbox::Add(Header header, const google::protobuf::MessageLite& payload) {
  const size_t size = payload.ByteSizeLong();
  if (size > kPieceBytes) {
    long_.push_back({header, payload.SerializeAsString()});
    long_bytes_ += size;
    return;
  }
  header.bytes = static_cast<uint32_t>(size);
  const size_t at = ready_.size();
  ready_.resize(at + kHeaderBytes + size);
  PutHeader(header, ready_.data() + at);
  payload.SerializeWithCachedSizesToArray(reinterpret_cast<uint8_t*>(ready_.data() + at + kHeaderBytes));
}

void Outbox::Drop(uint32_t call) {
  std::erase_if(long_, [&](const Long& message) {
    if (message.header.call != call) return false;
    long_bytes_ -= message.payload.size() - message.sent;
    return true;
  });
}

std::string_view Outbox::Next() {
  while (written_ == ready_.size() || (ready_.size() - written_ < kPieceBytes && !long_.empty())) {
    if (written_ == ready_.size()) {
      written_ = 0;
      ready_.clear();
      if (ready_.capacity() > kKeepBytes) std::string().swap(ready_);
      if (long_.empty()) return {};
    }
    Long next = std::move(long_.front());
    long_.pop_front();
    const std::string_view piece = std::string_view(next.payload).substr(next.sent, kPieceBytes);
    next.sent += piece.size();
    next.header.more = next.sent < next.payload.size();
    AddPiece(next.header, piece);
    long_bytes_ -= piece.size();
    if (next.header.more) long_.push_back(std::move(next));
  }
  return std::string_view(ready_).substr(written_);
}

void Outbox::Written(size_t bytes) {
  written_ += bytes;
  // Next frees the written bytes only when nothing waits, which may never happen on a busy connection.
  if (written_ >= kKeepBytes && written_ >= ready_.size() / 2) ready_.erase(0, std::exchange(written_, 0));
}

}  // namespace terrane::frames
