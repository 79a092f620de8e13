#include "client/login.h"

#include "absl/strings/escaping.h"
#include "common/base/status.h"
#include "net/rpc/any_method.h"
#include "net/rpc/scram.h"
#include "net/rpc/unary.h"
#include "terrane/v1/access.pb.h"

namespace terrane::client {
namespace {

// A refused login is not repeated sooner, and a token that is refused this early is not replaced.
constexpr std::chrono::seconds kBetweenLogins(1);

absl::Status CallForLogin(grpc::Channel* proxy, MonotonicTime deadline, const google::protobuf::Message& request,
                          google::protobuf::Message* response) {
  grpc::ClientContext context;
  context.set_deadline(rpc::SystemDeadline(deadline));
  return rpc::FromGrpc(rpc::CallMethod(proxy, &context, request, response));
}

}  // namespace

absl::Status Login::LogIn(grpc::Channel* proxy, MonotonicTime deadline, std::string* token,
                          std::chrono::seconds* valid) const {
  rpc::ScramClient scram(user_, password_, absl::Base64Escape(rpc::SecretRandomBytes(24)));
  v1::StartLoginRequest start;
  v1::StartLoginResponse challenge;
  start.set_message(scram.First());
  TERRANE_RETURN_IF_ERROR(CallForLogin(proxy, deadline, start, &challenge));
  v1::FinishLoginRequest finish;
  v1::FinishLoginResponse success;
  finish.set_conversation(challenge.conversation());
  TERRANE_ASSIGN_OR_RETURN(*finish.mutable_message(), scram.Final(challenge.message()));
  TERRANE_RETURN_IF_ERROR(CallForLogin(proxy, deadline, finish, &success));
  *token = success.token();
  *valid = std::chrono::seconds(success.valid_seconds());
  return scram.Check(success.message());
}

void Login::Renew(grpc::Channel* proxy, MonotonicTime deadline) {
  const auto is_due = [this] {
    MutexLock lock(mutex_);
    return Clock::System()->Now() >= due_;
  };
  if (!is_due()) return;
  const std::unique_lock turn(logging_in_, rpc::SystemDeadline(deadline));
  if (!turn.owns_lock() || !is_due()) return;
  std::string token;
  std::chrono::seconds valid{0};
  const absl::Status status = LogIn(proxy, deadline, &token, &valid);
  const MonotonicTime now = Clock::System()->Now();
  MutexLock lock(mutex_);
  failure_ = status;
  if (status.ok()) {
    token_ = std::make_shared<const std::string>(std::move(token));
    issued_ = now;
    due_ = now + valid / 2;
  } else if (token_ != nullptr || !(absl::IsUnavailable(status) || absl::IsDeadlineExceeded(status))) {
    due_ = now + kBetweenLogins;
  }
}

std::shared_ptr<const std::string> Login::token() const {
  static const auto* const invalid = new std::shared_ptr<const std::string>(std::make_shared<std::string>("none"));
  MutexLock lock(mutex_);
  return token_ != nullptr ? token_ : *invalid;
}

absl::Status Login::Explain(const absl::Status& refusal) {
  MutexLock lock(mutex_);
  if (absl::IsUnauthenticated(failure_)) return Annotate(failure_, "cannot log in as " + user_);
  // For instance, the cluster had no users at the last login.
  const bool just_issued = failure_.ok() && Clock::System()->Now() < issued_ + kBetweenLogins;
  if (!just_issued) due_ = MonotonicTime(0);
  return Unavailable(MessageOf(failure_.ok() ? refusal : Annotate(failure_, "cannot log in as " + user_)));
}

}  // namespace terrane::client
