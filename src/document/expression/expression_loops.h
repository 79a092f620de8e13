// Internal: what $map, $filter, $reduce and $let have in common.
#pragma once

#include <initializer_list>
#include <optional>
#include <string_view>

#include "document/expression/expression_node.h"

namespace terrane::document::expression {

// nullopt: the value is an array. Otherwise the result: null or an error.
std::optional<Result> UnlessLoopable(const Call& call, const Operand& input);
// For a step that Evaluation::Step has refused.
absl::Status TooManySteps(const Call& call);

// Operands: the values of the variables, then the part that uses them.
Result EvaluateLet(const ExpressionNode& node, Evaluation* evaluation);
// Its first half.
absl::Status BindVariables(const ExpressionNode& let, Evaluation* evaluation);

// Parses a part in which the variables have a meaning, and adds it to the node.
absl::Status ParseWithVariables(NodeParser& parser, std::initializer_list<std::string_view> names, ValueView spec,
                                ExpressionNode* node);

}  // namespace terrane::document::expression
