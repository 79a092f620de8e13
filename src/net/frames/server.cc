#include "net/frames/server.h"

#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "common/runtime/countdown.h"
#include "net/frames/frame.h"
#include "net/frames/server_connection.h"

namespace terrane::frames {
namespace {

constexpr std::chrono::milliseconds kRest(100);

// A client that has said nothing for this long is gone.
constexpr std::chrono::seconds kFirstBytes(60);

// The record of a handshake, and its version. A first message of MongoDB that begins so would have over 64 KiB.
constexpr size_t kBytesThatShowTls = 3;
bool MayBeTls(std::string_view begin) {
  return begin.starts_with('\x16') && (begin.size() < 2 || begin[1] == 3) &&
         (begin.size() < 3 || (begin[2] >= 1 && begin[2] <= 4));
}

// Waits for the first bytes of a new connection, which tell its protocol.
class Newcomer final : public Loop::Watcher, public Guest {
 public:
  Newcomer(Server* server, Loop* loop, int listener, int fd)
      : server_(*server), loop_(*loop), listener_(listener), fd_(fd) {}
  ~Newcomer() override {
    if (fd_ >= 0) close(fd_);
  }

  void CancelAll() override {}
  void Leave() override {
    if (fd_ < 0) return;
    loop_.Forget(fd_);
    close(std::exchange(fd_, -1));
  }
  void OnTime() override { Leave(); }

  void OnReady(uint32_t) override {
    char bytes[kPreamble.size()];
    const ssize_t got = recv(fd_, bytes, sizeof bytes, MSG_PEEK);
    if (got < 0 && (errno == EAGAIN || errno == EINTR)) return;
    const std::string_view begin(bytes, got > 0 ? static_cast<size_t>(got) : 0);
    const ServerOptions& options = server_.options();
    const auto is = [begin](std::string_view preamble, const void* served) {
      return served != nullptr && preamble.starts_with(begin);
    };
    const bool plain = is(kPreamble, options.methods) || is(kFeedPreamble, options.feeds);
    const bool encrypted = is(kTlsPreamble, options.methods) || is(kTlsFeedPreamble, options.feeds);
    if (!begin.empty() && begin.size() < sizeof bytes && (plain || encrypted)) return;  // more will come
    if (begin.size() < kBytesThatShowTls && MayBeTls(begin)) return;
    const int fd = std::exchange(fd_, -1);
    loop_.Forget(fd);
    if (!begin.empty() && options.serve) {
      server_.Serve(fd, MayBeTls(begin));
    } else if (!begin.empty() && !plain && !encrypted) {
      PrepareSocket(fd);
      options.pass_on(listener_, fd, MayBeTls(begin));
    } else if (begin.empty() || (encrypted != (options.tls != nullptr) && (encrypted || !options.also_unencrypted))) {
      close(fd);
    } else {
      (void)!recv(fd, bytes, sizeof bytes, 0);
      (begin == kFeedPreamble || begin == kTlsFeedPreamble ? *options.feeds : server_).Serve(fd, encrypted);
    }
  }

 private:
  Server& server_;
  Loop& loop_;
  const int listener_;
  int fd_;
};

}  // namespace

class Server::Listener final : public Loop::Watcher, public std::enable_shared_from_this<Listener> {
 public:
  Listener(Server* server, Loop* loop, int fd) : server_(*server), loop_(*loop), fd_(fd) {}
  ~Listener() override { close(fd_); }

  void OnReady(uint32_t) override {
    while (true) {
      const int fd = accept4(fd_, nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC);
      if (fd < 0) {
        if (errno != EAGAIN && errno != EINTR && errno != ECONNABORTED) Rest();
        return;
      }
      if (server_.options().serve && (server_.options().tls == nullptr || !server_.options().also_unencrypted)) {
        server_.Serve(fd, server_.options().tls != nullptr);
        continue;
      }
      const auto newcomer = std::make_shared<Newcomer>(&server_, &loop_, fd_, fd);
      if (!server_.Welcome(&loop_, newcomer)) return;
      loop_.Watch(fd, EPOLLIN | EPOLLET, newcomer);
      loop_.WakeAt(Clock::System()->Now() + kFirstBytes, newcomer);
    }
  }
  void OnTime() override { loop_.Change(fd_, EPOLLIN); }
  // Returns when the port is free.
  void Stop() {
    Countdown stopped(1);
    loop_.Post([&] {
      loop_.Forget(fd_);
      shutdown(fd_, SHUT_RDWR);
      stopped.EndOne();
    });
    stopped.Await();
  }
  int fd() const { return fd_; }
  Loop& loop() { return loop_; }

