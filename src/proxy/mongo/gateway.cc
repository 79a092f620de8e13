#include "proxy/mongo/gateway.h"

#include <unistd.h>

#include <future>
#include <thread>
#include <utility>

#include "common/base/endpoint.h"
#include "net/frames/server.h"
#include "net/frames/sockets.h"
#include "proxy/mongo/dispatch.h"
#include "proxy/mongo/monitoring/proxy_questions.h"
#include "proxy/mongo/protocol/connection.h"
#include "proxy/mongo/session/former_primary.h"
#include "proxy/server/isolation_watch.h"
#include "proxy/server/questions.h"

namespace terrane::mongo {
namespace {

constexpr std::chrono::seconds kGraceForCommands(1);
constexpr std::chrono::seconds kBetweenSweeps(4);
constexpr int kSweepsPerFullOne = 8;

// Forgets idle cursors and sessions, and the figures of dropped collections.
class Sweeper final : public frames::Loop::Watcher, public std::enable_shared_from_this<Sweeper> {
 public:
  explicit Sweeper(Shared* shared) : shared_(*shared) {}
  void OnReady(uint32_t) override {}
  void OnTime() override {
    const MonotonicTime now = Clock::System()->Now();
    shared_.cursors.Expire(now);
    if (++sweeps_ % kSweepsPerFullOne == 0) {
      (void)shared_.workers.Post([&shared = shared_, now] {
        shared.sessions.Expire(now);
        shared.usage.ForgetDropped(
            [&](uint32_t id) { return shared.proxy.routes->Get()->FindCollection(CollectionId(id)) != nullptr; });
      });
    }
    frames::Loop::Current()->WakeAt(now + kBetweenSweeps, weak_from_this());
  }

 private:
  Shared& shared_;
  int64_t sweeps_ = 0;
};

// Returns when each loop has finished what it was doing, and what was posted to it.
void AwaitLoops(frames::Loops& loops) {
  for (size_t i = 0; i < loops.size(); ++i) {
    const auto reached = std::make_shared<std::promise<void>>();
    const std::future<void> future = reached->get_future();
    loops[i].Post([reached] { reached->set_value(); });
    future.wait();
  }
}

class GatewayImpl final : public Gateway {
 public:
  GatewayImpl(GatewayOptions options, std::shared_ptr<const frames::Tls> tls, frames::OpenPort port)
      : options_(std::move(options)), tls_(std::move(tls)), port_(std::move(port)) {}
  ~GatewayImpl() override { Stop(); }

  std::string address() const override {
    return StrCat(options_.listen.substr(0, options_.listen.rfind(':') + 1), port_.port);
  }

  Shared& shared() override { return shared_; }

  void Serve(proxy::ProxyServer* proxy) override {
    shared_.proxy = proxy->entrance();
    shared_.address = address();
    shared_.version = options_.version;
    shared_.commit = options_.commit;
    shared_.max_connections = options_.max_connections;
    shared_.run = options_.run ? options_.run : Dispatch;
    shared_.has_fail_points = options_.run != nullptr;
    shared_.host = options_.host;
    if (options_.host != nullptr && options_.replica_set.empty()) shared_.topology.PoseAsStandalone();
    if (!options_.replica_set.empty())
      shared_.topology.Join(shared_.proxy.admin, options_.replica_set,
                            options_.advertise.empty() ? address() : options_.advertise, shared_.proxy.region);
    shared_.proxy.isolation->SetListener([this](bool is_cut_off) { shared_.topology.SetCutOff(is_cut_off); });
    shared_.proxy.questions->SetAnswerer(std::bind_front(AnswerProxyQuestion, &shared_));
    shared_.proxy.loops->Next().Post([sweeper = sweeper_] { sweeper->OnTime(); });
    if (!options_.replica_set.empty()) shared_.proxy.loops->Next().Post([watch = former_primary_] { watch->OnTime(); });
    frames::ServerOptions server{.loops = shared_.proxy.loops,
                                 .tls = tls_,
                                 .also_unencrypted = options_.tls.accepts_both(),
                                 .serve = std::bind_front(ServeConnection, &shared_)};
    server_ = std::make_unique<frames::Server>(std::move(server), std::exchange(port_.sockets, {}));
  }

