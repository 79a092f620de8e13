// Asks all proxies what they are doing, and answers such questions (proxy_questions.proto). It has its own threads, because
// operators ask when all others are waiting for something.
#pragma once

#include <functional>
#include <utility>

#include "cluster/access/operations.h"
#include "common/base/mutex.h"
#include "common/base/random.h"
#include "common/runtime/executor.h"
#include "net/frames/call.h"
#include "terrane/v1/proxy_questions.pb.h"

namespace terrane::rpc {
class LeaderClient;
}

namespace terrane::proxy {

// Thread-safe.
class Questions {
 public:
  // Both pointers must outlive this object. `report` is WorkloadLink::Report.
  Questions(rpc::LeaderClient* metadata, access::Operations* operations, std::function<void()> report)
      : metadata_(*metadata), operations_(*operations), report_(std::move(report)) {}

  // Adds what a front end knows to an answer. It may block.
  using Answerer = std::function<void(const v1::ProxyQuestion&, v1::ProxyAnswer*)>;
  // Waits for the running calls of the one before. Null: none.
  void SetAnswerer(Answerer answerer);

  // The first answer is that of this proxy, and has no endpoint. Without the metadata service, it is the only one.
  void Ask(v1::ProxyQuestion question, bool all_proxies, v1::ProxyAnswers* answers, const frames::Done& done);

  // For the stream of routes: WatchRequest.answerer, and a question that has arrived.
  uint64_t name() const { return name_; }
  void Take(v1::ProxyQuestion question);

  // Cancel the client before.
  void Stop();

 private:
  v1::ProxyAnswer Answer(const v1::ProxyQuestion& question);
  void AskOthers(const v1::ProxyQuestion& question, MonotonicTime deadline, v1::ProxyAnswers* answers);

  rpc::LeaderClient& metadata_;
  access::Operations& operations_;
  const std::function<void()> report_;
  const uint64_t name_ = Random::SystemSeed() | 1U;
  SharedMutex answerer_mutex_;
  Answerer answerer_ ABSL_GUARDED_BY(answerer_mutex_);
  Executor asking_{"ask", 8, 4096};
  Executor answering_{"answer", 4, 64};
};

}  // namespace terrane::proxy
