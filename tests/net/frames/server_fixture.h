// A server that answers FindOne in frames. What it does depends on the collection's name.
#pragma once

#include <gtest/gtest.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <unistd.h>

#include <atomic>
#include <memory>
#include <string>
#include <thread>

#include "common/base/mutex.h"
#include "common/base/status.h"
#include "common/runtime/process.h"
#include "net/frames/blocking_client.h"
#include "net/frames/server.h"
#include "net/frames/sockets.h"
#include "support/await.h"
#include "terrane/v1/documents.pb.h"

namespace terrane::frames {

class FramesServerTest : public ::testing::Test {
 protected:
  FramesServerTest() {
    methods_.Add<v1::FindOneRequest, v1::FindOneResponse>(
        [this](const Call& call, const v1::FindOneRequest* request, v1::FindOneResponse* response, Done done) {
          if (request->collection() == "fail") return done(Annotate(absl::NotFoundError(request->filter()), "here"));
          response->set_document(request->filter());
          if (request->collection() != "hold") return done(absl::OkStatus());
          MutexLock lock(mutex_);
          held_call_ = &call;
          held_ = std::move(done);
        });
  }
  ~FramesServerTest() override {
    server_.reset();
    loops_.Stop();
  }

  void Start(std::shared_ptr<const Tls> tls = nullptr, const std::string& address = "127.0.0.1:0") {
    auto port = Listen(address);
    ASSERT_TRUE(port.ok()) << port.status();
    address_ = StrCat("127.0.0.1:", port->port);
    server_ =
        std::make_unique<Server>(ServerOptions{.loops = &loops_,
                                               .methods = &methods_,
                                               .tls = std::move(tls),
                                               .pass_on =
                                                   [this](int, int connection, bool) {
                                                     socklen_t size = sizeof(int);
                                                     int at_once = 0;
                                                     getsockopt(connection, IPPROTO_TCP, TCP_NODELAY, &at_once, &size);
                                                     passed_on_sends_at_once_ = at_once != 0;
                                                     passed_on_ = connection;
                                                     close(connection);
                                                   }},
                                 std::move(port->sockets));
  }

  absl::StatusOr<std::string> Find(BlockingClient* client, const std::string& collection, const std::string& filter,
                                   std::chrono::milliseconds limit = std::chrono::seconds(10),
                                   std::function<bool()> cancelled = nullptr) {
    v1::FindOneRequest request;
    request.set_collection(collection);
    request.set_filter(filter);
    v1::FindOneResponse response;
    const auto answer =
        client->Call(kMethodOf<v1::FindOneRequest>, request, &response, {Clock::System()->Now() + limit, &cancelled});
    if (!answer) return absl::FailedPreconditionError("no connection");
    if (!answer->status.ok()) return answer->status;
    return response.document();
  }
  bool Holds() {
    MutexLock lock(mutex_);
    return held_ != nullptr;
  }
  bool HeldCallIsCancelled() {
    MutexLock lock(mutex_);
    return held_call_->cancelled();
  }
  void Release() {
    MutexLock lock(mutex_);
    const Done done = std::exchange(held_, nullptr);
    lock.unlock();
    done(absl::OkStatus());
  }

  Loops loops_{"test", 2};
  Methods methods_;
  std::string address_;
  std::atomic<int> passed_on_{0};
  std::atomic<bool> passed_on_sends_at_once_{false};
  std::unique_ptr<Server> server_;

 private:
  Mutex mutex_;
  const Call* held_call_ ABSL_GUARDED_BY(mutex_) = nullptr;
  Done held_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace terrane::frames
