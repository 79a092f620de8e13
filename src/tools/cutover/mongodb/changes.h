// Names the documents that have changed, from the change stream of either side.
#pragma once

#include <cstdint>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "client/client.h"
#include "tools/cutover/mongodb/marker.h"

namespace terrane::cutover::mongodb {

struct Change {
  std::string collection;
  document::Value id;  // for a time series of MongoDB, that of a bucket
  bool is_delete = false;
  int64_t time = 0;  // of MongoDB's cluster
  bool is_insert = false;
};

// One page of a stream, with only what the plan covers.
struct Changes {
  std::vector<Change> documents;
  bool of_schema = false;
  std::set<std::string> renamed;  // old and new names
  std::string token;              // after all of them
  bool more = false;
  int64_t marker = 0;   // the greatest number that the marker got
  int64_t time = 0;     // of the last event in MongoDB
  int64_t reached = 0;  // for streams that do not show the marker: no event before this time is still to come
};

// For both: an empty token begins now. kOutOfRange: the side no longer has the changes after the token.
absl::StatusOr<Changes> ReadTerraneChanges(client::Client& terrane, const Plan& plan, const std::string& token);

// Each stream keeps a connection, and may delay a round.
inline constexpr size_t kMostDatabaseStreams = 16;

// Leaves out the transactions of the tools. Reads one stream of the whole deployment. If the user may not, it reads one
// for each database of the plan. Not thread-safe.
class MongodbChanges {
 public:
  // Both outlive it. The marker has been claimed.
  MongodbChanges(Deployment mongodb, const Plan& plan, const Marker& marker)
      : mongodb_(mongodb), plan_(plan), marker_(marker) {}

  // Waits a moment if there is no event. `token` is that of the last page, unless the call before has failed.
  absl::StatusOr<Changes> Read(const std::string& token);

 private:
  struct Stream {
    std::string database;                   // empty: all
    std::string token;                      // of its last page
    std::unique_ptr<MongoSession> session;  // has the cursor
  };

  document::Builder OpeningCommand(const Stream& stream, const std::string& token) const;
  absl::Status ReadPage(Stream& stream, const std::string& token, Changes* changes);
  absl::StatusOr<Changes> ReadStreams(const std::string& token);

  const Deployment mongodb_;
  const Plan& plan_;
  const Marker& marker_;
  std::vector<Stream> streams_;
};

}  // namespace terrane::cutover::mongodb
