// Finds out how a connection to MySQL must be encrypted. libmariadb ignores MySQL's `ssl-mode` in an option file.
#pragma once

#include "absl/status/statusor.h"
#include "tools/relational/address.h"

namespace terrane::cutover {

// The last five are the values of `ssl-mode`, from weak to strong.
enum class TlsMode { kUnset, kDisabled, kPreferred, kRequired, kVerifyCa, kVerifyIdentity };

// The address counts before its option file. kInvalidArgument names a wrong value.
absl::StatusOr<TlsMode> TlsModeOf(const relational::Address& address);

}  // namespace terrane::cutover
