// Feeds over real sockets.
#include "net/frames/feed.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "common/base/mutex.h"
#include "common/base/status.h"
#include "net/frames/feed_sender.h"
#include "net/frames/server.h"
#include "net/frames/sockets.h"
#include "support/await.h"
#include "terrane/v1/documents.pb.h"

namespace terrane::frames {
namespace {

class FeedTest : public ::testing::Test, public FeedReceiver {
 protected:
  void TearDown() override {
    port_.reset();
    feeds_.reset();
    loops_.Stop();
  }

  absl::StatusOr<FeedSender> Connect(bool knows_feeds = true,
                                     std::chrono::milliseconds silence = std::chrono::seconds(60)) {
    TERRANE_ASSIGN_OR_RETURN(OpenPort port, Listen("127.0.0.1:0"));
    feeds_ = std::make_unique<Server>(ServerOptions{.loops = &loops_, .serve = std::bind_front(ServeFeed, this)},
                                      std::vector<int>());
    port_ = std::make_unique<Server>(ServerOptions{.loops = &loops_,
                                                   .pass_on = [](int, int connection, bool) { close(connection); },
                                                   .feeds = knows_feeds ? feeds_.get() : nullptr},
                                     std::move(port.sockets));
    return FeedSender::Open({.address = StrCat("127.0.0.1:", port.port), .silence = silence});
  }
  static v1::FindOneResponse MessageWith(const std::string& text) {
    v1::FindOneResponse message;
    message.set_document(text);
    return message;
  }
  std::vector<std::string> Received() {
    const MutexLock lock(mutex_);
    return received_;
  }

  Mutex mutex_;  // a test that holds it freezes the receiver
  std::unique_ptr<Server> feeds_;

 private:
  std::string_view feed_method() const override { return "feed"; }
  Take OpenFeed() override {
    return [this](std::string_view bytes) {
      v1::FindOneResponse message;
      if (!message.ParseFromString(std::string(bytes))) return false;
      const MutexLock lock(mutex_);
      received_.push_back(message.document());
      return true;
    };
  }

  Loops loops_{"feeds", 1};
  std::unique_ptr<Server> port_;
  std::vector<std::string> received_ ABSL_GUARDED_BY(mutex_);
};

TEST_F(FeedTest, ShortMessagesDoNotPassLongOnes) {
  auto sender = Connect();
  ASSERT_TRUE(sender.ok()) << sender.status();
  const std::vector<std::string> sent = {"a", std::string(9 << 20, 'b'), "c", "", std::string(300'000, 'd'), "e"};
  for (const std::string& text : sent) ASSERT_TRUE(sender->Add(MessageWith(text)));
  ASSERT_TRUE(sender->Flush());
  ASSERT_TRUE(testing::Await([&] { return Received().size() == sent.size(); }));
  EXPECT_TRUE(Received() == sent);
}

TEST_F(FeedTest, TheSenderLearnsThatAServerKnowsNoFeeds) {
  EXPECT_EQ(Connect(/*knows_feeds=*/false).status().code(), absl::StatusCode::kUnimplemented);
}

TEST_F(FeedTest, TheSenderNoticesAReceiverThatHasStopped) {
  auto sender = Connect();
  ASSERT_TRUE(sender.ok()) << sender.status();
  EXPECT_TRUE(sender->IsAlive());
  feeds_->Shutdown(Clock::System()->Now());
  EXPECT_TRUE(testing::Await([&] { return !sender->IsAlive(); }));
}

TEST_F(FeedTest, TheSenderGivesUpOnASilentReceiver) {
  auto sender = Connect(/*knows_feeds=*/true, std::chrono::milliseconds(100));
  ASSERT_TRUE(sender.ok()) << sender.status();
  const MutexLock freezes(mutex_);
  ASSERT_TRUE(sender->Add(MessageWith("a")) && sender->Flush());
  EXPECT_TRUE(testing::Await([&] { return !sender->IsAlive(); }));
}

}  // namespace
}  // namespace terrane::frames