  void SendDriversAway(MonotonicTime until) override {
    constexpr std::chrono::milliseconds kStillInUse(500);
    constexpr std::chrono::milliseconds kQuiet(100);
    const Clock& clock = *Clock::System();
    // A driver that is sent away gives up its cursors and transactions here. So wait for a moment without any.
    const MonotonicTime latest = (clock.Now() + until) / 2;
    while (clock.Now() < latest && (shared_.cursors.AnyUsedSince(clock.Now() - kStillInUse) ||
                                    shared_.proxy.transactions->AnyUsedSince(clock.Now() - kStillInUse)))
      std::this_thread::sleep_for(std::chrono::milliseconds(1));
    shared_.topology.Stop();
    // Commands that are on their way would meet a closed port, and drivers repeat only some of them.
    for (int64_t seen = -1; clock.Now() < until && HasPeers(); std::this_thread::sleep_for(kQuiet)) {
      const int64_t commands = DataCommands();
      if (std::exchange(seen, commands) == commands) return;
    }
  }

  void Stop() override {
    for (const int fd : std::exchange(port_.sockets, {})) close(fd);
    if (server_ == nullptr) return;
    shared_.proxy.isolation->SetListener(nullptr);
    shared_.topology.Stop();
    const Timer::Id interrupt = shared_.timer.After(kGraceForCommands, shared_.proxy.interrupt);
    server_->Shutdown(Clock::System()->Now() + kGraceForCommands);
    shared_.proxy.questions->SetAnswerer(nullptr);
    shared_.cursors.KillIf([](const Cursor&) { return true; });
    shared_.statements.AwaitNone(std::chrono::hours(24));
    shared_.timer.Cancel(interrupt);
    shared_.timer.Stop();
    shared_.workers.Stop();
    sweeper_.reset();
    former_primary_.reset();
    // The second time, the rounds of the first time have ended, and have released their connections.
    AwaitLoops(*shared_.proxy.loops);
    AwaitLoops(*shared_.proxy.loops);
    server_.reset();
  }

 private:
  bool HasPeers() {
    const MutexLock lock(shared_.peers_mutex);
    return !shared_.peers.empty();
  }
  // How many have begun. Without getMore, which a change stream sends all the time.
  int64_t DataCommands() const {
    int64_t sum = 0;
    for (const Kind kind : {Kind::kInsert, Kind::kQuery, Kind::kUpdate, Kind::kDelete}) sum += shared_.counters[kind];
    return sum;
  }

  const GatewayOptions options_;
  const std::shared_ptr<const frames::Tls> tls_;
  frames::OpenPort port_;  // the server takes its sockets
  Shared shared_;
  std::shared_ptr<Sweeper> sweeper_ = std::make_shared<Sweeper>(&shared_);
  std::shared_ptr<FormerPrimary> former_primary_ = std::make_shared<FormerPrimary>(&shared_);
  std::unique_ptr<frames::Server> server_;
};

}  // namespace

absl::StatusOr<std::unique_ptr<Gateway>> Gateway::OnPort(GatewayOptions options, frames::OpenPort port) {
  TERRANE_ASSIGN_OR_RETURN(auto tls, rpc::TlsOfServer(options.tls));
  return std::make_unique<GatewayImpl>(std::move(options), std::move(tls), std::move(port));
}

absl::StatusOr<std::unique_ptr<Gateway>> Gateway::Listen(GatewayOptions options) {
  if (!options.listen.ends_with(":0")) TERRANE_RETURN_IF_ERROR(CheckEndpoint(options.listen));
  if (!options.advertise.empty())
    TERRANE_RETURN_IF_ERROR(Annotate(CheckEndpoint(options.advertise), "--mongo-advertise"));
  if (options.listen.starts_with("unix:")) return InvalidArgument("expected host:port, not a socket file");
  TERRANE_RETURN_IF_ERROR(rpc::CheckListenAddress(options.listen, options.tls, options.insecure));
  TERRANE_ASSIGN_OR_RETURN(auto tls, rpc::TlsOfServer(options.tls));
  TERRANE_ASSIGN_OR_RETURN(frames::OpenPort port, frames::Listen(options.listen));
  return std::make_unique<GatewayImpl>(std::move(options), std::move(tls), std::move(port));
}

}  // namespace terrane::mongo
