#include "net/frames/server_connection.h"

#include <utility>

#include "common/base/status.h"
#include "common/runtime/machine_memory.h"

namespace terrane::frames {
namespace {

// A client that sends more requests at once, or does not read its answers, has to wait.
constexpr size_t kRunningBytes = kMessageBytes;
constexpr size_t kWaitingBytes = kMessageBytes / 2;
// Each of them may get a large answer. A proxy sends the requests of all its clients, so it has no such limit.
constexpr int kRunningOfAnApplication = 16;

// Each connection may have this much of partial messages and of answers, whatever the others have.
constexpr size_t kOwnBytes = size_t{256} << 10;
// For the rest, all connections of the process share these two budgets.
const int64_t kSharedBytes = ScaledBudget(int64_t{512} << 20, 2 * kLeastMessageBudget);
Budget partial_messages(kSharedBytes);
Budget waiting_answers(kSharedBytes);

// A message that is not whole after this time never will be.
constexpr std::chrono::seconds kTimeForAMessage(120);

int64_t BeyondOwn(size_t bytes) {
  return bytes > kOwnBytes ? static_cast<int64_t>(bytes - kOwnBytes) : 0;
}

// Methods of applications; smaller numbers are for calls between servers.
constexpr uint16_t kFirstOfApplications = 32;
constexpr size_t kLongestToken = 1024;

// These free what earlier requests hold, so they run also when the server is overloaded.
bool EndsTransaction(uint16_t method) {
  return method == kMethodOf<v1::CommitRequest> || method == kMethodOf<v1::AbortRequest>;
}

std::optional<MonotonicTime> DeadlineIn(const Header& header) {
  if (header.number == 0) return std::nullopt;
  return Clock::System()->Now() + std::chrono::milliseconds(header.number);
}

class LoopAlarm final : public Loop::Watcher {
 public:
  explicit LoopAlarm(std::function<void()> ring) : ring_(std::move(ring)) {}
  void OnReady(uint32_t) override {}
  void OnTime() override { ring_(); }

 private:
  const std::function<void()> ring_;
};

}  // namespace

struct ServerConnection::Running {
  Running(std::shared_ptr<ServerConnection> its_connection, const Header& header, const Methods::Method& its_method,
          std::optional<MonotonicTime> deadline)
      : connection(std::move(its_connection)),
        method(its_method),
        id(header.call),
        counted(header.method >= kFirstOfApplications),
        time(header.time),
        call(deadline),
        request(method.request->New()),
        response(method.response->New()) {}

