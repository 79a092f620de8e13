// Where requests to S3 go, and how they are signed. Nothing is sent.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "storage/archive/aws_signature.h"
#include "storage/archive/s3_place.h"

namespace terrane::archive {
namespace {

// The address of the file `a+b`, or the error.
std::string AddressIn(std::string_view name, const S3Options& options, HttpFields variables) {
  variables["HOME"] = "/nonexistent";
  const AwsSettings settings([&variables](const char* variable) { return variables[variable]; });
  const absl::StatusOr<S3Place> place = S3Place::Parse(name, options, settings);
  if (!place.ok()) return std::string(place.status().message());
  const std::string address = place->AddressOf("a+b").ToString();
  EXPECT_EQ(S3Place::FromProto(place->ToProto()).value().AddressOf("a+b").ToString(), address) << "as a shard gets it";
  return address;
}

TEST(S3PlaceTest, TakesAmazonOnlyForARegionWithoutAnAddress) {
  EXPECT_THAT(AddressIn("s3://b/p", {}, {}), testing::HasSubstr("For Amazon, set AWS_REGION"));
  EXPECT_EQ(AddressIn("s3://b/p", {}, {{"AWS_DEFAULT_REGION", "eu-west-1"}}),
            "https://b.s3.eu-west-1.amazonaws.com/p/a%2Bb");
  EXPECT_EQ(AddressIn("s3://b.c", {}, {{"AWS_REGION", "cn-north-1"}}),
            "https://s3.cn-north-1.amazonaws.com.cn/b.c/a%2Bb");
  HttpFields variables = {{"AWS_REGION", "eu-west-1"}, {"AWS_ENDPOINT_URL", "https://all.example:443/"}};
  EXPECT_EQ(AddressIn("s3://b", {}, variables), "https://all.example/b/a%2Bb");
  variables["AWS_ENDPOINT_URL_S3"] = "http://s3.example:9000/base";
  EXPECT_EQ(AddressIn("s3://b", {.addressing = "virtual"}, variables), "http://b.s3.example:9000/base/a%2Bb");
  EXPECT_EQ(AddressIn("s3://b", {.endpoint = "http://own.example"}, variables), "http://own.example/b/a%2Bb");
}

TEST(S3PlaceTest, NamesTheWrongOption) {
  const HttpFields variables = {{"AWS_ENDPOINT_URL", "http://127.0.0.1:9000"}};
  const std::pair<S3Options, const char*> cases[] = {{{.endpoint = "s3.example"}, "--s3-endpoint"},
                                                     {{.endpoint = "http://user@s3.example"}, "--s3-endpoint"},
                                                     {{.addressing = "host"}, "--s3-addressing: expected"},
                                                     {{.addressing = "virtual"}, "needs a store with a host name"},
                                                     {{.encryption = "yes"}, "--s3-encryption: expected"},
                                                     {{.encryption = "AES256", .kms_key = "k"}, "--s3-kms-key needs"},
                                                     {{.kms_key = "a\nb"}, "--s3-kms-key: expected"}};
  for (const auto& [options, cause] : cases)
    EXPECT_THAT(AddressIn("s3://b", options, variables), testing::HasSubstr(cause));
}

// The examples of Amazon's reference, "Signature Calculations for the Authorization Header".
TEST(AwsSignatureTest, GivesThePublishedSignatures) {
  const auto signature_of = [](HttpRequest request) {
    const AwsKeys keys{.id = "example", .secret = "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY"};
    request.address.host = "examplebucket.s3.amazonaws.com";
    SignForAws(keys, "us-east-1", "s3", std::chrono::sys_days(std::chrono::May / 24 / 2013), &request);
    return request.headers["authorization"];
  };
  EXPECT_THAT(signature_of({.address = {.path = "/test.txt"}, .headers = {{"range", "bytes=0-9"}}}),
              testing::EndsWith("=f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41"));
  EXPECT_THAT(signature_of({.query = {{"prefix", "J"}, {"max-keys", "2"}}}),
              testing::EndsWith("=34b48302e7b5fa45bde8084f4b7868a86f0a534bc59db6670ed5711ef69dc6f7"));
}

}  // namespace
}  // namespace terrane::archive
