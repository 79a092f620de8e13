// The text of a MongoDB connection string, and the names that its servers keep for themselves. Pure.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace terrane::tools {

bool IsMongoUri(std::string_view text);

// Removes the options that drivers know and libmongoc refuses, and returns their names. They tune an application, and
// change nothing that is read. Unknown names stay, because one may be a misspelt `tls`.
std::vector<std::string> RemoveOptionsOfApplications(std::string* uri);

// REQUIRES: a connection has accepted the URI.
std::string WithoutPassword(const std::string& uri);

bool IsServerDatabase(std::string_view name);
// The server keeps views, time series and its profile in these. Views and time series are also listed by themselves.
bool IsServerCollection(std::string_view name);

}  // namespace terrane::tools