  const std::shared_ptr<ServerConnection> connection;
  const Methods::Method& method;
  const uint32_t id;
  const bool counted;
  const uint64_t time;
  size_t bytes = 0;
  std::shared_ptr<LoopAlarm> alarm;  // while it waits for the client's time
  Call call;
  const std::unique_ptr<MessageLite> request;
  const std::unique_ptr<MessageLite> response;
};

ServerConnection::ServerConnection(Server* server, Loop* loop, Stream stream)
    : Connection(loop, std::move(stream)),
      server_(*server),
      partial_memory_(&partial_messages),
      answer_memory_(&waiting_answers) {}

void ServerConnection::Begin() {
  Open();
  SendBytes(kGreeting);
}

void ServerConnection::OnReady(uint32_t events) {
  Connection::OnReady(events);
  Regulate();
}

void ServerConnection::OnRoundEnd() {
  Connection::OnRoundEnd();
  Regulate();
}

void ServerConnection::OnTime() {
  alarm_set_ = false;
  if (closed() || !partial_since_) return;
  Clock::System()->Now() < *partial_since_ + kTimeForAMessage ? AwaitRest() : Close();
}

void ServerConnection::OnClosed() {
  queued_.clear();
  partial_memory_.Force(0);
  answer_memory_.Force(0);
  CancelAll();
}

uint64_t ServerConnection::Time() const {
  return server_.options().hybrid_clock == nullptr ? 0 : server_.options().hybrid_clock->Latest();
}

void ServerConnection::CancelAll() {
  for (const auto& [id, running] : running_) running->call.MarkCancelled();
}

void ServerConnection::OnMessage(const Header& header, std::string_view payload) {
  partial_since_.reset();
  if (header.kind == Kind::kRequest) {
    // A client that does not read gets no further answers, not even refusals.
    if (waiting_bytes() <= kWaitingBytes && RefuseAsOverload(header)) return;
    if (queued_.empty() && HasRoom()) return Begin(header, payload, DeadlineIn(header));
    return queued_.push_back({header, std::string(payload), DeadlineIn(header)});
  }
  if (header.kind == Kind::kToken && payload.size() <= kLongestToken) {
    (header.method == kNamesCluster ? origin().cluster : origin().token) = payload;
    return origin().proof.reset();
  }
  if (header.kind != Kind::kCancel) return Close();
  const auto running = running_.find(header.call);
  if (running != running_.end()) running->second->call.MarkCancelled();
}

bool ServerConnection::RefuseAsOverload(const Header& header) {
  Gate* const gate = server_.options().gate;
  if (gate == nullptr || header.method < kFirstOfApplications || EndsTransaction(header.method)) return false;
  const std::string* const refusal = gate->RefusalWhenOverloaded();
  if (refusal != nullptr) Send({.kind = Kind::kError, .call = header.call}, *refusal);
  return refusal != nullptr;
}

bool ServerConnection::HasRoom() const {
  return running_bytes_ <= kRunningBytes && waiting_bytes() <= kWaitingBytes &&
         running_of_applications_ < kRunningOfAnApplication;
}

void ServerConnection::Begin(const Header& header, std::string_view payload, std::optional<MonotonicTime> deadline) {
  const Methods::Method* method = server_.options().methods->Find(header.method);
  const auto refuse = [&](const absl::Status& why) {
    Send({.kind = Kind::kError, .call = header.call, .time = Time()}, EncodeError(why));
  };
  if (method == nullptr) return refuse(server_.options().methods->Missing(header.method));
  if (running_.contains(header.call)) return Close();  // the client breaks the rules
  if (!server_.BeginRequest()) return Send({.kind = Kind::kRefusal, .call = header.call, .time = Time()});
  auto running = std::make_unique<Running>(std::static_pointer_cast<ServerConnection>(shared_from_this()), header,
                                           *method, deadline);
  running->bytes = payload.size();
  if (!running->request->ParseFromArray(payload.data(), static_cast<int>(payload.size()))) {
    server_.EndRequest();
    return refuse(InvalidArgument("the request cannot be read as a ", running->request->GetTypeName(),
                                  "; its strings must be UTF-8"));
  }
  if (running->counted && server_.options().counter != nullptr) server_.options().counter->Begin();
  running_bytes_ += running->bytes;
  if (running->counted) ++running_of_applications_;
  running_.emplace(header.call, running.get());
  Admit(running.release());
}

Origin& ServerConnection::origin() {
  if (!origin_) origin_ = stream().origin();
  return *origin_;
}

Arrival ServerConnection::ArrivalOf(const Running& running) {
  return {&origin(), running.counted ? kFrameOfApplication : kFrameOfProxy, running.request.get()};
}

void ServerConnection::Admit(Running* running) {
  if (HybridClock* const clock = server_.options().hybrid_clock; clock != nullptr && running->time != 0) {
    if (!running->counted) {
      clock->ObserveForeign(running->time);
    } else if (const std::chrono::milliseconds wait = clock->ObserveClient(running->time); wait.count() > 0) {
      if (running->call.cancelled()) return End(running, absl::CancelledError("the call was cancelled"));
      running->alarm = std::make_shared<LoopAlarm>([this, running] { Admit(running); });
      return loop()->WakeAt(Clock::System()->Now() + wait, running->alarm);
    }
  }
  Gate* const gate = server_.options().gate;
  if (gate == nullptr || gate->Ready(ArrivalOf(*running))) return Enter(running, absl::OkStatus());
  gate->AwaitReady(running->call, [this, running](const absl::Status& ready) {
    loop()->Post([this, running, ready] { Enter(running, ready); });
  });
}

void ServerConnection::Enter(Running* running, const absl::Status& ready) {
  Gate* const gate = server_.options().gate;
  absl::Status admitted = ready.ok() && gate != nullptr ? gate->Enter(ArrivalOf(*running), &running->call) : ready;
  if (!admitted.ok()) return End(running, std::move(admitted));
  running->method.run(running->call, *running->request, running->response.get(),
                      [running](absl::Status status) { End(running, std::move(status)); });
}

void ServerConnection::End(Running* running, absl::Status status) {
  Loop* const loop = running->connection->loop();
  if (Loop::Current() == loop) {
    const std::unique_ptr<Running> owned(running);
    return owned->connection->Answer(*owned, owned->call.End(std::move(status)));
  }
  loop->Post([owned = std::shared_ptr<Running>(running), status = std::move(status)] {
    owned->connection->Answer(*owned, owned->call.End(status));
  });
}

void ServerConnection::Answer(const Running& running, const absl::Status& status) {
  running_.erase(running.id);
  running_bytes_ -= running.bytes;
  if (running.counted) --running_of_applications_;
  if (!closed()) {
    Header header{.kind = Kind::kError,
                  .call = running.id,
                  .number = static_cast<uint32_t>(running.call.resent()),
                  .time = Time()};
    const size_t bytes = status.ok() ? running.response->ByteSizeLong() : 0;
    if (!status.ok()) {
      Send(header, EncodeError(status));
    } else if (bytes > kMessageBytes) {
      Send(header, EncodeError(absl::ResourceExhaustedError("the answer is too large")));
    } else if (bytes > kOwnBytes && !answer_memory_.Resize(BeyondOwn(waiting_bytes() + bytes))) {
      // Like after a broken connection, a write may have happened.
      Send(header, EncodeError(Unavailable("too many large answers wait for their clients; try again later")));
    } else {
      header.kind = Kind::kAnswer;
      Send(header, *running.response);
    }
  }
  if (running.counted && server_.options().counter != nullptr) server_.options().counter->End();
  server_.EndRequest();
}

void ServerConnection::Regulate() {
  while (!queued_.empty() && HasRoom()) {
    const Queued next = std::move(queued_.front());
    queued_.pop_front();
    if (!RefuseAsOverload(next.header)) Begin(next.header, next.payload, next.deadline);
  }
  if (closed()) return;
  answer_memory_.Force(BeyondOwn(waiting_bytes()));
  if (!partial_memory_.Resize(BeyondOwn(partial_bytes()))) return Close();
  const bool full = !queued_.empty() || running_bytes_ > kRunningBytes || waiting_bytes() > kWaitingBytes;
  Pause(full);
  if (full || partial_bytes() == 0) return partial_since_.reset();
  AwaitRest();
}

void ServerConnection::AwaitRest() {
  if (!partial_since_) partial_since_ = Clock::System()->Now();
  if (!std::exchange(alarm_set_, true)) loop()->WakeAt(*partial_since_ + kTimeForAMessage, weak_from_this());
}

}  // namespace terrane::frames
