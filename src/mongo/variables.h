// The option `let` of commands. Its variables are computed once, and their values take their places in expressions.
#pragma once

#include <map>
#include <set>
#include <string>
#include <string_view>

#include "mongo/command.h"

namespace terrane::mongo {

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
  Value InExpression(ValueView expression);
  // `op` defines variables of its own, which hide ours in one of its operands.
  Value InScope(std::string_view op, ValueView operands);
  Value InText(ValueView text);

  Arguments& arguments_;
  std::map<std::string, Value, std::less<>> values_;
  std::multiset<std::string_view> hidden_;  // the variables of the enclosing operators; empty between calls
  size_t added_bytes_ = 0;
};

}  // namespace terrane::mongo
