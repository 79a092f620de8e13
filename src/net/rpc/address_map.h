// Replaces addresses that this process connects to, for instance behind a tunnel, or in tests that put a faulty network
// in between. Addresses that the process tells others do not change. TLS still expects the certificate of the original
// address.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"

namespace terrane::rpc {

// Each entry is FROM=TO, both host:port. Call it before the first channel is made. Not thread-safe. kInvalidArgument:
// an entry is not of that form, or an address occurs twice.
absl::Status SetAddressMap(const std::vector<std::string>& entries);

// Returns TO for FROM, and any other address unchanged.
std::string MappedAddress(std::string_view address);

// Looks up the names of peers that this process may need later (frames/host_addresses.h). Does not block.
void PrepareAddresses(std::vector<std::string> endpoints);

}  // namespace terrane::rpc
