#include "metadata/proxy_registry.h"

#include <algorithm>

#include "absl/strings/match.h"
#include "absl/strings/str_replace.h"
#include "common/base/endpoint.h"
#include "common/base/strings.h"
#include "common/limits/feature_level.h"

namespace terrane::metadata {
namespace {

// "10.0.0.5" for "ipv4:10.0.0.5:41234", "::1" for "ipv6:%5B::1%5D:41234". Others, such as "inproc", stay as they are.
std::string HostOfPeer(const std::string& peer) {
  const size_t kind = peer.find(':');
  if (kind == std::string::npos || !peer.starts_with("ip")) return peer;
  return HostOf(absl::StrReplaceAll(peer.substr(kind + 1), {{"%5B", "["}, {"%5D", "]"}}));
}

}  // namespace

void ProxyRegistry::Confirm(const v1::ConfirmRoutesRequest& request, MonotonicTime now) {
  constexpr std::chrono::milliseconds kLongestKeep = std::chrono::hours(24);
  MutexLock lock(mutex_);
  std::erase_if(old_reads_, [&](const auto& read) { return now - read.second > kLongestKeep; });
  for (const auto& [collection, ms_ago] : request.old_reads()) {
    const MonotonicTime read = now - std::chrono::milliseconds(std::clamp<int64_t>(ms_ago, 0, kLongestKeep.count()));
    MonotonicTime& last = old_reads_.try_emplace(collection, read).first->second;
    last = std::max(last, read);
  }
  if (request.watcher().empty()) return;  // only a ping
  if (request.has_transactions()) with_transactions_ = std::max(with_transactions_, request.revision());
  for (auto& [stream, proxy] : proxies_) {
    if (proxy.watcher == request.watcher()) proxy.revision = std::max(proxy.revision, request.revision());
  }
  changed_.notify_all();
}

std::optional<MonotonicTime> ProxyRegistry::LastOldRead(uint32_t collection) const {
  MutexLock lock(mutex_);
  const auto read = old_reads_.find(collection);
  return read == old_reads_.end() ? std::nullopt : std::optional(read->second);
}

std::vector<std::string> ProxyRegistry::AwaitConfirmations(uint64_t revision, std::chrono::nanoseconds patience) {
  const auto lags = [revision](const auto& entry) {
    return !entry.second.watcher.empty() && entry.second.revision < revision;
  };
  MutexLock lock(mutex_);
  changed_.wait_for(lock, patience, [&]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    return std::none_of(proxies_.begin(), proxies_.end(), lags);
  });
  std::vector<std::string> lagging;
  for (const auto& entry : proxies_) {
    if (lags(entry)) lagging.push_back(entry.second.info.endpoint());
  }
  return lagging;
}

std::vector<v1::ProxyInfo> ProxyRegistry::List() const {
  std::vector<v1::ProxyInfo> list;
  {
    MutexLock lock(mutex_);
    for (const auto& [stream, proxy] : proxies_) list.push_back(proxy.info);
  }
  std::sort(list.begin(), list.end(), [](const auto& a, const auto& b) { return a.endpoint() < b.endpoint(); });
  return list;
}

v1::ProxyInfo DescribeProxy(const std::string& endpoint, uint32_t feature_level, const std::string& peer,
                            uint32_t icu) {
  v1::ProxyInfo proxy;
  proxy.set_icu(icu);
  proxy.set_feature_level(LevelFrom(feature_level));
  const std::string host = endpoint.empty() ? "" : HostOf(endpoint);
  if (endpoint.empty()) {
    proxy.set_endpoint(HostOfPeer(peer));
  } else if (host == "0.0.0.0" || host == "::") {
    const std::string from = HostOfPeer(peer);
    const bool six = from.find(':') != std::string::npos;
    proxy.set_endpoint(StrCat(six ? "[" + from + "]" : from, endpoint.substr(endpoint.rfind(':'))));
  } else {
    proxy.set_endpoint(endpoint);
  }
  return proxy;
}

}  // namespace terrane::metadata
