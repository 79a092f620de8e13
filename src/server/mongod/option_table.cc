#include "server/mongod/option_table.h"

#include <algorithm>

#include "common/base/strings.h"

namespace terrane::server::mongod {
namespace {

constexpr Option::Form kSwitch = Option::Form::kSwitch;
constexpr Option::Form kText = Option::Form::kText;
constexpr Option::Form kWhole = Option::Form::kWhole;
constexpr Option::Form kNumber = Option::Form::kNumber;
constexpr Option::Effect kObeyed = Option::Effect::kObeyed;
constexpr Option::Effect kNoEffect = Option::Effect::kNone;
constexpr Option::Effect kRefused = Option::Effect::kRefused;

constexpr std::string_view kOnShards = "Terrane needs no mongos; use --movingChunks, or terrane cluster start --mongo";
constexpr std::string_view kOnAudit = "Terrane writes its own audit log, audit.log in the dbpath";

constexpr Option kOptionTable[] = {
    {"help", "", kSwitch, kObeyed, "Print this text"},
    {"version", "", kSwitch, kObeyed, "Print the versions of MongoDB's protocol and of Terrane"},
    {"config", "", kText, kObeyed, "mongod's configuration file; also -f"},
    {"outputConfig", "", kSwitch, kObeyed, "Print the options as YAML"},
    {"shutdown", "", kSwitch, kObeyed, "Stop the server that has the dbpath"},
    {"dbpath", "storage.dbPath", kText, kObeyed, "An existing directory for the data (/data/db)"},
    {"port", "net.port", kWhole, kObeyed, "Port for drivers (27017); 0 takes a free one"},
    {"bind_ip", "net.bindIp", kText, kObeyed, "Addresses to listen on, with commas (localhost)"},
    {"bind_ip_all", "net.bindIp", kText, kObeyed, "Listen on all addresses", "*"},
    {"", "net.bindIpAll", kSwitch, kObeyed},
    {"ipv6", "net.ipv6", kSwitch, kObeyed, "Listen on IPv6 too"},
    {"maxConns", "net.maxIncomingConnections", kWhole, kObeyed, "How many connections drivers may have"},
    {"unixSocketPrefix", "net.unixDomainSocket.pathPrefix", kText, kObeyed, "Directory for internal sockets (/tmp)"},
    {"replSet", "replication.replSet", kText, kObeyed, "Be a member of this replica set"},
    {"replSetName", "replication.replSetName", kText, kObeyed, "The same"},
    {"movingChunks", "terrane.movingChunks", kSwitch, kObeyed, "Run two shards whose chunks keep moving"},
    {"fork", "processManagement.fork", kSwitch, kObeyed, "Return when the server is ready"},
    {"pidfilepath", "processManagement.pidFilePath", kText, kObeyed, "File for the process id"},
    {"timeZoneInfo", "processManagement.timeZoneInfo", kText, kObeyed, "Only /usr/share/zoneinfo"},
    {"logpath", "systemLog.path", kText, kObeyed, "File for the log, instead of standard output"},
    {"logappend", "systemLog.logAppend", kSwitch, kObeyed, "Continue that file, instead of renaming it"},
    {"logRotate", "systemLog.logRotate", kText, kObeyed, "rename or reopen the file, at SIGUSR1 and logRotate"},
    {"syslog", "systemLog.destination", kText, kObeyed, "Send the log to syslog", "syslog"},
    {"verbose", "systemLog.verbosity", kWhole, kObeyed, "Log more; also -v", "1"},
    {"slowms", "operationProfiling.slowOpThresholdMs", kWhole, kObeyed, "Log requests that take longer (100)"},
    {"slowOpSampleRate", "operationProfiling.slowOpSampleRate", kNumber, kObeyed, "Share of those that is profiled"},
    {"profile", "operationProfiling.mode", kText, kObeyed, "Profile 0: nothing, 1: slow requests, 2: all"},
    {"auth", "security.authorization", kText, kObeyed, "Demand logins", "enabled"},
    {"noauth", "security.authorization", kText, kObeyed, "Let everyone do everything (the default)", "disabled"},
    {"keyFile", "security.keyFile", kText, kObeyed, "Demand logins; the file must exist"},
    {"clusterAuthMode", "security.clusterAuthMode", kText, kObeyed, "Only keyFile"},
    {"initializing", "", kSwitch, kObeyed, "For init scripts: create the root user, but stay open"},
    {"tlsMode", "net.tls.mode", kText, kObeyed, "disabled or requireTLS"},
    {"tlsOnNormalPorts", "net.tls.mode", kText, kObeyed, "The same as requireTLS", "requireTLS"},
    {"tlsCertificateKeyFile", "net.tls.certificateKeyFile", kText, kObeyed, "PEM file with certificate and key"},
    {"tlsCAFile", "net.tls.CAFile", kText, kObeyed, "PEM file with the authorities of clients"},
    {"tlsAllowConnectionsWithoutCertificates", "net.tls.allowConnectionsWithoutCertificates", kSwitch, kObeyed,
     "Clients need no certificate"},
    {"tlsDisabledProtocols", "net.tls.disabledProtocols", kText, kObeyed,
     "Only TLS1_0 and TLS1_1, which are always off"},
    {"setParameter", "setParameter", kText, kObeyed, "NAME=VALUE; may be repeated"},
    {"notablescan", "setParameter.notablescan", kText, kObeyed, "", "true"},
    {"storageEngine", "storage.engine", kText, kObeyed, "wiredTiger or ephemeralForTest; both keep the data"},
    {"wiredTigerCacheSizeGB", "storage.wiredTiger.engineConfig.cacheSizeGB", kNumber, kObeyed, "Size of the cache"},
    {"oplogSize", "replication.oplogSizeMB", kWhole, kObeyed, "MB of changes that streams can resume from"},
    {"oplogMinRetentionHours", "storage.oplogMinRetentionHours", kNumber, kObeyed, "How long those are kept at least"},

    // These tune parts that Terrane does not have, or ask for what it always does.
    {"journal", "storage.journal.enabled", kSwitch},
    {"nojournal", "storage.journal.enabled", kSwitch, kNoEffect, "", "false"},
    {"journalCommitInterval", "storage.journal.commitIntervalMs", kWhole},
    {"syncdelay", "storage.syncPeriodSecs", kNumber},
    {"directoryperdb", "storage.directoryPerDB", kSwitch},
    {"smallfiles", "storage.mmapv1.smallFiles", kSwitch},
    {"noprealloc", "storage.mmapv1.preallocDataFiles", kSwitch, kNoEffect, "", "false"},
    {"wiredTigerJournalCompressor", "storage.wiredTiger.engineConfig.journalCompressor"},
    {"wiredTigerDirectoryForIndexes", "storage.wiredTiger.engineConfig.directoryForIndexes", kSwitch},
    {"wiredTigerCollectionBlockCompressor", "storage.wiredTiger.collectionConfig.blockCompressor"},
    {"wiredTigerIndexPrefixCompression", "storage.wiredTiger.indexConfig.prefixCompression", kSwitch},
    {"zstdDefaultCompressionLevel", "storage.wiredTiger.engineConfig.zstdCompressionLevel", kWhole},
    {"enableMajorityReadConcern", "replication.enableMajorityReadConcern", kSwitch},
    {"nounixsocket", "net.unixDomainSocket.enabled", kSwitch, kNoEffect, "", "false"},
    {"filePermissions", "net.unixDomainSocket.filePermissions"},
    {"listenBacklog", "net.listenBacklog", kWhole},
    {"networkMessageCompressors", "net.compression.compressors"},
    {"objcheck", "net.wireObjectCheck", kSwitch},
    {"tlsAllowInvalidHostnames", "net.tls.allowInvalidHostnames", kSwitch},  // of other members
    {"noscripting", "security.javascriptEnabled", kSwitch, kNoEffect, "", "false"},
    {"quiet", "systemLog.quiet", kSwitch},
    {"timeStampFormat", "systemLog.timeStampFormat"},
    {"traceExceptions", "systemLog.traceAllExceptions", kSwitch},
    {"enableFreeMonitoring", "cloud.monitoring.free.state"},

    {"shardsvr", "sharding.clusterRole", kText, kRefused, kOnShards, "shardsvr"},
    {"configsvr", "sharding.clusterRole", kText, kRefused, kOnShards, "configsvr"},
    {"repair", "storage.repair", kSwitch, kRefused, "Terrane recovers by itself when it starts"},
    {"transitionToAuth", "security.transitionToAuth", kSwitch, kRefused,
     "without --auth, logins work and are optional"},
    {"enableEncryption", "security.enableEncryption", kSwitch, kRefused, "encrypt the volume instead"},
    {"redactClientLogData", "security.redactClientLogData", kSwitch, kRefused, "errors in the log can quote values"},
    {"auditDestination", "auditLog.destination", kText, kRefused, kOnAudit},
    {"tlsCRLFile", "net.tls.CRLFile", kText, kRefused, "Terrane reads no revocation lists"},
    {"tlsFIPSMode", "net.tls.FIPSMode", kSwitch, kRefused, "Terrane has no FIPS mode"},
    {"tlsAllowInvalidCertificates", "net.tls.allowInvalidCertificates", kSwitch, kRefused,
     "certificates are always checked"},
    {"tlsCertificateKeyFilePassword", "net.tls.certificateKeyFilePassword", kText, kRefused,
     "store the key without a password"},
};

}  // namespace

std::span<const Option> KnownOptions() {
  return kOptionTable;
}

const Option* OptionWithFlag(std::string_view flag) {
  for (const Option& option : kOptionTable) {
    if (!flag.empty() && option.flag == flag) return &option;
  }
  return nullptr;
}

const Option* OptionWithKey(std::string_view key) {
  for (const Option& option : kOptionTable) {
    if (option.key() == key) return &option;
  }
  return nullptr;
}

std::string HelpText() {
  constexpr size_t kColumn = 32;
  std::string text = "Terrane with the options of mongod\nUsage: terrane-mongod --dbpath DIR [OPTIONS]\n\n";
  std::string idle;
  for (const Option& option : kOptionTable) {
    std::string line = StrCat("  --", option.flag, option.form == kSwitch || !option.implied.empty() ? "" : " ARG");
    if (option.effect == kNoEffect) StrAppend(&idle, line, "\n");
    line.resize(std::max(line.size() + 2, kColumn), ' ');
    if (option.effect == kObeyed && !option.about.empty()) StrAppend(&text, line, option.about, "\n");
  }
  return StrCat(text, "\nAccepted without effect:\n", idle);
}

}  // namespace terrane::server::mongod
