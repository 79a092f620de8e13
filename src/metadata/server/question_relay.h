// Passes the question of one proxy to all others, and gathers their answers. So proxies need not reach each other, and
// accept such questions only from the metadata service.
#pragma once

#include <chrono>
#include <functional>
#include <map>
#include <string>

#include "common/base/mutex.h"
#include "common/base/random.h"
#include "terrane/v1/proxy_questions.pb.h"

namespace terrane::metadata {

// Thread-safe.
class QuestionRelay {
 public:
  using Send = std::function<void(const v1::ProxyQuestion&)>;
  // `name` is WatchRequest.answerer. A new stream of a proxy replaces its old one. `send` must not block.
  void Add(const void* stream, uint64_t name, std::string endpoint, Send send);
  void Remove(const void* stream);

  // Blocks for at most `patience`. A proxy that has missed a question still gets the next ones, but is not awaited until it
  // has answered one.
  v1::ProxyAnswers Ask(v1::ProxyQuestion question, std::chrono::nanoseconds patience);
  void Answer(const v1::ProxyAnswer& answer);

 private:
  struct Proxy {
    const void* stream = nullptr;
    std::string endpoint;
    Send send;
    bool is_silent = false;
  };
  struct Round {
    std::map<uint64_t, std::string> missing ABSL_GUARDED_BY(&QuestionRelay::mutex_);  // names and endpoints
    v1::ProxyAnswers answers ABSL_GUARDED_BY(&QuestionRelay::mutex_);
    size_t bytes ABSL_GUARDED_BY(&QuestionRelay::mutex_) = 0;
  };
  bool AwaitsAny(const Round& round) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  Mutex mutex_;
  ConditionVariable changed_;
  std::map<uint64_t, Proxy> proxies_ ABSL_GUARDED_BY(mutex_);
  std::map<uint64_t, Round*> rounds_ ABSL_GUARDED_BY(mutex_);
  uint64_t last_id_ ABSL_GUARDED_BY(mutex_) = Random::SystemSeed();  // an answer may be meant for an earlier leader
};

}  // namespace terrane::metadata
