// The option `let` of commands. Its variables are computed once, and their values take their places in expressions.
#pragma once

#include <string>
#include <string_view>

#include "document/pipeline/variables.h"
#include "proxy/mongo/command.h"

namespace terrane::mongo {

// Whether it has `let`, or may use $$USER_ROLES or $$CLUSTER_TIME.
bool HasVariables(Command& command);
// Sets command.variables.
Task ComputeVariables(Command& command, std::string_view let);

// Pure.
class Variables {
 public:
  // `values`: the computed variables. Mistakes go to `arguments`, which must outlive this object.
  Variables(std::string_view values, Arguments* arguments);

  std::string InFilter(std::string_view filter);
  std::string InProjection(std::string_view projection);
  std::string InPipeline(std::string_view stages);

 private:
  std::string Checked(std::string bound);

  Arguments& arguments_;
  query::Variables values_;
};

}  // namespace terrane::mongo
