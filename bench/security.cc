// The section `security`.
#include <array>

#include "client/client.h"
#include "cluster/access/authority.h"
#include "cluster/access/roles.h"
#include "common/base/random.h"
#include "common/runtime/process.h"
#include "document/builder.h"
#include "load.h"
#include "point_documents.h"
#include "sections.h"
#include "terrane/v1/access.pb.h"

namespace terrane::bench {
namespace {

struct Protected {
  std::unique_ptr<local_cluster::LocalCluster> cluster;
  std::unique_ptr<client::Client> client;
};

constexpr std::array<const char*, 3> kProtections = {"without TLS and users", "with TLS", "with TLS and users"};

absl::StatusOr<rpc::TlsFiles> WriteCertificates(const std::filesystem::path& directory) {
  constexpr std::chrono::hours kValid(24);
  TERRANE_ASSIGN_OR_RETURN(const access::KeyedCertificate authority, access::MakeAuthority(kValid));
  TERRANE_ASSIGN_OR_RETURN(const access::KeyedCertificate node,
                           access::Issue(authority, {"bench", frames::Holder::kNode}, {"127.0.0.1"}, kValid));
  rpc::TlsFiles files{directory / "node.pem", directory / "node.key", directory / "ca.pem"};
  TERRANE_RETURN_IF_ERROR(WriteFileAtomically(files.certificate, node.certificate));
  TERRANE_RETURN_IF_ERROR(WriteFileAtomically(files.key, node.key));
  TERRANE_RETURN_IF_ERROR(WriteFileAtomically(files.ca, authority.certificate));
  return files;
}

// Makes `login` that of an application with a password and a role for one database.
absl::Status AddUsers(client::Client& admin, client::Options* login) {
  for (const auto& [name, role] : {std::pair("admin", "admin"), std::pair("app", "readWrite:bench")}) {
    v1::CreateUserRequest user;
    v1::UserChangeResponse done;
    user.set_name(login->user = name);
    user.set_password(login->password = NewUniqueId());
    TERRANE_ASSIGN_OR_RETURN(*user.add_roles(), access::ParseRole(role));
    TERRANE_RETURN_IF_ERROR(admin.Administer(user, &done));
  }
  login->tls_certificate_file = login->tls_key_file = "";
  return absl::OkStatus();
}

// `protection`: an index of kProtections.
absl::StatusOr<Protected> StartProtected(const BenchOptions& options, size_t protection, const rpc::TlsFiles& files) {
  const rpc::TlsFiles tls = protection > 0 ? files : rpc::TlsFiles();
  Protected started;
  TERRANE_ASSIGN_OR_RETURN(started.cluster, local_cluster::LocalCluster::Start(
                                                {.directory = options.directory / StrCat("security-", protection),
                                                 .shards = 1,
                                                 .tls = tls,
                                                 .tied = true,
                                                 .programs = options.programs}));
  client::Options login{.proxies = started.cluster->ProxyEndpoints(),
                        .deadline = std::chrono::seconds(20),
                        .tls_ca_file = tls.ca,
                        .tls_certificate_file = tls.certificate,
                        .tls_key_file = tls.key};
  TERRANE_ASSIGN_OR_RETURN(const auto admin, client::Client::Connect(login));
  v1::CreateCollectionRequest create;
  create.set_name(kPointCollection);
  TERRANE_RETURN_IF_ERROR(admin->CreateCollection(create).status());
  TERRANE_RETURN_IF_ERROR(InsertPoints(admin.get(), kPointCollection));
  if (protection == 2) TERRANE_RETURN_IF_ERROR(AddUsers(*admin, &login));
  TERRANE_ASSIGN_OR_RETURN(started.client, client::Client::Connect(login));
  return started;
}

absl::StatusOr<LoadResult> RunPoints(const BenchOptions& options, client::Client& client, bool writes, int clients) {
  const NewIds ids;
  return RunLoad(clients, options.WarmUp() / 2, options.RoundLength(), [&](int number, int64_t sequence) {
    if (writes) return client.Insert(kPointCollection, {PointDocument(ids.For(number, sequence))}).status();
    return client.FindOne(kPointCollection, document::Builder().Append("_id", IdToRead(number, sequence)).Finish())
        .status();
  });
}

absl::Status CompareProtections(const BenchOptions& options, const std::vector<Protected>& systems, bool writes,
                                int clients, Table* table) {
  std::array<std::vector<LoadResult>, kProtections.size()> rounds;
  for (int round = 0; round < options.Rounds(); ++round) {
    for (size_t i = 0; i < systems.size(); ++i) {
      TERRANE_ASSIGN_OR_RETURN(rounds[i].emplace_back(), RunPoints(options, *systems[i].client, writes, clients));
    }
  }
  for (size_t i = 1; i < systems.size(); ++i) {
    table->Add({StrCat(writes ? "durable write, " : "point read, ", clients, clients == 1 ? " client" : " clients"),
                kProtections[i], MedianOf(rounds[i]).calls_per_second, "calls/s", MedianOf(rounds[0]).calls_per_second,
                kProtections[0], ""});
  }
  return absl::OkStatus();
}

}  // namespace

absl::Status BenchSecurity(const BenchOptions& options, Table* table) {
  TERRANE_ASSIGN_OR_RETURN(const rpc::TlsFiles files, WriteCertificates(options.directory));
  std::vector<Protected> systems;
  for (size_t protection = 0; protection < kProtections.size(); ++protection) {
    TERRANE_ASSIGN_OR_RETURN(systems.emplace_back(), StartProtected(options, protection, files));
  }
  for (const bool writes : {false, true}) {
    for (const int clients : {1, 16})
      TERRANE_RETURN_IF_ERROR(CompareProtections(options, systems, writes, clients, table));
  }
  return absl::OkStatus();
}

}  // namespace terrane::bench
