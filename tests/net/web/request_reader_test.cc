#include "net/web/request_reader.h"

#include <gtest/gtest.h>

#include "common/base/random.h"

namespace terrane::web {
namespace {

constexpr std::string_view kPost =
    "POST /api/Find?x=1 HTTP/1.1\r\nHost: localhost\r\nX-Empty:\r\nContent-Type: application/json\r\nContent-Length: "
    "2\r\n\r\n{}";

TEST(RequestReaderTest, ReadsTheSameRequestFromPiecesOfAnySize) {
  for (size_t size = 1; size <= kPost.size(); ++size) {
    RequestReader reader;
    for (size_t at = 0; at < kPost.size(); at += size) {
      ASSERT_FALSE(reader.complete());
      ASSERT_FALSE(reader.Take(kPost.substr(at, size)).has_value());
    }
    ASSERT_TRUE(reader.complete());
    const HttpRequest& request = reader.request();
    EXPECT_EQ(request.method + request.path + request.body, "POST/api/Find{}");
    EXPECT_EQ(request.Header("content-type"), "application/json");
    EXPECT_EQ(request.headers.size(), 4U);
  }
}

TEST(RequestReaderTest, IgnoresASecondRequest) {
  RequestReader reader;
  ASSERT_FALSE(reader.Take("GET /a HTTP/1.1\r\n\r\nGET /b HTTP/1.1\r\n\r\n").has_value());
  EXPECT_EQ(reader.request().path, "/a");
}

TEST(RequestReaderTest, RefusesTlsAndLargeRequests) {
  EXPECT_EQ(RequestReader().Take("\x16\x03\x01\x02").value().status, 400);
  RequestReader reader;
  ASSERT_FALSE(reader.Take("POST / HTTP/1.1\r\nContent-Length: 9000000000\r\n\r\n").has_value());
  EXPECT_EQ(reader.Take(std::string(RequestReader::kMostBytes, 'x')).value().status, 413);
}

TEST(RequestReaderTest, KeepsNoMoreThanItWasGivenWhenBytesAreDamaged) {
  Random random(17);
  for (int round = 0; round < 5000; ++round) {
    std::string bytes(kPost);
    for (int i = 0; i < 3; ++i) bytes[random.Next() % bytes.size()] = static_cast<char>(random.Next());
    RequestReader reader;
    const bool refused = reader.Take(bytes).has_value();
    ASSERT_FALSE(refused && reader.complete());
    ASSERT_LE(reader.request().path.size() + reader.request().body.size(), bytes.size());
  }
}

}  // namespace
}  // namespace terrane::web
