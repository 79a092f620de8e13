// The login of a client. One token serves all proxies, so the client logs in only when it has no fresh one. Internal to
// src/client.
#pragma once

#include <grpcpp/channel.h>

#include <memory>
#include <mutex>
#include <string>

#include "absl/status/status.h"
#include "common/base/clock.h"
#include "common/base/mutex.h"

namespace terrane::client {

// Thread-safe.
class Login {
 public:
  Login(std::string user, std::string password) : user_(std::move(user)), password_(std::move(password)) {}

  // Logs in at this proxy if that is due. After a failure the proxy refuses the call, and Explain says why. Blocks.
  void Renew(grpc::Channel* proxy, MonotonicTime deadline);
  // Without a login it is an invalid one. A call without any would get the rights of the client's certificate.
  std::shared_ptr<const std::string> token() const;
  // Takes a proxy's kUnauthenticated. Returns the error of the last login if that has failed. Otherwise makes a login due,
  // and returns kUnavailable, because the call can then be repeated.
  absl::Status Explain(const absl::Status& refusal);

 private:
  absl::Status LogIn(grpc::Channel* proxy, MonotonicTime deadline, std::string* token,
                     std::chrono::seconds* valid) const;

  const std::string user_;
  const std::string password_;
  std::timed_mutex logging_in_;  // Not checked: a call waits for it only until its deadline. Guards no field.
  mutable Mutex mutex_;
  std::shared_ptr<const std::string> token_ ABSL_GUARDED_BY(mutex_);
  MonotonicTime due_ ABSL_GUARDED_BY(mutex_){0};     // of the next login
  MonotonicTime issued_ ABSL_GUARDED_BY(mutex_){0};  // of token_
  absl::Status failure_ ABSL_GUARDED_BY(mutex_);     // of the last login
};

}  // namespace terrane::client
