// Keeps statements within the rights that depend on documents (cluster/access/user_rights.h). The guard has checked all
// others before. Never blocks.
#pragma once

#include <deque>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "common/base/ids.h"
#include "net/frames/call.h"
#include "proxy/write/write_list.h"

namespace terrane::access {
class UserRights;
}
namespace terrane::query {
class Pipeline;
}

namespace terrane::proxy {

struct StatementContext;

// The BSON filter of a read, so that it matches only documents that the user may see.
std::string VisibleMatches(const StatementContext& context, std::string filter);
// As OpenCollection::FilterOf, followed by VisibleMatches.
absl::StatusOr<std::string> VisibleFilter(const StatementContext& context, v1::DocumentFormat format,
                                          std::string_view filter);
// The same for the part of a pipeline that the shards run. Returns it as Pipeline::ToBson does.
absl::StatusOr<std::string> VisiblePart(const StatementContext& context, const query::Pipeline& part);

// One write of a user. It reaches only the documents that the user may see, and its errors quote no stored document to a
// user who may not read the collection.
class WriteWithinRights {
 public:
  // `caller` may be null. Both must outlive this object.
  WriteWithinRights(const frames::Call* caller, const WriteList& given);

  // Run this one.
  const WriteList& list() const { return limited_ ? limited_->list : given_; }
  // Takes the result of that run, and returns it for the user.
  absl::Status Finish(absl::Status status, WriteAnswer* answer) const;

 private:
  struct Limited {
    WriteList list;
    std::deque<std::string> filters;  // that the list refers to
  };

  const access::UserRights* const rights_;  // null: there is no user
  const WriteList& given_;
  std::optional<Limited> limited_;
};

}  // namespace terrane::proxy
