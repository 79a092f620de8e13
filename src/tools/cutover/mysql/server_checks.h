// Checks whether a server's settings and the user's rights allow a cutover. Changes nothing.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "tools/cutover/finding.h"
#include "tools/cutover/mysql/connection.h"
#include "tools/relational/model.h"

namespace terrane::cutover {

struct Rights {
  std::string user;                                      // name@host
  std::map<std::string, std::set<std::string>> granted;  // in lower case, by "*.*", "shop.*" or "shop.orders"

  static absl::StatusOr<Rights> Read(Connection& mysql);
  // Without a table: for the whole server.
  bool Has(const std::string& right, const relational::TableName& table = {}) const;
  bool MayNameDefiner() const;
  std::string QuotedUser() const;
  bool operator==(const Rights&) const = default;
};

// The global ones that matter here. Names and values are in lower case.
using Variables = std::map<std::string, std::string>;
absl::StatusOr<Variables> ReadVariables(Connection& mysql);

// The end of the log. kFailedPrecondition: there is no log.
absl::StatusOr<relational::LogPosition> EndOfLog(Connection& mysql);

// What following needs of the server and the tables.
absl::StatusOr<std::vector<Finding>> CheckLog(Connection& mysql, const relational::Model& model);
// What each step needs of the user.
absl::StatusOr<std::vector<Finding>> CheckRights(Connection& mysql, const relational::Model& model,
                                                 const std::string& database);

}  // namespace terrane::cutover
