#include "server/mongod/settings.h"

#include <algorithm>
#include <cstdlib>
#include <tuple>

#include "absl/strings/ascii.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "common/base/status.h"
#include "common/runtime/process.h"
#include "server/first_admin.h"
#include "server/proxy_limits.h"
#include "server/shard_limits.h"

namespace terrane::server::mongod {
namespace {

// Parameters that begin so tune parts that Terrane does not have.
constexpr std::string_view kTuningParameters[] = {"diagnosticDataCollection",
                                                  "disableLogicalSessionCacheRefresh",
                                                  "enableFlowControl",
                                                  "logicalSessionRefreshMillis",
                                                  "maxIndexBuildMemoryUsageMegabytes",
                                                  "periodicNoopIntervalSecs",
                                                  "shutdownTimeoutMillisForSignaledShutdown",
                                                  "syncdelay",
                                                  "tcmalloc",
                                                  "wiredTiger",
                                                  "writePeriodicNoops"};

std::vector<std::string> ListOf(const std::string& text) {
  std::vector<std::string> list = absl::StrSplit(text, ',', absl::SkipWhitespace());
  for (std::string& one : list) absl::StripAsciiWhitespace(&one);
  return list;
}

absl::Status CheckChoice(const std::string& key, const std::string& value, const std::vector<std::string>& choices) {
  if (value.empty() || std::ranges::count(choices, value) > 0) return absl::OkStatus();
  return InvalidArgument(key, " is '", value, "', but terrane-mongod supports only ", absl::StrJoin(choices, ", "));
}

absl::Status CheckValues(const Options& options) {
  const std::pair<std::string, std::vector<std::string>> choices[] = {
      {"security.authorization", ListOf("enabled,disabled")},
      {"security.clusterAuthMode", ListOf("keyFile")},
      {"net.tls.mode", ListOf("disabled,requireTLS,requireSSL")},
      {"storage.engine", ListOf("wiredTiger,ephemeralForTest")},
      {"systemLog.logRotate", ListOf("rename,reopen")},
      {"systemLog.destination", ListOf("file,syslog")},
      {"operationProfiling.mode", ListOf("0,1,2,off,slowOp,all")},
      {"processManagement.timeZoneInfo", ListOf("/usr/share/zoneinfo,/usr/share/zoneinfo/")}};
  for (const auto& [key, allowed] : choices) TERRANE_RETURN_IF_ERROR(CheckChoice(key, options.Text(key), allowed));
  const std::tuple<std::string, double, int> ranges[] = {{"net.port", 0, 65535},
                                                         {"net.maxIncomingConnections", 1, INT32_MAX},
                                                         {"replication.oplogSizeMB", 1, INT32_MAX},
                                                         {"storage.oplogMinRetentionHours", 0, 100'000},
                                                         {"storage.wiredTiger.engineConfig.cacheSizeGB", 0.01, 10'000},
                                                         {"operationProfiling.slowOpSampleRate", 0, 1}};
  for (const auto& [key, least, most] : ranges) {
    if (const double number = options.Number(key).value_or(least); number < least || number > most)
      return InvalidArgument(key, " is ", options.Text(key), "; expected ", least, " to ", most);
  }
  if (options.Text("systemLog.destination") == "file" && !options.Has("systemLog.path"))
    return InvalidArgument("systemLog.destination is file, but systemLog.path is missing");
  return absl::OkStatus();
}

absl::Status ChooseHosts(const Options& options, Settings* settings) {
  const bool ipv6 = options.IsOn("net.ipv6");
  std::vector<std::string>& hosts = settings->hosts;
  const auto add = [&hosts](const std::string& host) {
    if (std::ranges::count(hosts, host) == 0) hosts.push_back(host);
  };
  for (const std::string& host : ListOf(options.Text("net.bindIp", "localhost"))) {
    if (host.find('/') != std::string::npos)
      return InvalidArgument("net.bindIp: drivers cannot use a socket file, such as ", host);
    if (host == "localhost") {
      add("127.0.0.1");
      if (ipv6) add("[::1]");
    } else if (host == "*") {
      add(ipv6 ? "[::]" : "0.0.0.0");
    } else {
      add(host.find(':') == std::string::npos || host.starts_with('[') ? host : StrCat("[", host, "]"));
    }
  }
  if (std::ranges::count(hosts, "[::]") > 0) {
    if (options.Text("net.bindIp") != "*" && std::ranges::count(hosts, "0.0.0.0") == 0)
      return InvalidArgument("net.bindIp: :: would listen on all addresses of IPv4 too; say ::,0.0.0.0");
    hosts = {"[::]"};
  }
  if (std::ranges::count(hosts, "0.0.0.0") > 0)
    std::erase_if(hosts, [](const std::string& host) { return host != "0.0.0.0" && !host.starts_with('['); });
  return hosts.empty() ? InvalidArgument("net.bindIp names no address") : absl::OkStatus();
}

absl::Status ChooseTls(const Options& options, rpc::TlsFiles* tls) {
  for (const std::string& protocol : ListOf(options.Text("net.tls.disabledProtocols")))
    TERRANE_RETURN_IF_ERROR(CheckChoice("net.tls.disabledProtocols", protocol, ListOf("TLS1_0,TLS1_1,none")));
  tls->certificate = tls->key = options.Text("net.tls.certificateKeyFile");
  tls->ca = options.Text("net.tls.CAFile");
  if (options.IsOn("net.tls.allowConnectionsWithoutCertificates")) tls->clients = rpc::ClientCertificates::kOptional;
  if (options.Text("net.tls.mode", "disabled") == "disabled")
    return tls->empty() ? absl::OkStatus() : InvalidArgument("the files for TLS need --tlsMode requireTLS");
  if (tls->key.empty()) return InvalidArgument("--tlsMode requireTLS needs --tlsCertificateKeyFile");
  return rpc::ReadTls(*tls).status();
}

absl::Status ChooseLogins(const Options& options, node::NodeOptions* node) {
  TERRANE_ASSIGN_OR_RETURN(node->metadata.first_admin, RootOfEnvironment());
  node->metadata.users_like_mongod = true;
  const bool has_key = options.Has("security.keyFile");
  if (has_key) TERRANE_RETURN_IF_ERROR(Annotate(ReadWholeFile(options.Text("security.keyFile")).status(), "--keyFile"));
  if (options.Has("security.clusterAuthMode") && !has_key) return InvalidArgument("--clusterAuthMode needs --keyFile");
  if (options.IsOn("initializing") && options.Has("net.bindIp"))
    return InvalidArgument("--initializing listens only on localhost");
  const bool has_root = node->metadata.first_admin && !options.IsOn("initializing");
  const std::string asked = options.Text("security.authorization");
  if (asked == "disabled" && (has_key || has_root))
    return InvalidArgument("--noauth contradicts ", has_key ? "--keyFile" : "MONGO_INITDB_ROOT_PASSWORD");
  node->proxy.login_mode =
      asked == "enabled" || has_key || has_root ? access::LoginMode::kRequired : access::LoginMode::kOptional;
  return absl::OkStatus();
}

absl::Status ChooseLimits(const Options& options, Settings* settings) {
  shard::ShardServerOptions& shard = settings->node.shard_server;
  shard.store_memory = UsualStoreMemory(MemoryForThisProcess());
  // The limits of terrane serve, with their variables of the environment. Its file has other settings too.
  unsetenv("TERRANE_CONFIG");
  CommandLine line("terrane-mongod", "", "");
  DefineShardLimits(&line, &shard);
  DefineProxyLimits(&line, &settings->node.proxy);
  const char* const words[] = {"terrane-mongod"};
  if (line.Parse(1, words)) return InvalidArgument("a variable TERRANE_* of the environment is wrong");
  if (const auto gigabytes = options.Number("storage.wiredTiger.engineConfig.cacheSizeGB")) {
    const auto memory =
        ParseStoreMemory(StrCat(static_cast<int64_t>(*gigabytes * 1024), "MiB"), MemoryForThisProcess());
    if (!memory.ok()) return Annotate(memory.status(), "--wiredTigerCacheSizeGB");
    shard.store_memory = *memory;
  }
  if (const auto megabytes = options.Number("replication.oplogSizeMB")) {
    shard.keep_changes_bytes = static_cast<int64_t>(*megabytes) << 20;
    shard.keep_changes = std::chrono::days(365);
  }
  if (const double hours = options.Number("storage.oplogMinRetentionHours").value_or(0); hours > 0) {
    shard.keep_changes_bytes = int64_t{1} << 50;
    shard.keep_changes = std::chrono::seconds(static_cast<int64_t>(std::max(hours, 1.0) * 3600));
  }
  if (const auto slow_ms = options.Number("operationProfiling.slowOpThresholdMs")) {
    shard.slow_request = std::chrono::milliseconds(std::max<int64_t>(static_cast<int64_t>(*slow_ms), 1));
    settings->node.proxy.limits.slow_request = shard.slow_request;
    settings->all_are_slow = *slow_ms <= 0;
  }
  if (const auto most = options.Number("net.maxIncomingConnections"))
    settings->gateway.max_connections = static_cast<int64_t>(*most);
  return absl::OkStatus();
}

absl::Status TakeParameter(const std::string& name, const std::string& value, Settings* settings) {
  if (name == "enableLocalhostAuthBypass") {
    const std::optional<bool> truth = TruthOf(value);
    if (!truth) return InvalidArgument(name, " is '", value, "'; expected true or false");
    settings->localhost_exception = *truth;
  } else if (name == "authenticationMechanisms") {
    const std::vector<std::string> asked = ListOf(value);
    for (const std::string& one : asked)
      TERRANE_RETURN_IF_ERROR(CheckChoice(name, one, ListOf("SCRAM-SHA-256,SCRAM-SHA-1,MONGODB-X509")));
    if (std::ranges::count(asked, "SCRAM-SHA-256") == 0) return InvalidArgument(name, " must include SCRAM-SHA-256");
    if (!settings->gateway.tls.ca.empty() && std::ranges::count(asked, "MONGODB-X509") == 0)
      return InvalidArgument("with --tlsCAFile, ", name, " must include MONGODB-X509");
    settings->allows_sha1 = std::ranges::count(asked, "SCRAM-SHA-1") > 0;
  } else if (std::ranges::any_of(kTuningParameters, [&](std::string_view start) { return name.starts_with(start); })) {
    settings->without_effect.push_back(name);
  } else {
    settings->parameters[name] = value;
  }
  return absl::OkStatus();
}

// The variable is for tools that take only the path of the program.
absl::StatusOr<bool> WantsMovingChunks(const Options& options) {
  const char* const given = std::getenv("TERRANE_MOVING_CHUNKS");
  const std::string text = options.Text("terrane.movingChunks", given != nullptr && *given != '\0' ? given : "0");
  if (const std::optional<bool> truth = TruthOf(text)) return *truth;
  return InvalidArgument("TERRANE_MOVING_CHUNKS is '", text, "'; expected 1 or 0");
}

}  // namespace

absl::StatusOr<Settings> SettingsOf(const Options& options) {
  Settings settings;
  TERRANE_RETURN_IF_ERROR(CheckValues(options));
  TERRANE_RETURN_IF_ERROR(ChooseHosts(options, &settings));
  TERRANE_RETURN_IF_ERROR(ChooseTls(options, &settings.gateway.tls));
  TERRANE_RETURN_IF_ERROR(ChooseLogins(options, &settings.node));
  TERRANE_RETURN_IF_ERROR(ChooseLimits(options, &settings));
  TERRANE_ASSIGN_OR_RETURN(settings.moving_chunks, WantsMovingChunks(options));
  for (const auto& [key, value] : options.values()) {
    if (key.starts_with(kParameterPrefix)) {
      TERRANE_RETURN_IF_ERROR(TakeParameter(key.substr(kParameterPrefix.size()), value, &settings));
    } else if (OptionWithKey(key)->effect == Option::Effect::kNone) {
      settings.without_effect.push_back(key);
    }
  }
  settings.node.directory = options.Text("storage.dbPath", "/data/db");
  settings.port = static_cast<int>(options.Number("net.port").value_or(27017));
  settings.socket_prefix = options.Text("net.unixDomainSocket.pathPrefix", "/tmp");
  const std::string set = options.Text("replication.replSet", options.Text("replication.replSetName"));
  settings.gateway.replica_set = set.substr(0, set.find('/'));  // seeds may follow
  const std::string profile = options.Text("operationProfiling.mode");
  if (profile == "1" || profile == "slowOp") settings.profile_level = 1;
  if (profile == "2" || profile == "all") settings.profile_level = 2;
  settings.sample_rate = options.Number("operationProfiling.slowOpSampleRate").value_or(1);
  settings.parsed = options.ToBson();
  return settings;
}

}  // namespace terrane::server::mongod
