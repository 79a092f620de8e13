// Outbox and Inbox: what one end sends is what the other finds, however the bytes are cut.
#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <vector>

#include "common/base/random.h"
#include "net/frames/inbox.h"
#include "net/frames/outbox.h"

namespace terrane::frames {
namespace {

TEST(BoxesTest, MessagesArriveWholeHoweverTheBytesAreCut) {
  Random random(7);
  for (int round = 0; round < 50; ++round) {
    std::map<uint32_t, std::string> sent;
    std::map<uint32_t, std::string> found;
    Outbox outbox;
    Inbox inbox([&](const Header& header, std::string_view payload) {
      EXPECT_TRUE(found.emplace(header.call, payload).second) << "two times";
    });
    for (uint32_t call = 1; call <= 20; ++call) {
      const size_t size = random.Below(4) == 0 ? random.Below(5 * kPieceBytes) : random.Below(300);
      sent[call] = random.Bytes(size);
      outbox.Add({.call = call, .time = call}, sent[call]);
      if (random.Below(2) == 0) continue;
      const std::string_view next = outbox.Next();
      const size_t taken = random.Below(next.size() + 1);
      ASSERT_TRUE(inbox.Take(next.substr(0, taken)).ok());
      outbox.Written(taken);
    }
    for (std::string_view next = outbox.Next(); !next.empty(); next = outbox.Next()) {
      const size_t taken = 1 + random.Below(std::min<size_t>(next.size(), 100'000));
      ASSERT_TRUE(inbox.Take(next.substr(0, taken)).ok());
      outbox.Written(taken);
    }
    EXPECT_EQ(found, sent);
    EXPECT_EQ(inbox.bytes(), 0u);
    EXPECT_EQ(outbox.bytes(), 0u);
  }
}

TEST(BoxesTest, AShortMessageDoesNotWaitForALongOne) {
  std::vector<uint32_t> order;
  Inbox inbox([&](const Header& header, std::string_view) { order.push_back(header.call); });
  Outbox outbox;
  outbox.Add({.call = 1}, std::string(100 * kPieceBytes, 'x'));
  for (uint32_t call = 2; order.empty(); ++call) {
    const std::string_view next = outbox.Next();
    ASSERT_TRUE(inbox.Take(next).ok());
    outbox.Written(next.size());
    outbox.Add({.call = call}, "short");
  }
  EXPECT_EQ(order.front(), 2u);
}

TEST(BoxesTest, ACancelledMessageLeavesNothing) {
  std::vector<Kind> found;
  Inbox inbox([&](const Header& header, std::string_view) { found.push_back(header.kind); });
  Outbox outbox;
  outbox.Add({.call = 1}, std::string(3 * kPieceBytes, 'x'));
  const std::string_view first = outbox.Next();
  ASSERT_TRUE(inbox.Take(first).ok());
  outbox.Written(first.size());
  outbox.Drop(1);
  outbox.Add({.kind = Kind::kCancel, .call = 1}, "");
  ASSERT_TRUE(inbox.Take(outbox.Next()).ok());
  EXPECT_EQ(found, std::vector<Kind>{Kind::kCancel});
  EXPECT_EQ(inbox.bytes(), 0u);
}

TEST(BoxesTest, RefusesWhatIsNoFrame) {
  for (const std::string& bytes :
       {std::string(100, '\0'), std::string(100, '\xff'), std::string("GET / HTTP/1.1\r\nHost: x\r\n\r\n")}) {
    Inbox inbox([](const Header&, std::string_view) { FAIL(); });
    EXPECT_FALSE(inbox.Take(bytes).ok());
  }
}

TEST(BoxesTest, RefusesMessagesWithoutEnd) {
  Inbox inbox([](const Header&, std::string_view) {});
  std::string piece(kHeaderBytes + kPieceBytes, 'x');
  PutHeader({.more = true, .call = 1, .bytes = kPieceBytes}, piece.data());
  absl::Status status;
  size_t taken = 0;
  while (status.ok() && taken <= 2 * kMessageBytes) {
    status = inbox.Take(piece);
    taken += kPieceBytes;
  }
  EXPECT_FALSE(status.ok());
  EXPECT_EQ(taken, kMessageBytes + kPieceBytes);
}

TEST(BoxesTest, RefusesContinuedFramesThatAreNotFull) {
  Inbox inbox([](const Header&, std::string_view) {});
  std::string empty(kHeaderBytes, '\0');
  PutHeader({.more = true, .call = 1}, empty.data());
  EXPECT_FALSE(inbox.Take(empty).ok());
}

TEST(BoxesTest, FreesWhatIsWrittenAlthoughMoreAlwaysWaits) {
  for (const size_t size : {kPieceBytes / 2, 3 * kPieceBytes}) {
    const std::string payload(size, 'x');
    size_t arrived = 0;
    Inbox inbox([&](const Header&, std::string_view message) { arrived += message == payload ? 1 : 0; });
    Outbox outbox;
    for (uint32_t call = 0; arrived < 300;) {
      while (outbox.bytes() < 4 * size) outbox.Add({.call = ++call}, payload);
      const std::string_view part = outbox.Next().substr(0, 10'000);
      ASSERT_TRUE(inbox.Take(part).ok());
      outbox.Written(part.size());
    }
    EXPECT_LT(outbox.MemoryBytes(), size_t{3} << 20) << size;
  }
}

}  // namespace
}  // namespace terrane::frames
