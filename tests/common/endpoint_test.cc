#include "common/base/endpoint.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "common/base/status.h"

namespace terrane {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

TEST(EndpointTest, AcceptsHostAndPort) {
  for (const char* good : {"127.0.0.1:7000", "db1.example:1", "[::1]:65535", "unix:/run/terrane", "dns:///db1:7000"}) {
    EXPECT_TRUE(CheckEndpoint(good).ok()) << CheckEndpoint(good);
  }
  EXPECT_THAT(ParseEndpoints("a:1, b:2,,c:3,").value(), ElementsAre("a:1", "b:2", "c:3"));
  EXPECT_TRUE(ParseEndpoints("").value().empty());
  EXPECT_EQ(HostOf("db1.example:7000"), "db1.example");
  EXPECT_EQ(HostOf("[::1]:7000"), "::1");
}

TEST(EndpointTest, SaysWhatIsWrong) {
  for (const auto& [text, why] :
       std::vector<std::pair<const char*, const char*>>{{"http://db1:7000", "write db1:7000, without http://"},
                                                        {"https://db1:7000/status", "write db1:7000, without https://"},
                                                        {"http://db1", "write host:port, without http://"},
                                                        {"db1", "the port is missing"},
                                                        {":7000", "the host is missing"},
                                                        {"db1:", "\"\" is not a port from 1 to 65535"},
                                                        {"db1:http", "\"http\" is not a port"},
                                                        {"db1:70000", "\"70000\" is not a port"},
                                                        {"db1:0", "\"0\" is not a port"},
                                                        {"::1:7000", "[::1]:7000"},
                                                        {"a:1 b:2", "expected host:port"}}) {
    const absl::Status status = ParseEndpoints(text).status();
    EXPECT_EQ(status.code(), absl::StatusCode::kInvalidArgument) << text;
    EXPECT_THAT(std::string(MessageOf(status)), HasSubstr(why));
    EXPECT_THAT(std::string(MessageOf(status)), HasSubstr(std::string("\"") + text + "\""));
  }
}

}  // namespace
}  // namespace terrane
