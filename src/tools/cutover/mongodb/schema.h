// Collections with their options and indexes, in one form for both sides. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "terrane/v1/cluster.pb.h"
#include "tools/cutover/finding.h"
#include "tools/cutover/mongodb/plan.h"

namespace terrane::cutover::mongodb {

// Something of the source that Terrane cannot have.
struct Lack {
  std::string entry;  // of Plan::leave_out
  std::string why;

  Finding AsFinding() const;
};

struct Schema {
  std::string name;  // DATABASE.COLLECTION
  int64_t id = 0;    // stays over a rename and a resharding, changes when the collection is created anew; never 0
  v1::CollectionOptions options;   // each that can change is set
  std::vector<v1::Index> indexes;  // without that of `_id`
  std::string shard_key;           // BSON; empty: unsharded
  std::string copied_shard_key;    // the same, unless it is left out
  std::vector<Lack> lacks;
  bool is_refused = false;           // a lack concerns the whole collection
  std::optional<v1::Layout> layout;  // only for Side::Create: where it shall lie in Terrane
  // Only in Terrane.
  v1::WriteGate gate;
  bool has_id_index = false;
  int64_t documents = 0;

  bool is_view() const { return options.has_view_on(); }
  bool is_capped() const { return options.has_capped_bytes(); }
  bool is_time_series() const { return options.has_time_series(); }
  // Filters then take "Ulm" for "ulm", but the shard key does not.
  bool collates_shard_key() const { return options.has_collation() && !shard_key.empty(); }
  bool expires() const;
  std::string_view database() const;
  std::string_view collection() const;
};

using Catalog = std::map<std::string, Schema, std::less<>>;

// What MongoDB says of a collection, as BSON.
struct MongodbCollection {
  std::string database;
  std::string entry;                 // of listCollections
  std::vector<std::string> indexes;  // of listIndexes, with includeBuildUUIDs
  std::string sharding;              // of config.collections; may be empty
  bool has_zones = false;
  std::string buckets;  // of a time series: their entry in listCollections. Empty: the tool cannot follow them
};

// The collections in which MongoDB keeps time series begin with this.
inline constexpr std::string_view kBucketsPrefix = "system.buckets.";

// Both omit what the plan leaves out.
Schema SchemaOf(const MongodbCollection& collection, const Plan& plan);
Schema SchemaOf(const v1::CollectionInfo& collection, const Plan& plan);

// Whether one can become the other without being created anew.
bool HaveSameKind(const Schema& a, const Schema& b);
// Whether MongoDB would refuse to give `present` the buckets of `wanted`.
bool HasFinerBuckets(const Schema& wanted, const Schema& present);
// The options of `wanted` that `present` has otherwise.
v1::CollectionOptions ChangedOptions(const Schema& wanted, const Schema& present);

// Its name in Plan::leave_out.
std::string EntryOf(const Schema& schema, const v1::Index& index);
Finding UnbuiltIndex(const std::string& entry, std::string_view side, std::string_view problem);

struct IndexSteps {
  std::vector<v1::Index> drops;  // of the present ones; they go first
  std::vector<v1::IndexChange> changes;
  std::vector<v1::Index> builds;
  bool waits = false;  // for a build on either side

  bool empty() const { return drops.empty() && changes.empty() && builds.empty() && !waits; }
};
// `known` names the indexes that `wanted` has had before. Other indexes of `present` are the operator's, and stay.
IndexSteps StepsToIndexes(const Schema& wanted, const Schema& present, const std::vector<std::string>& known);

// Sentences about what differs. Indexes that only Terrane has do not count.
std::vector<std::string> SchemaDifferences(const Schema& mongodb, const Schema& terrane);

}  // namespace terrane::cutover::mongodb
