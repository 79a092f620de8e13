// Where a request comes from, and what its client has shown to prove its identity.
#pragma once

#include <array>
#include <chrono>
#include <optional>
#include <string>
#include <string_view>

namespace terrane::frames {

// What kind of program a certificate is for. The organizational unit (OU) of its subject says it.
enum class Holder { kUnnamed, kClient, kProxy, kShard, kMetadata, kNode };
// By Holder. The unit is "terrane-" followed by one of these.
inline constexpr std::array<std::string_view, 6> kHolderNames = {"", "client", "proxy", "shard", "metadata", "node"};
inline std::string_view NameOf(Holder holder) {
  return kHolderNames[static_cast<size_t>(holder)];
}

struct Certificate {
  std::string name;  // the common name (CN); for a client, that of its user
  Holder holder = Holder::kUnnamed;
  std::string subject = {};       // as RFC 2253 writes it, in UTF-8: "CN=billing,OU=Apps,O=Example,C=DE"
  std::string organization = {};  // its parts OU, O and DC: "OU=Apps,O=Example"
};

// Belongs to a connection, or to one gRPC call. Use it on one thread at a time.
struct Origin {
  std::string address;                     // host:port
  std::optional<Certificate> certificate;  // set only if a trusted authority has signed it
  std::string token;                       // as the client has sent it; not checked
  std::string cluster;                     // of a calling node; empty: any cluster may answer
  std::string shard;                       // that the caller wants; empty: any

  // What a caller of the public API says about itself.
  enum class Claim {
    kClient,
    kNode,      // a node of the cluster, for instance one that joins
    kPassedOn,  // a proxy that has admitted this request and passes it on
  };
  Claim claim = Claim::kClient;

  // The client has proved that it knows the user's password. Set only by the code that has checked the proof.
  struct Proof {
    std::string user;
    std::string stored_key;              // of that password, so the proof ends when the password changes
    std::chrono::milliseconds until{0};  // wall clock
  };
  std::optional<Proof> proof;
  std::string server_address{};  // that the client has reached; empty: not known, as with gRPC
};

}  // namespace terrane::frames
