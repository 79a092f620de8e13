#include "net/frames/host_addresses.h"

#include <arpa/inet.h>
#include <netdb.h>
#include <pthread.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <deque>
#include <map>
#include <thread>
#include <utility>

#include "common/base/endpoint.h"
#include "common/base/mutex.h"
#include "common/base/status.h"

namespace terrane::frames {
namespace {

// A name server that is silent for some names must not hold up the others.
constexpr int kLookUpsAtOnce = 16;

absl::StatusOr<HostAddresses::List> AskResolver(const std::string& host) {
  addrinfo wanted{};
  wanted.ai_family = AF_UNSPEC;
  wanted.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  if (const int error = getaddrinfo(host.c_str(), nullptr, &wanted, &found); error != 0) {
    return error == EAI_NONAME || error == EAI_NODATA ? NotFound(gai_strerror(error))
                                                      : Unavailable(gai_strerror(error));
  }
  HostAddresses::List list;
  for (const addrinfo* one = found; one != nullptr; one = one->ai_next) {
    std::array<char, NI_MAXHOST> text{};
    const bool is_readable =
        getnameinfo(one->ai_addr, one->ai_addrlen, text.data(), text.size(), nullptr, 0, NI_NUMERICHOST) == 0;
    if (is_readable && std::ranges::count(list, text.data()) == 0) list.emplace_back(text.data());
  }
  freeaddrinfo(found);
  if (list.empty()) return NotFound("it has no address");
  return list;
}

}  // namespace

class HostAddresses::State : public std::enable_shared_from_this<State> {
 public:
  State(LookUp look_up, const Clock* clock) : look_up_(std::move(look_up)), clock_(*clock) {}

  std::shared_ptr<const List> Known(const std::string& host, std::chrono::seconds max_age) {
    const MutexLock lock(mutex_);
    return Use(host, max_age).addresses;
  }

  absl::StatusOr<std::shared_ptr<const List>> Await(const std::string& host, MonotonicTime until) {
    MutexLock lock(mutex_);
    const Host& known = Use(host, kWhileUnconnected);
    answered_.wait_for(lock, until - clock_.Now(), [&] { return known.addresses != nullptr || !known.is_asked; });
    if (known.addresses != nullptr) return known.addresses;
    return Unavailable("cannot find ", host, ": ",
                       known.is_asked ? "the name server is silent" : MessageOf(known.failure));
  }

  std::string Trouble() {
    constexpr std::chrono::seconds kSilent(3);
    constexpr std::chrono::seconds kLately(10);
    const MutexLock lock(mutex_);
    const MonotonicTime now = clock_.Now();
    for (const auto& [name, host] : hosts_) {
      if (host.addresses == nullptr) continue;
      if (host.is_asked && now > host.asked + kSilent) return StrCat("no answer for ", name);
      if (absl::IsUnavailable(host.failure) && now < host.answered + kLately)
        return StrCat(name, ": ", MessageOf(host.failure));
    }
    return "";
  }

 private:
  struct Host {
    std::shared_ptr<const List> addresses;
    absl::Status failure;  // of the last look-up
    MonotonicTime answered = MonotonicTime::min();
    MonotonicTime asked{0};
    bool is_asked = false;
  };

  const Host& Use(const std::string& name, std::chrono::seconds max_age) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    Host& host = hosts_[name];
    if (host.is_asked || clock_.Now() < host.answered + max_age) return host;
    host.is_asked = true;
    host.asked = clock_.Now();
    max_age < kWhileConnected ? waiting_.push_front(name) : waiting_.push_back(name);
    if (threads_ < kLookUpsAtOnce) {
      ++threads_;
      std::thread([self = shared_from_this()] { self->Work(); }).detach();
    }
    return host;
  }

  void Work() {
    pthread_setname_np(pthread_self(), "look-up");
    MutexLock lock(mutex_);
    while (!waiting_.empty()) {
      const std::string name = std::move(waiting_.front());
      waiting_.pop_front();
      lock.unlock();
      absl::StatusOr<List> found = look_up_(name);
      lock.lock();
      Host& host = hosts_[name];
      host.is_asked = false;
      host.answered = clock_.Now();
      host.failure = found.status();
      // Name servers rotate the order of their answers.
      if (found.ok() && (host.addresses == nullptr || !std::ranges::is_permutation(*host.addresses, *found)))
        host.addresses = std::make_shared<const List>(*std::move(found));
      answered_.notify_all();
    }
    --threads_;
  }

  const LookUp look_up_;
  const Clock& clock_;
  Mutex mutex_;
  ConditionVariable answered_;
  std::map<std::string, Host> hosts_ ABSL_GUARDED_BY(mutex_);
  std::deque<std::string> waiting_ ABSL_GUARDED_BY(mutex_);  // first those without a connection
  int threads_ ABSL_GUARDED_BY(mutex_) = 0;
};

bool HasHostName(std::string_view endpoint) {
  if (endpoint.starts_with("unix:") || endpoint.starts_with('[')) return false;
  const std::string host = HostOf(endpoint);
  in_addr address{};
  return !host.empty() && inet_pton(AF_INET, host.c_str(), &address) != 1;
}

HostAddresses::HostAddresses(LookUp look_up, const Clock* clock)
    : state_(std::make_shared<State>(std::move(look_up), clock)) {}

HostAddresses& HostAddresses::OfProcess() {
  static auto& addresses = *new HostAddresses(AskResolver);
  return addresses;
}

std::shared_ptr<const HostAddresses::List> HostAddresses::Known(const std::string& host, std::chrono::seconds max_age) {
  return state_->Known(host, max_age);
}

absl::StatusOr<std::shared_ptr<const HostAddresses::List>> HostAddresses::Await(const std::string& host,
                                                                                MonotonicTime until) {
  return state_->Await(host, until);
}

void HostAddresses::Prepare(const std::vector<std::string>& endpoints) {
  constexpr std::chrono::minutes kWhileUnused(1);
  for (const std::string& endpoint : endpoints) {
    if (HasHostName(endpoint)) Known(HostOf(endpoint), kWhileUnused);
  }
}

std::string HostAddresses::Trouble() const {
  return state_->Trouble();
}

bool HasMoved(const HostAddresses::List& former, const HostAddresses::List& present) {
  return std::ranges::find_first_of(former, present) == former.end();
}

}  // namespace terrane::frames
