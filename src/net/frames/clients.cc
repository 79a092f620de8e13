#include "net/frames/clients.h"

#include <utility>

#include "common/base/endpoint.h"
#include "common/base/mutex.h"
#include "common/base/status.h"
#include "common/runtime/countdown.h"
#include "net/frames/client_connection.h"
#include "net/frames/inner_peer.h"
#include "net/frames/sockets.h"

namespace terrane::frames {
namespace {

constexpr std::chrono::seconds kConnectsInBackground(2);

}  // namespace

void CallHandle::Cancel() const {
  if (peer == nullptr) return;
  peer->Run([peer = peer, call = call] { peer->Cancel(call); });
}

Clients::Clients(Options options) : options_(std::move(options)), connecting_("connect", 1, 1024) {
  for (size_t i = 0; i < options_.loops->size(); ++i) {
    loops_.push_back(std::make_unique<OfLoop>(OfLoop{.loop = &(*options_.loops)[i], .servers = {}}));
  }
}

void Clients::Stop() {
  if (std::exchange(stopped_, true)) return;
  connecting_.Stop();
  Countdown left(loops_.size());
  for (const auto& of : loops_) {
    of->loop->Post([&, of = of.get()] {
      of->stopped = true;
      for (auto& [endpoint, server] : std::exchange(of->servers, {})) {
        if (server.leave) server.leave();
      }
      left.EndOne();
    });
  }
  left.Await();
}

std::shared_ptr<Peer> Clients::Find(const std::string& endpoint) {
  const Loop* const here = Loop::Current();
  if (here == nullptr) return nullptr;
  for (const auto& of : loops_) {
    if (of->loop != here) continue;
    if (of->stopped) return nullptr;
    Server& server = of->servers[endpoint];
    if (server.peer != nullptr && !server.peer->gone()) {
      if (!HostHasMoved(&server)) return server.peer;
      // Later, because the calls that end with it may come back here.
      of->loop->Post(std::exchange(server.leave, nullptr));
      server.peer.reset();
    }
    if (const Methods* const own = options_.inside ? options_.inside(endpoint) : nullptr; own != nullptr) {
      auto inner = std::make_shared<InnerPeer>(of->loop, own);
      server.leave = [inner] { inner->Leave(); };
      server.within_process = true;
      return server.peer = std::move(inner);
    }
    if (!server.connecting && Clock::System()->Now() >= server.try_again) Connect(of.get(), endpoint);
    return nullptr;
  }
  return nullptr;
}

bool Clients::HostHasMoved(Server* server) {
  if (server->host.empty()) return false;
  const MonotonicTime now = Clock::System()->Now();
  if (now < server->check_host) return false;
  server->check_host = now + HostAddresses::kWhileUnconnected;
  return HasMoved(*server->addresses, *HostAddresses::OfProcess().Known(server->host, HostAddresses::kWhileConnected));
}

Travel Clients::TravelTo(const Server& server) {
  if (server.peer != nullptr && !server.peer->gone()) {
    return {server.within_process ? Travel::Way::kWithinProcess : Travel::Way::kFrames, ""};
  }
  std::string why =
      server.connecting ? "the connection for frames is being made" : "the connection for frames has ended";
  if (absl::IsUnimplemented(server.failure)) {
    why = MessageOf(server.failure);
  } else if (!server.failure.ok()) {
    why = StrCat("there is no connection for frames: ", MessageOf(server.failure));
  }
  return {Travel::Way::kNoConnection, std::move(why)};
}

std::map<std::string, Travel> Clients::Travels(MonotonicTime until) const {
  struct Answers {
    explicit Answers(size_t loops) : missing(loops) {}

    Mutex mutex;
    ConditionVariable complete;
    size_t missing ABSL_GUARDED_BY(mutex);
    std::map<std::string, Travel> travels ABSL_GUARDED_BY(mutex);
  };
  const auto answers = std::make_shared<Answers>(loops_.size());
  for (const auto& of : loops_) {
    of->loop->Post([answers, of = of.get()] {
      MutexLock lock(answers->mutex);
      for (const auto& [endpoint, server] : of->servers) {
        Travel& known = answers->travels[endpoint];
        Travel travel = TravelTo(server);
        if (travel.way == Travel::Way::kFrames) ++(server.peer->has_calls() ? known.busy : known.idle);
        if (server.connecting) ++known.connecting;
        known.made += server.connections_made;
        if (travel.way <= known.way) continue;
        known.way = travel.way;
        known.why = std::move(travel.why);
      }
      if (--answers->missing == 0) answers->complete.notify_one();
    });
  }
  MutexLock lock(answers->mutex);
  answers->complete.wait_for(lock, until - Clock::System()->Now(),
                             [&]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(answers->mutex) { return answers->missing == 0; });
  return answers->travels;
}

void Clients::Connect(OfLoop* of, const std::string& endpoint) {
  const auto connect = [this, of, endpoint] {
    const std::string address = options_.address_of ? options_.address_of(endpoint) : endpoint;
    const MonotonicTime until = Clock::System()->Now() + kConnectsInBackground;
    // Before it connects, so that a change meanwhile counts as a move.
    const auto addresses =
        HasHostName(address) ? HostAddresses::OfProcess().Await(HostOf(address), until).value_or(nullptr) : nullptr;
    auto stream =
        std::make_shared<absl::StatusOr<Stream>>(OpenStream(address, options_.tls.get(), HostOf(endpoint), {until}));
    of->loop->Post([this, of, endpoint, address, addresses, stream] {
      if (of->stopped) return;
      Server& server = of->servers[endpoint];
      server.connecting = false;
      server.failure = stream->status();
      if (!stream->ok()) {
        server.try_again = Clock::System()->Now() + PauseAfter(stream->status());
        return;
      }
      auto connection = std::make_shared<ClientConnection>(of->loop, std::move(stream->value()), options_.hybrid_clock);
      connection->Open();
      ++server.connections_made;
      if (options_.cluster && !options_.cluster().empty()) connection->NameCluster(options_.cluster());
      server.leave = [connection] { connection->Close(); };
      server.peer = std::move(connection);
      server.host = addresses == nullptr ? "" : HostOf(address);
      server.addresses = addresses;
    });
  };
  of->servers[endpoint].connecting = connecting_.Post(connect);
}

}  // namespace terrane::frames
