#include "net/frames/connection.h"

#include <sys/epoll.h>

#include <utility>

namespace terrane::frames {
namespace {

// After this many reads the other connections of the loop get their turn.
constexpr int kReads = 16;

}  // namespace

Connection::Connection(Loop* loop, Stream stream)
    : loop_(loop), stream_(std::move(stream)), inbox_([this](const Header& header, std::string_view payload) {
        if (!closed_) OnMessage(header, payload);
      }) {}

void Connection::Open() {
  closed_ = false;
  watched_ = EPOLLIN;
  loop_->Watch(stream_.fd(), watched_, shared_from_this());
}

void Connection::Close() {
  if (closed_) return;
  closed_ = true;
  loop_->Forget(stream_.fd());
  OnClosed();
}

void Connection::Watch() {
  const uint32_t events =
      (paused_ ? 0u : static_cast<uint32_t>(EPOLLIN)) | (wants_out_ ? static_cast<uint32_t>(EPOLLOUT) : 0u);
  if (closed_ || events == watched_) return;
  watched_ = events;
  loop_->Change(stream_.fd(), events);
}

void Connection::OnReady(uint32_t events) {
  const std::shared_ptr<Connection> self = shared_from_this();
  // No read would notice the end, and epoll would report it again and again.
  if (paused_ && (events & (EPOLLERR | EPOLLHUP)) != 0) return Close();
  // A write that has waited tries again at any event, and so renews its wait if the socket is still full. With TLS, a
  // write may wait for a read and the other way round.
  if (std::exchange(wants_out_, false) || stream_.encrypted()) Flush();
  if ((events & ~static_cast<uint32_t>(EPOLLOUT)) != 0 || stream_.encrypted()) Read();
  Watch();
}

void Connection::Read() {
  for (int i = 0; i < kReads && !paused_ && !closed_; ++i) {
    const int got = stream_.Read(loop_->scratch(), Loop::kScratchBytes);
    if (got < 0) return Close();
    if (got == 0) {
      wants_out_ = wants_out_ || stream_.wants_write();
      return;
    }
    if (!inbox_.Take({loop_->scratch(), static_cast<size_t>(got)}).ok()) return Close();
    if (static_cast<size_t>(got) < Loop::kScratchBytes && !stream_.encrypted()) return;
  }
  if (!closed_ && !paused_) ReadLater();
}

void Connection::ReadLater() {
  // Encrypted bytes may wait within TLS, where epoll does not see them.
  if (!stream_.encrypted()) return;
  loop_->Post([self = shared_from_this()] {
    if (!self->closed_) self->OnReady(EPOLLIN);
  });
}

void Connection::Send(const Header& header, std::string_view payload) {
  outbox_.Add(header, payload);
  FlushLater();
}

void Connection::Send(const Header& header, const google::protobuf::MessageLite& payload) {
  outbox_.Add(header, payload);
  FlushLater();
}

void Connection::SendBytes(std::string_view bytes) {
  outbox_.AddBytes(bytes);
  FlushLater();
}

void Connection::FlushLater() {
  if (std::exchange(flushes_later_, true)) return;
  loop_->AtRoundEnd(shared_from_this());
}

void Connection::OnRoundEnd() {
  flushes_later_ = false;
  Flush();
  Watch();
}

void Connection::Flush() {
  while (!closed_ && !wants_out_) {
    const std::string_view next = outbox_.Next();
    if (next.empty()) return;
    const int sent = stream_.Write(next);
    if (sent < 0) return Close();
    if (sent == 0) {
      wants_out_ = stream_.wants_write();
      return;
    }
    outbox_.Written(static_cast<size_t>(sent));
  }
}

void Connection::Pause(bool paused) {
  if (paused_ == paused) return;
  paused_ = paused;
  if (!paused) ReadLater();
  Watch();
}

}  // namespace terrane::frames
