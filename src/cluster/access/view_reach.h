// A user may read a view without the right to read its sources. So that user must not put other documents under the name
// of a source. Pure.
#pragma once

#include <google/protobuf/message.h>

#include <functional>
#include <string>
#include <vector>

#include "cluster/access/needs.h"

namespace terrane::access {

// The collections of its database that a view reads; none for other names.
using ReadsOfView = std::function<std::vector<std::string>(const std::string&)>;

// For any command. If it renames a collection to such a source, or makes the source a view, it needs `find` on what the
// user's view would then show.
absl::Status CheckNewSourceOfView(const Grants& grants, const google::protobuf::Message& command,
                                  const ReadsOfView& reads_of_view, const Require& require);

}  // namespace terrane::access
