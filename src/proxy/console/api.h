// The calls of the console's page. Most are methods of the gRPC API, with their messages in the JSON form of protobuf. The
// page is their only client, so they may change with it.
#pragma once

#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "proxy/server/entrance.h"

namespace terrane::console {

// `name` is that of a request without the word Request, such as "Status". Returns JSON. Blocks for up to ten seconds.
absl::StatusOr<std::string> CallApi(const proxy::Entrance& proxy, std::string_view name, const std::string& json,
                                    frames::Origin* origin);

}  // namespace terrane::console
