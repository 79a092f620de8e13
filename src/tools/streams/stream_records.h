// Keeps the records of streams in a collection of the cluster.
#pragma once

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "client/client.h"
#include "tools/streams/stream_record.h"

namespace terrane::tools {

// Calls block. What they write is durable on return.
class StreamRecords {
 public:
  StreamRecords(client::Client* client, client::CallOptions call) : client_(*client), call_(std::move(call)) {}

  absl::StatusOr<std::optional<StreamRecord>> Find(const std::string& name);
  // The id of the cluster. Empty: the user may not see it.
  absl::StatusOr<std::string> Cluster();
  // Sorted by name.
  absl::StatusOr<std::vector<StreamRecord>> List();
  // Stores the record, whichever run has had it. Returns the id of the collection.
  absl::StatusOr<uint32_t> Claim(const StreamRecord& record);
  // kAborted: another run has claimed the stream, or it was forgotten.
  absl::Status Store(const StreamRecord& record);
  // False: there is no such stream.
  absl::StatusOr<bool> Forget(const std::string& name);

 private:
  client::Client& client_;
  const client::CallOptions call_;
};

}  // namespace terrane::tools
