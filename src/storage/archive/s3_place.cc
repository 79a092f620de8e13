#include "storage/archive/s3_place.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "common/base/status.h"
#include "common/base/utf8.h"

namespace terrane::archive {
namespace {

std::optional<HttpAddress> ParseS3Endpoint(std::string_view url) {
  if (url.ends_with('/')) url.remove_suffix(1);
  return url.contains('?') ? std::nullopt : HttpAddress::Parse(url);
}

bool FitsIntoHostName(std::string_view part) {
  return std::ranges::all_of(part, [](unsigned char c) { return absl::ascii_isalnum(c) || c == '-' || c == '.'; });
}

absl::Status CheckBucketInHost(const S3Place& place) {
  if (!place.bucket_in_host) return absl::OkStatus();
  const std::string& host = place.endpoint.host;
  if (host.starts_with('[') || host.find_first_not_of("0123456789.:") == std::string::npos)
    return InvalidArgument("--s3-addressing virtual needs a store with a host name, not ", host);
  if (FitsIntoHostName(place.bucket)) return absl::OkStatus();
  return InvalidArgument("--s3-addressing virtual: the bucket ", place.bucket, " cannot be a part of a host name");
}

absl::Status ChooseEncryption(const S3Options& options, S3Place* place) {
  place->kms_key = options.kms_key;
  place->encryption = options.encryption.empty() && !options.kms_key.empty() ? "aws:kms" : options.encryption;
  const bool has_kms = place->encryption == "aws:kms" || place->encryption == "aws:kms:dsse";
  if (!has_kms && !place->encryption.empty() && place->encryption != "AES256")
    return InvalidArgument("--s3-encryption: expected AES256, aws:kms or aws:kms:dsse");
  if (!has_kms && !options.kms_key.empty()) return InvalidArgument("--s3-kms-key needs --s3-encryption aws:kms");
  if (std::ranges::all_of(options.kms_key, [](unsigned char c) { return absl::ascii_isgraph(c); }))
    return absl::OkStatus();
  return InvalidArgument("--s3-kms-key: expected the id, alias or ARN of a key");
}

}  // namespace

std::string_view S3Options::AnyGiven() const {
  if (!endpoint.empty()) return "--s3-endpoint";
  if (!addressing.empty()) return "--s3-addressing";
  if (!encryption.empty()) return "--s3-encryption";
  if (!kms_key.empty()) return "--s3-kms-key";
  return instance_role ? "--s3-instance-role" : "";
}

absl::StatusOr<S3Place> S3Place::Parse(std::string_view name, const S3Options& options, const AwsSettings& settings) {
  std::string path(name.substr(kS3Scheme.size()));
  if (!path.ends_with('/')) path.push_back('/');
  for (const char* const odd : {"//", "/./", "/../"}) {
    if (("/" + path).contains(odd))
      return InvalidArgument(name, " has a part that is empty, '.' or '..'; expected s3://BUCKET/PREFIX");
  }
  S3Place place{
      .bucket = path.substr(0, path.find('/')), .prefix = path.substr(path.find('/') + 1), .region = settings.Region()};

  std::string url = options.endpoint.empty() ? settings.Endpoint("s3") : options.endpoint;
  const bool is_amazon = url.empty() && !place.region.empty() && FitsIntoHostName(place.region);
  if (is_amazon) url = AwsSettings::AmazonEndpoint("s3", place.region);
  std::optional<HttpAddress> endpoint = ParseS3Endpoint(url);
  if (!endpoint) {
    return InvalidArgument(name, " needs the address of its store in --s3-endpoint or AWS_ENDPOINT_URL; expected ",
                           "https://HOST[:PORT] or http://HOST[:PORT]",
                           url.empty() ? ". For Amazon, set AWS_REGION" : "");
  }
  place.endpoint = *std::move(endpoint);
  if (place.region.empty()) place.region = "us-east-1";

  if (!options.addressing.empty() && options.addressing != "path" && options.addressing != "virtual")
    return InvalidArgument("--s3-addressing: expected path or virtual");
  const std::string addressing = options.addressing.empty() ? settings.Get("s3.addressing_style") : options.addressing;
  // Amazon's certificate does not cover a bucket with a dot.
  place.bucket_in_host = addressing == "virtual" || (addressing != "path" && is_amazon &&
                                                     FitsIntoHostName(place.bucket) && !place.bucket.contains('.'));
  // A profile may be meant for another store than this one.
  if (options.addressing.empty() && !CheckBucketInHost(place).ok()) place.bucket_in_host = false;
  TERRANE_RETURN_IF_ERROR(CheckBucketInHost(place));
  TERRANE_RETURN_IF_ERROR(ChooseEncryption(options, &place));
  return place;
}

absl::StatusOr<S3Place> S3Place::FromProto(const v1::ArchivePlace& place) {
  std::optional<HttpAddress> endpoint = ParseS3Endpoint(place.endpoint());
  if (!endpoint) return InvalidArgument("endpoint: expected https://HOST or http://HOST");
  S3Place parsed{*std::move(endpoint),   place.bucket(),     place.prefix(), place.region(),
                 place.bucket_in_host(), place.encryption(), place.kms_key()};
  TERRANE_RETURN_IF_ERROR(CheckBucketInHost(parsed));
  return parsed;
}

v1::ArchivePlace S3Place::ToProto() const {
  v1::ArchivePlace place;
  if (!IsUtf8(bucket + prefix + region + endpoint.ToString())) return place;
  place.set_bucket(bucket);
  place.set_prefix(prefix);
  place.set_endpoint(endpoint.ToString());
  place.set_region(region);
  place.set_bucket_in_host(bucket_in_host);
  place.set_encryption(encryption);
  place.set_kms_key(kms_key);
  return place;
}

HttpAddress S3Place::AddressOfBucket() const {
  if (bucket_in_host) return {endpoint.scheme, StrCat(bucket, ".", endpoint.host), endpoint.path + "/"};
  return {endpoint.scheme, endpoint.host, StrCat(endpoint.path, "/", EscapeForUrl(bucket))};
}

HttpAddress S3Place::AddressOf(std::string_view name) const {
  HttpAddress address = AddressOfBucket();
  StrAppend(&address.path, bucket_in_host ? "" : "/", EscapeForUrl(StrCat(prefix, name), /*keeps_slashes=*/true));
  return address;
}

}  // namespace terrane::archive
