// The forced way back to MySQL or MariaDB.
#pragma once

#include <memory>

#include "tools/cutover/forced_back.h"
#include "tools/cutover/mysql/connection.h"
#include "tools/relational/mapping.h"

namespace terrane::cutover {

std::unique_ptr<Fence> MakeMysqlFence(std::unique_ptr<Connection> mysql, const relational::Mapping& mapping);

}  // namespace terrane::cutover
