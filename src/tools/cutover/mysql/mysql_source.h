// MySQL or MariaDB as the source of a cutover.
#pragma once

#include <memory>

#include "tools/cutover/source_link.h"
#include "tools/relational/mapping.h"

namespace terrane::cutover {

// `terrane` must outlive the source. Does not connect yet.
std::unique_ptr<Source> MakeMysqlSource(client::Client& terrane, relational::Mapping mapping);

}  // namespace terrane::cutover
