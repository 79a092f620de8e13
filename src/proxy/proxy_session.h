// The proxy's own sessions. They give RetryIds to requests that have none, so that the proxy can repeat them without a second
// effect.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "common/base/mutex.h"
#include "terrane/v1/common.pb.h"

namespace terrane::proxy {

// Thread-safe.
class ProxySession {
  // The sessions that nobody has borrowed, each with its next statement.
  struct alignas(64) Shelf {
    Mutex mutex;
    std::vector<terrane::v1::RetryId> sessions ABSL_GUARDED_BY(mutex);
  };

 public:
  // A session for one request at a time, as drivers have them. So its next request ends the retry records of this one.
  class Loan {
   public:
    Loan(ProxySession* lender, int64_t statements);
    Loan(const Loan&) = delete;
    Loan& operator=(const Loan&) = delete;
    ~Loan();
    const terrane::v1::RetryId& first() const { return first_; }

   private:
    Shelf& shelf_;
    terrane::v1::RetryId first_;
    const int64_t statements_;
  };

  // `session`: 16 random bytes.
  explicit ProxySession(std::string session) : session_(std::move(session)) {}
  // Returns the first one. The records stay until they expire.
  terrane::v1::RetryId Take(int64_t statements);

 private:
  Shelf& ShelfOfThread();

  const std::string session_;
  std::atomic<int64_t> next_{0};
  std::atomic<uint64_t> lent_sessions_{0};
  std::array<Shelf, 32> shelves_;
};

}  // namespace terrane::proxy
