#include "proxy/mongo/protocol/connection.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/epoll.h>
#include <sys/socket.h>

#include <utility>

#include "common/runtime/logging.h"
#include "proxy/mongo/command.h"
#include "proxy/mongo/protocol/compression.h"

namespace terrane::mongo {
namespace {

// A message that is not whole after this time never will be.
constexpr std::chrono::seconds kTimeForAMessage(120);
// Each connection may have this much of requests, whatever the others have.
constexpr size_t kOwnBytes = size_t{256} << 10;
// Compressing more would delay the other connections of the loop.
constexpr size_t kBytesCompressedOnLoop = size_t{64} << 10;

class Connection final : public frames::Loop::Watcher,
                         public frames::Guest,
                         public std::enable_shared_from_this<Connection> {
 public:
  Connection(Shared* shared, frames::Server* server, frames::Loop* loop, frames::Stream stream)
      : shared_(*shared), server_(*server), loop_(*loop), stream_(std::move(stream)) {
    // An application may pause for a while before it reads a large answer.
    const auto patience = static_cast<int>(std::chrono::milliseconds(kTimeForAMessage).count());
    setsockopt(stream_->fd(), IPPROTO_TCP, TCP_USER_TIMEOUT, &patience, sizeof patience);
    peer_.id = ++shared_.connections_made;
    peer_.address = stream_->origin().address;
    const MutexLock lock(shared_.peers_mutex);
    shared_.peers.insert(&peer_);
    one_too_many_ = std::cmp_greater(shared_.peers.size(), shared_.max_connections);
    if (one_too_many_) shared_.counters.Add(Counter::kRejectedConnections);
  }
  ~Connection() override {
    const MutexLock lock(shared_.peers_mutex);
    shared_.peers.erase(&peer_);
  }

  void Begin() { loop_.Watch(stream_->fd(), events_, shared_from_this()); }

  void OnReady(uint32_t events) override {
    if (resumes_at_round_end_) return;
    if (awaits_worker_) return WatchFor(EPOLLONESHOT);
    if (peer_.command == nullptr) {
      if (output_.empty() && !repeated_) Read();
      return Advance();
    }
    // Writes without an answer may wait in the socket of a client that has closed it.
    if (!peer_.command->request.wants_answer) return WatchFor(EPOLLONESHOT);
    (events & (EPOLLERR | EPOLLHUP | EPOLLRDHUP)) != 0 ? Leave() : WatchFor(EPOLLRDHUP);
  }

  void OnRoundEnd() override {
    resumes_at_round_end_ = false;
    Advance();
  }

  void OnTime() override {
    alarm_set_ = false;
    if (!stream_ || !incomplete_since_) return;
    if (Clock::System()->Now() < *incomplete_since_ + kTimeForAMessage) return AwaitRest();
    Refuse(absl::DeadlineExceededError("the client has sent only a part of a message"));
  }

  void CancelAll() override {
    if (peer_.command != nullptr) peer_.command->Cancel();
  }

  // A running write continues, as it does in MongoDB.
  void Leave() override {
    if (!stream_) return;
    if (resumes_at_round_end_ && !output_.empty()) stream_->Write(output_);  // the server stops
    loop_.Forget(stream_->fd());
    stream_.reset();
    if (peer_.command != nullptr && peer_.command->only_reads) peer_.command->Cancel();
  }

 private:
  void Refuse(const absl::Status& why) {
    LogInfo("mongo", "closing a connection", {{"client", peer_.address}, {"status", why}});
    Leave();
  }

  void WatchFor(uint32_t events) {
    if (std::exchange(events_, events) != events) loop_.Change(stream_->fd(), events);
  }

  // TLS yields one whole record here and keeps nothing back, so the socket tells when there is more.
  void Read() {
    const int got = stream_->Read(loop_.scratch(), frames::Loop::kScratchBytes);
    if (got < 0) return Leave();
    handshake_writes_ = got == 0 && stream_->wants_write();
    input_.append(loop_.scratch(), static_cast<size_t>(got));
    shared_.counters.Add(Counter::kBytesIn, got);
    if (const absl::Status reserved = ReserveInput(input_.size()); !reserved.ok()) Refuse(reserved);
  }

  absl::Status ReserveInput(size_t bytes) {
    if (bytes <= kOwnBytes || input_memory_.Resize(static_cast<int64_t>(bytes))) return absl::OkStatus();
    return absl::ResourceExhaustedError("the large messages of all clients need too much memory");
  }

  // Reads are refused at the limit of the budget. Other answers, such as that of a findAndModify, come too late for that.
  void KeepOutput() {
    if (std::exchange(output_waits_, true)) return;
    output_memory_.Force(static_cast<int64_t>(output_.size()));
    if (output_.size() > kOwnBytes && shared_.answer_memory.used() > 2 * shared_.answer_memory.limit())
      Refuse(absl::ResourceExhaustedError("too many large answers wait for their clients"));
  }

  // Returns whether the whole answer has left.
  bool Write() {
    while (sent_ < output_.size()) {
      const int sent = stream_->Write(std::string_view(output_).substr(sent_));
      if (sent < 0) Leave();
      if (sent == 0) KeepOutput();
      if (sent <= 0) return false;
      sent_ += static_cast<size_t>(sent);
      shared_.counters.Add(Counter::kBytesOut, sent);
    }
    std::string().swap(output_);
    output_memory_.Force(0);
    output_waits_ = false;
    sent_ = 0;
    return true;
  }

  // Sends the answer, then begins the next command.
  void Advance() {
    if (stream_ && one_too_many_ && commands_ > 0 && Write()) return Leave();
    if (!stream_ || (Write() && BeginNext())) return;
    if (stream_) WatchFor(output_.empty() && !handshake_writes_ ? EPOLLIN : EPOLLOUT);
  }

  // Returns false if there is no whole message.
  bool BeginNext() {
    if (std::optional<Request> again = std::exchange(repeated_, std::nullopt)) {
      Run(*std::move(again), Compressor::kNone);
      return true;
    }
    const std::string_view rest = std::string_view(input_).substr(used_);
    const absl::StatusOr<size_t> size = rest.size() < kHeaderBytes ? kHeaderBytes : MessageSize(rest);
    if (size.ok() && rest.size() < *size) {
      DropUsedInput();
      if (!input_.empty()) AwaitRest();
      return false;
    }
    if (!size.ok()) {
      Refuse(size.status());
      return false;
    }
    const std::string_view message = rest.substr(0, *size);
    used_ += *size;
    incomplete_since_.reset();
    if (IsCompressed(message)) {
      BeginCompressed(message);
    } else {
      BeginMessage(message, Compressor::kNone);
    }
    return true;
  }

  void BeginMessage(std::string_view message, Compressor compressor) {
    absl::StatusOr<Request> request = ParseRequest(message);
    if (!request.ok()) return Refuse(request.status());
    Run(*std::move(request), compressor);
  }

  Detached BeginCompressed(std::string_view message) {
    const std::shared_ptr<Connection> alive = shared_from_this();
    const std::function<absl::Status()> decompress = [&]() -> absl::Status {
      TERRANE_ASSIGN_OR_RETURN(decompressed_, Decompress(message));
      return absl::OkStatus();
    };
    const absl::StatusOr<size_t> size = DecompressedSize(message);
    absl::Status status = size.ok() ? ReserveInput(input_.size() + *size) : size.status();
    if (status.ok()) status = co_await Compute(message.size() + *size, decompress);
    if (!stream_) co_return;
    status.ok() ? BeginMessage(decompressed_, CompressorOf(message)) : Refuse(status);
  }

  Task CompressOutput(Compressor compressor) {
    const std::function<absl::Status()> compress = [&] {
      output_ = Compress(std::move(output_), compressor);
      return absl::OkStatus();
    };
    output_memory_.Force(static_cast<int64_t>(output_.size()));
    co_return co_await Compute(output_.size(), compress);
  }

  // Work on many bytes goes to a worker. The connection neither reads nor writes meanwhile.
  Task Compute(size_t bytes, const std::function<absl::Status()>& work) {
    if (bytes <= kBytesCompressedOnLoop || !server_.BeginRequest()) co_return work();
    awaits_worker_ = true;
    const absl::Status status = co_await CallbackOnLoop([&](const frames::Done& done) {
      if (!shared_.workers.Post([&work, done] { done(work()); })) done(work());
    });
    awaits_worker_ = false;
    if (stream_) WatchFor(EPOLLIN);
    server_.EndRequest();
    co_return status;
  }

  void DropUsedInput() {
    constexpr size_t kKeptBytes = 4096;
    if (used_ == 0) return;
    input_.erase(0, std::exchange(used_, 0));
    if (input_.capacity() > kKeptBytes) input_.shrink_to_fit();
    std::string().swap(decompressed_);
    input_memory_.Force(0);
  }

  void AwaitRest() {
    if (!incomplete_since_) incomplete_since_ = Clock::System()->Now();
    if (!std::exchange(alarm_set_, true)) loop_.WakeAt(*incomplete_since_ + kTimeForAMessage, weak_from_this());
  }

  Detached Run(Request request, Compressor compressor) {
    const std::shared_ptr<Connection> alive = shared_from_this();
    Command command(&shared_, &peer_, std::move(request));
    if (commands_++ == 0) peer_.origin = stream_->origin();
    command.interrupt = [this, number = commands_] {
      loop_.Post([self = shared_from_this(), number] {
        if (self->commands_ == number) self->CancelAll();
      });
    };
    shared_.counters.Add(Counter::kRequests);
    const bool admitted = server_.BeginRequest();
    absl::Status status;
    if (one_too_many_) {
      status =
          shared_.proxy.guard->Refuse({}, "",
                                      access::Overloaded(StrCat("this proxy has ", shared_.max_connections,
                                                                " connections of drivers (max-mongo-connections)")));
    } else if (admitted) {
      peer_.command = &command;
      status = co_await shared_.run(command);
      peer_.command = nullptr;
      status = command.End(std::move(status));
    } else {
      status = Error(Code::kShutdownInProgress, "this proxy is shutting down");
    }
    if (command.close_connection) Leave();
    if (command.request.wants_answer) {
      const std::string answer = command.Answer(std::move(status));
      output_ =
          MakeAnswer(command.request, static_cast<int32_t>(++answers_), answer, command.first_field, command.repeats);
      if (command.repeats) repeated_.emplace(command.request).id = static_cast<int32_t>(answers_);
      if (compressor != Compressor::kNone) status = co_await CompressOutput(compressor);
    }
    // The commands of all ready connections run first, and then their answers leave. That costs less than taking turns.
    resumes_at_round_end_ = true;
    loop_.AtRoundEnd(alive);
    if (admitted) server_.EndRequest();
  }

  Shared& shared_;
  frames::Server& server_;
  frames::Loop& loop_;
  std::optional<frames::Stream> stream_;  // nullopt: closed
  Peer peer_;
  uint32_t events_ = EPOLLIN;
  bool handshake_writes_ = false;  // TLS must write before it can read
  bool resumes_at_round_end_ = false;
  bool awaits_worker_ = false;
  uint64_t commands_ = 0;      // that have begun
  bool one_too_many_ = false;  // its first command gets an error, and then it is closed

  std::string input_;                // does not change while a command runs, which refers to it
  size_t used_ = 0;                  // bytes of input_ whose commands have begun
  std::string decompressed_;         // the last message, if it came compressed
  std::optional<Request> repeated_;  // runs again when its answer has left; refers to the input
  Budget::Share input_memory_{&shared_.request_memory};
  std::optional<MonotonicTime> incomplete_since_;
  bool alarm_set_ = false;

  std::string output_;  // one answer
  size_t sent_ = 0;
  bool output_waits_ = false;  // and output_memory_ counts it
  Budget::Share output_memory_{&shared_.answer_memory};
  uint32_t answers_ = 0;
};

}  // namespace

void ServeConnection(Shared* shared, frames::Server* server, frames::Loop* loop, frames::Stream stream) {
  const auto connection = std::make_shared<Connection>(shared, server, loop, std::move(stream));
  if (server->Welcome(loop, connection)) connection->Begin();
}

}  // namespace terrane::mongo
