// The version of this program. A library of its own (`version`), so that only this is built again when the commit
// changes.
#pragma once

#include <string>

namespace terrane {

// "0.1.0"
std::string VersionNumber();
// The commit from which it was built: 12 hex digits, followed by "+" if files were changed; "unknown" without git.
std::string GitCommit();
// "terrane-shard 0.1.0 (commit 0123456789ab)", for --version.
std::string VersionLine(const std::string& program);

}  // namespace terrane
