// The source as a whole: what kind it is, and which collections it has. Only reads.
#pragma once

#include <string>
#include <vector>

#include "tools/cutover/mongodb/schema.h"
#include "tools/importer/mongo_connection.h"

namespace terrane::cutover::mongodb {

using tools::DocumentAt;
using tools::MongoBatch;
using tools::MongoConnection;
using tools::MongoSession;
using tools::NumberAt;
using tools::TextAt;

// Thread-safe. The connection must outlive it.
struct Deployment {
  MongoConnection& connection;
  bool is_sharded = false;
  bool shows_buckets = false;  // its change streams can name the changed buckets of time series

  // kFailedPrecondition: it has no change streams or is too old. The message has the remedy.
  static absl::StatusOr<Deployment> Of(MongoConnection& connection);

  // Those of applications.
  absl::StatusOr<std::vector<std::string>> Databases() const;
  absl::StatusOr<Catalog> ReadCatalog(const Plan& plan) const;
  // The running operations and open transactions that match. It needs no lock.
  absl::StatusOr<std::vector<std::string>> Operations(const document::Builder& filter) const;
  // The documents of a small collection that match.
  absl::StatusOr<std::vector<std::string>> FindAll(std::string_view database, std::string_view collection,
                                                   const document::Builder& filter = {}) const;
};

// Adds the write concern.
inline document::Builder ByMajority(document::Builder command) {
  return command.Append("writeConcern", document::Builder().Append("w", "majority"));
}

}  // namespace terrane::cutover::mongodb
