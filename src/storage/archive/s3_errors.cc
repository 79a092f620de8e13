#include "storage/archive/s3_errors.h"

#include "common/base/status.h"
#include "storage/archive/aws_xml.h"

namespace terrane::archive {
namespace {

std::string AdviceForDenial(const HttpRequest& request, const S3Place& place, std::string_view origin) {
  const std::string_view right = request.method == "PUT"      ? "s3:PutObject"
                                 : request.method == "DELETE" ? "s3:DeleteObject"
                                 : request.query.empty()      ? "s3:GetObject"
                                                              : "s3:ListBucket";
  const bool may_lack_encryption = request.method == "PUT" && place.encryption.empty();
  return StrCat("the keys from ", origin, " need the right ", right,
                may_lack_encryption ? ". If the bucket's policy demands encryption, add --s3-encryption" : "");
}

// Empty: there is none.
std::string AdviceFor(const HttpAnswer& answer, const HttpRequest& request, const S3Place& place,
                      std::string_view origin) {
  const std::string code = XmlText(answer.body, "Code");
  std::string region = answer.Header("x-amz-bucket-region");
  if (region.empty()) region = XmlText(answer.body, "Region");
  if (!region.empty() && region != place.region && (answer.code == 301 || answer.code == 400))
    return StrCat("the bucket is in ", region.substr(0, 64), ", so set AWS_REGION and the address for that region");
  if (code == "ExpiredToken") return "TERRANE_S3_KEYS_COMMAND can renew the keys";
  if (code == "RequestTimeTooSkewed") return "check the clock of this machine";
  if (code == "InvalidObjectState") return "the store has moved the file to cold storage, so restore it there first";
  if (code == "SecondLevelDomainForbidden" || code == "PathStyleDomainForbidden") return "add --s3-addressing virtual";
  if (code == "AccessDenied") return AdviceForDenial(request, place, origin);
  return RefusesKeys(answer) ? StrCat("check the keys from ", origin, ", and the region ", place.region) : "";
}

}  // namespace

bool IsBusyAnswer(const HttpAnswer& answer) {
  if (answer.code == 400) return XmlText(answer.body, "Code") == "RequestTimeout";
  if (answer.code == 409) return XmlText(answer.body, "Code") == "ConditionalRequestConflict";
  return answer.code == 408 || answer.code == 429 || (answer.code >= 500 && answer.code != 501);
}

bool RefusesKeys(const HttpAnswer& answer) {
  if (answer.code == 400) return XmlText(answer.body, "Code").contains("Token");
  return answer.code == 401 || answer.code == 403;
}

absl::Status StatusOfAnswer(const HttpAnswer& answer, const HttpRequest& request, const S3Place& place,
                            std::string_view path, std::string_view origin) {
  if (answer.is_success()) return absl::OkStatus();
  const std::string code = XmlText(answer.body, "Code");
  const std::string endpoint = place.endpoint.ToString();
  if (code == "NoSuchBucket") return FailedPrecondition(endpoint, " has no bucket ", place.bucket, "; create it first");
  if (answer.code == 404) return NotFound(path, " does not exist");
  const std::string advice = AdviceFor(answer, request, place, origin);
  const std::string text = StrCat(path, ": ", endpoint, " answers ", DescribeAwsError(answer.code, answer.body),
                                  advice.empty() ? "" : "; ", advice);
  if ((answer.code == 401 || answer.code == 403) && code != "ExpiredToken") return absl::PermissionDeniedError(text);
  return IsBusyAnswer(answer) ? Unavailable(text) : FailedPrecondition(text);
}

}  // namespace terrane::archive
