// Opens and closes Terrane to the application, by the roles of the users that the mapping names.
#pragma once

#include "client/client.h"
#include "relational/mapping.h"

namespace terrane::cutover {

// Gives the users readWrite or only read for the database. May be repeated. kFailedPrecondition: a user does not exist,
// or has another role that allows writes there.
absl::Status LetApplicationWrite(client::Client& terrane, const relational::Mapping& mapping, bool writes);

}  // namespace terrane::cutover
