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
  // `step` must outlive this object, and begin before the first call. `first` is the catalog of the cluster when the command
  // began. Only its collections are replaced.
  RestoreNames(client::Client* client, RestoreStep* step, const v1::Catalog& first, bool replace,
               client::CallOptions call);

  // Drops what an earlier restore of this name has left in the cluster, which ends it if it still runs. Closes the collection
  // that will be replaced, since its writes would be lost. kFailedPrecondition: the name is in use.
  absl::Status Take(const std::string& name);
  // Takes the names of `part`, gives its collections temporary ones, and takes its views out.
  absl::Status Begin(const v1::Catalog& present, v1::Catalog* part);
  // Renames the collections in the cluster and in `part`, and creates the views. An error names those that are done.
  absl::Status Finish(v1::Catalog* part);
  // Below feature level 21: drops those that still have their temporary names, as far as it can.
  void GiveUp();

  // The text with the real names.
  std::string InText(const std::string& text) const;

 private:
  absl::Status CreatedMeanwhile() const;
  absl::Status Rename(const std::string& temporary, const std::string& name);
  absl::Status CreateView(const v1::Collection& view);

  client::Client& client_;
  RestoreStep& step_;
  const bool replace_;
  const client::CallOptions call_;
  std::map<std::string, v1::Collection> first_;
  std::set<std::string> taken_;
  std::map<std::string, std::string> names_;  // by the temporary ones
  std::vector<v1::Collection> views_;
  std::map<std::string, uint32_t> replaced_;  // the collections and views that had the names, with their ids
  std::set<std::string> replaced_views_;
};

}  // namespace terrane::tools
