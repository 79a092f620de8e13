// Gives the collections of a restored part temporary names, and their own ones when they are complete.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "backup/restore_step.h"
#include "client/client.h"
#include "terrane/v1/backup.pb.h"

namespace terrane::tools {

// Not thread-safe, except for InText. Calls block.
class RestoreNames {
 public:
  // `step` must have begun, and outlive this object.
  RestoreNames(client::Client* client, RestoreStep* step, bool replace, client::CallOptions call)
      : client_(*client), step_(*step), replace_(replace), call_(std::move(call)) {}

  // Renames the collections of `part`, and takes its views out. Drops what an earlier restore of these names has left in the
  // cluster, which ends it if it still runs. Closes the collections that will be replaced, since their
  // writes would be lost. kFailedPrecondition: a name is in use.
  absl::Status Begin(const v1::Catalog& present, v1::Catalog* part);
  // Renames the collections in the cluster and in `part`, and creates the views. An error names those that are done.
  absl::Status Finish(v1::Catalog* part);
  // Below feature level 21: drops those that still have their temporary names, as far as it can.
  void GiveUp();

  // The text with the real names.
  std::string InText(const std::string& text) const;

 private:
  absl::Status Rename(const std::string& temporary, const std::string& name);
  absl::Status CreateView(const v1::Collection& view);

  client::Client& client_;
  RestoreStep& step_;
  const bool replace_;
  const client::CallOptions call_;
  std::map<std::string, std::string> names_;  // by the temporary ones
  std::vector<v1::Collection> views_;
  std::map<std::string, uint32_t> replaced_;  // the collections and views that had the names, with their ids
  std::set<std::string> replaced_views_;
};

}  // namespace terrane::tools