 private:
  // The process has no descriptor left, and the socket stays readable. So look again a little later.
  void Rest() {
    loop_.Change(fd_, 0);
    loop_.WakeAt(Clock::System()->Now() + kRest, weak_from_this());
  }

  Server& server_;
  Loop& loop_;
  const int fd_;
};

Server::Server(ServerOptions options, std::vector<int> sockets) : options_(std::move(options)) {
  for (const int fd : sockets) {
    Loop& loop = options_.loops->Next();
    listeners_.push_back(std::make_shared<Listener>(this, &loop, fd));
    loop.Post([&loop, listener = listeners_.back()] { loop.Watch(listener->fd(), EPOLLIN, listener); });
  }
}

Server::~Server() {
  Shutdown(Clock::System()->Now());
}

void Server::Serve(int fd, bool encrypted) {
  {
    MutexLock lock(mutex_);
    if (stopped_) {
      close(fd);
      return;
    }
    ++running_;  // the task uses this server, so Shutdown awaits it like a request
  }
  Loop& loop = options_.loops->Next();
  loop.Post([this, &loop, fd, encrypted] {
    const absl::Cleanup end = [this] { EndRequest(); };
    Stream stream = encrypted ? Stream(fd, options_.tls->Accept()) : Stream(fd);
    if (options_.serve) return options_.serve(this, &loop, std::move(stream));
    const auto connection = std::make_shared<ServerConnection>(this, &loop, std::move(stream));
    if (Welcome(&loop, connection)) connection->Begin();
  });
}

bool Server::Welcome(Loop* loop, const std::shared_ptr<Guest>& guest) {
  MutexLock lock(mutex_);
  if (stopped_) return false;
  // Clears the list of those that have left each time it has doubled.
  if (guests_.size() >= 2 * present_) {
    std::erase_if(guests_, [](const auto& known) { return known.second.expired(); });
    present_ = std::max<size_t>(guests_.size(), 16);
  }
  guests_.emplace_back(loop, guest);
  return true;
}

bool Server::BeginRequest() {
  MutexLock lock(mutex_);
  if (stopping_) return false;
  ++running_;
  return true;
}

void Server::EndRequest() {
  MutexLock lock(mutex_);
  if (--running_ == 0) ended_.notify_all();
}

void Server::ForEach(void (Guest::*function)()) {
  std::vector<std::pair<Loop*, std::weak_ptr<Guest>>> guests;
  {
    MutexLock lock(mutex_);
    guests = guests_;
  }
  Countdown left(guests.size());
  for (const auto& [loop, guest] : guests) {
    loop->Post([&, guest = guest] {
      if (const std::shared_ptr<Guest> present = guest.lock()) (present.get()->*function)();
      left.EndOne();
    });
  }
  left.Await();
}

void Server::Shutdown(MonotonicTime until) {
  for (const auto& listener : std::exchange(listeners_, {})) listener->Stop();
  {
    MutexLock lock(mutex_);
    stopping_ = true;
    const auto none = [this]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) { return running_ == 0; };
    if (!ended_.wait_for(lock, until - Clock::System()->Now(), none)) {
      lock.unlock();
      ForEach(&Guest::CancelAll);
      lock.lock();
      ended_.wait(lock, none);
    }
    if (std::exchange(stopped_, true)) return;
  }
  // The last answers leave at the end of the round that has brought them, so before this.
  ForEach(&Guest::Leave);
}

}  // namespace terrane::frames
