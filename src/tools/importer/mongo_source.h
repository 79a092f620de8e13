// Reads from a server of the MongoDB protocol, with libmongoc.
// Not thread-safe. Calls block. No error contains the password.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "tools/formats/document_reader.h"

namespace terrane::tools {

struct SourceCollection {
  std::string database, name;
  std::string type;     // "collection", "view" or "timeseries"
  std::string options;  // BSON, as listCollections returns it

  std::string FullName() const { return database + "." + name; }
};

class MongoSource {
 public:
  // Connects and logs in. `password` is used if the URI names a user without one. `patience` limits the search for a
  // server, unless the URI sets its own limits. kInvalidArgument: the URI is wrong.
  static absl::StatusOr<std::unique_ptr<MongoSource>> Connect(const std::string& uri, const std::string& password,
                                                              std::chrono::milliseconds patience);
  virtual ~MongoSource() = default;

  // Returns the collections of `selection`, sorted by name: DATABASE.COLLECTION or DATABASE. Empty selects the database
  // of the URI, or else all but admin, config and local. kNotFound: there is none.
  virtual absl::StatusOr<std::vector<SourceCollection>> Collections(const std::string& selection) = 0;
  // BSON, as listIndexes returns it.
  virtual absl::StatusOr<std::vector<std::string>> Indexes(const SourceCollection& collection) = 0;
  virtual absl::StatusOr<int64_t> EstimateCount(const SourceCollection& collection) = 0;
  // Reads the documents after the first `skip`, in the server's natural order. The source must outlive the reader.
  virtual std::unique_ptr<formats::DocumentReader> Read(const SourceCollection& collection, int64_t skip) = 0;
};

}  // namespace terrane::tools
