#include "net/rpc/status.h"

#include <grpcpp/support/status.h>

#include "common/base/error_kind.h"
#include "common/base/mistake.h"
#include "common/base/status.h"
#include "common/base/utf8.h"
#include "net/frames/errors.h"
#include "terrane/v1/rpc_status.pb.h"

namespace terrane::rpc {
namespace {

// Clients accept 8 KiB of metadata by default. The message is in it twice: once with three bytes for each byte that is
// not ASCII, and once in the details, which are encoded and a third longer.
constexpr size_t kMaxTextBytes = 1024;
constexpr size_t kMaxDetailBytes = 2048;
constexpr std::string_view kCut = " ..";

// Valid UTF-8 of at most kMaxTextBytes.
std::string CleanMessage(std::string_view message) {
  std::string clean = EscapeBrokenUtf8(std::string(message.substr(0, 2 * kMaxTextBytes)));
  if (clean.size() <= kMaxTextBytes) return clean;
  size_t cut = kMaxTextBytes - kCut.size();
  while (Utf8Length(std::string_view(clean).substr(cut)) == 0) --cut;
  return clean.substr(0, cut).append(kCut);
}

constexpr std::string_view kRefused = ": connection refused";
using frames::kBroken;
using frames::kCannotConnect;
using frames::kNoAnswer;

// Plain words for gRPC's own messages about connections. Empty: keep gRPC's message.
std::string PlainWords(grpc::StatusCode code, std::string_view words) {
  if (code == grpc::StatusCode::DEADLINE_EXCEEDED && words == "Deadline Exceeded") return std::string(kNoAnswer);
  if (code != grpc::StatusCode::UNAVAILABLE) return "";
  if (words == "Socket closed" || words.find("Connection reset by peer") != std::string_view::npos ||
      words.find("Broken pipe") != std::string_view::npos || words == "Stream removed") {
    return std::string(kBroken);
  }
  if (words.starts_with("DNS resolution failed")) return StrCat(kCannotConnect, ": the name does not resolve");
  // "failed to connect to all addresses; last error: UNKNOWN: ipv4:127.0.0.1:1: what happened"
  if (!words.starts_with("failed to connect to all addresses")) return "";
  for (const auto& [theirs, ours] : std::initializer_list<std::pair<std::string_view, std::string_view>>{
           {"Connection refused", kRefused},
           {"No route to host", ": no route to that host"},
           {"before receiving SETTINGS", ": it is silent"},
           {"handshaker shutdown", ": it is silent"},
           {"Timeout occurred", ": it is silent"},
           {"connect timed out", ": it is silent"}}) {
    if (words.find(theirs) != std::string_view::npos) return StrCat(kCannotConnect, ours);
  }
  constexpr std::string_view kLast = "last error: ";
  const size_t last = words.find(kLast);
  return last == std::string_view::npos ? std::string(kCannotConnect)
                                        : StrCat(kCannotConnect, ": ", words.substr(last + kLast.size()));
}

absl::string_view DetailUrl() {
  return ToAbsl(kErrorDetailUrl);
}

}  // namespace

absl::Status WithDetail(absl::Status status, const v1::ErrorDetail& detail) {
  if (!status.ok()) status.SetPayload(DetailUrl(), absl::Cord(detail.SerializeAsString()));
  return WithKind(WithEncodedMistake(std::move(status), detail.mistake()), static_cast<ErrorKind>(detail.kind()));
}

absl::Status WithReason(absl::Status status, v1::ErrorDetail::Reason reason) {
  v1::ErrorDetail detail;
  detail.set_reason(reason);
  return WithDetail(std::move(status), detail);
}

std::optional<v1::ErrorDetail> DetailOf(const absl::Status& status) {
  auto payload = status.GetPayload(DetailUrl());
  const ErrorKind kind = ErrorKindOf(status);
  std::string mistake = EncodedMistakeOf(status);
  v1::ErrorDetail detail;
  if (payload ? !detail.ParseFromString(std::string(*payload)) : kind == ErrorKind::kNone && mistake.empty())
    return std::nullopt;
  detail.set_kind(static_cast<uint32_t>(kind));
  detail.set_mistake(std::move(mistake));
  return detail;
}

v1::ErrorDetail::Reason ReasonOf(const absl::Status& status) {
  auto detail = DetailOf(status);
  return detail ? detail->reason() : v1::ErrorDetail::UNKNOWN;
}

absl::Status NotLeader(std::string_view leader_endpoint) {
  v1::ErrorDetail detail;
  detail.set_reason(v1::ErrorDetail::NOT_LEADER);
  detail.set_leader_endpoint(std::string(leader_endpoint));
  return WithDetail(leader_endpoint.empty() ? Unavailable("not the leader; no leader is known")
                                            : Unavailable("not the leader; ask ", leader_endpoint),
                    detail);
}

grpc::Status ToGrpc(const absl::Status& status) {
  if (status.ok()) return grpc::Status::OK;
  const auto code = static_cast<grpc::StatusCode>(status.code());
  std::string message = CleanMessage(MessageOf(status));
  auto detail = DetailOf(status);
  if (!detail) return grpc::Status(code, message);
  if (detail->ByteSizeLong() > kMaxDetailBytes) detail->clear_broken_rules();
  if (detail->has_duplicate() && detail->ByteSizeLong() > kMaxDetailBytes) {
    detail->mutable_duplicate()->clear_key();
    detail->mutable_duplicate()->clear_values();
    detail->mutable_duplicate()->set_index(CleanMessage(detail->duplicate().index()));
  }
  if (detail->ByteSizeLong() > kMaxDetailBytes) detail->mutable_route()->clear_range();
  v1::RpcStatus rich;
  rich.set_code(static_cast<int>(code));
  rich.set_message(message);
  auto* any = rich.add_details();
  any->set_type_url(std::string(kErrorDetailUrl));
  detail->SerializeToString(any->mutable_value());
  return grpc::Status(code, message, rich.SerializeAsString());
}

absl::Status FromGrpc(const grpc::Status& status) {
  if (status.ok()) return absl::OkStatus();
  const std::string plain = PlainWords(status.error_code(), status.error_message());
  absl::Status result(static_cast<absl::StatusCode>(status.error_code()),
                      ToAbsl(plain.empty() ? status.error_message() : plain));
  v1::RpcStatus rich;
  if (status.error_details().empty() || !rich.ParseFromString(status.error_details())) return result;
  for (const auto& any : rich.details()) {
    v1::ErrorDetail detail;
    if (any.type_url() == kErrorDetailUrl && detail.ParseFromString(any.value())) result = WithDetail(result, detail);
  }
  return result;
}

bool NothingWasSent(const absl::Status& status) {
  return MessageOf(status).starts_with(kCannotConnect);
}

absl::Status NoConnection(std::string_view why) {
  return Unavailable(kCannotConnect, ": ", why);
}

bool NobodyListens(const absl::Status& status) {
  return NothingWasSent(status) && MessageOf(status).ends_with(kRefused);
}

bool NobodyAnswered(const absl::Status& status) {
  const std::string_view words = MessageOf(status);
  return NothingWasSent(status) || words == kNoAnswer || words == kBroken;
}

}  // namespace terrane::rpc
