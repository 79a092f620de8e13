// The directory of terrane-mongod. It is that of a node, with one more file.
#pragma once

#include <filesystem>
#include <string>

#include "absl/status/statusor.h"

namespace terrane::server::mongod {

// That file. It marks the directory, and keeps the result of replSetInitiate.
struct Membership {
  std::string set;         // empty: not initiated
  std::string host;        // by which drivers know this member; empty: where it listens
  std::string founder;     // address of the node whose cluster it has joined; empty: it has its own
  std::string members{};   // the hosts of all members, with commas between them
  std::string replaces{};  // number of the node that this member was before its directory was emptied

  // Without a file, it is empty.
  static absl::StatusOr<Membership> Load(const std::filesystem::path& dbpath);
  absl::Status Save(const std::filesystem::path& dbpath) const;
};

// Changes nothing. kFailedPrecondition: it is missing or in use, or belongs to MongoDB or to another program of Terrane.
absl::Status CheckDbpath(const std::filesystem::path& dbpath);

// Stops the terrane-mongod that has this directory, and waits for that.
absl::Status StopServerOf(const std::filesystem::path& dbpath);

// The address of the directory's node: a socket below `prefix` that only this user can reach. On a port, every user of the
// machine could pose as a peer and so avoid the login.
absl::StatusOr<std::string> PrivateAddress(const std::filesystem::path& prefix, const std::filesystem::path& dbpath);

}  // namespace terrane::server::mongod
