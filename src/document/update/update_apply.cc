// What the update operators do to one value. See update_arrays.cc for those of arrays.
#include <limits>

#include "common/base/error_kind.h"
#include "common/base/status.h"
#include "document/builder.h"
#include "document/decimal_arithmetic.h"
#include "document/update/update_plan.h"

namespace terrane::document {
namespace {

using Node = UpdateTree::Node;
using ActionKind = UpdateAction::Kind;

absl::Status WrongType(ValueView value) {
  return InvalidArgument("it is of type ", TypeName(value.type()));
}

double ToDouble(ValueView number) {
  return number.type() == Type::kDouble ? number.AsDouble() : static_cast<double>(number.AsInt64());
}

bool IsInteger(ValueView value) {
  return value.type() == Type::kInt32 || value.type() == Type::kInt64;
}

// Two ints give an int, or a long if the result does not fit. A long that overflows is an error. With a double the
// result is a double, and with a decimal it is a decimal.
absl::StatusOr<Value> Calculate(const UpdateAction& action, ValueView old) {
  const ValueView operand = action.operand;
  const bool add = action.kind == ActionKind::kInc;
  if (old.type() == Type::kDecimal128 || operand.type() == Type::kDecimal128) {
    const Decimal128 left = ToDecimal(old), right = ToDecimal(operand);
    return Value::Decimal(add ? Add(left, right) : Multiply(left, right));
  }
  if (old.type() == Type::kDouble || operand.type() == Type::kDouble) {
    return Value::Double(add ? ToDouble(old) + ToDouble(operand) : ToDouble(old) * ToDouble(operand));
  }
  int64_t result = 0;
  const bool overflow = add ? __builtin_add_overflow(old.AsInt64(), operand.AsInt64(), &result)
                            : __builtin_mul_overflow(old.AsInt64(), operand.AsInt64(), &result);
  if (overflow) return InvalidArgument("the result does not fit into a 64-bit integer");
  const bool ints = old.type() == Type::kInt32 && operand.type() == Type::kInt32;
  const bool fits = result >= std::numeric_limits<int32_t>::min() && result <= std::numeric_limits<int32_t>::max();
  return ints && fits ? Value::Int32(static_cast<int32_t>(result)) : Value::Int64(result);
}

// The result is a long if one of the numbers is.
Value ApplyBits(const std::vector<BitStep>& steps, ValueView old) {
  int64_t bits = old.AsInt64();
  bool is_long = old.type() == Type::kInt64;
  for (const BitStep& step : steps) {
    const int64_t number = step.number.view().AsInt64();
    is_long |= step.number.type() == Type::kInt64;
    bits = step.op == BitStep::Op::kAnd ? bits & number : step.op == BitStep::Op::kOr ? bits | number : bits ^ number;
  }
  return is_long ? Value::Int64(bits) : Value::Int32(static_cast<int32_t>(bits));
}

}  // namespace

absl::Status ChangeValue(const UpdateAction& action, const UpdateSetting& setting, UpdateTree* tree, Node* node) {
  switch (action.kind) {
    case ActionKind::kInc:
    case ActionKind::kMul: {
      if (!node->value.IsNumber()) return WithKind(WrongType(node->value), ErrorKind::kWrongType);
      TERRANE_ASSIGN_OR_RETURN(Value result, Calculate(action, node->value));
      // An equal result keeps the sign of a zero, and the digits of a decimal.
      if (result.type() != node->value.type() || !Equal(result, node->value))
        tree->AssignOwned(node, std::move(result));
      break;
    }
    case ActionKind::kBit:
      if (!IsInteger(node->value)) return WrongType(node->value);
      tree->AssignOwned(node, ApplyBits(action.bits, node->value));
      break;
    case ActionKind::kMin:
    case ActionKind::kMax: {
      const int order = action.collation.Compare(action.operand, tree->Current(*node));
      if (action.kind == ActionKind::kMin ? order < 0 : order > 0) UpdateTree::Assign(node, action.operand);
      break;
    }
    case ActionKind::kCurrentDate:
      tree->AssignOwned(node, Value::Date(setting.wall_ms));
      break;
    case ActionKind::kCurrentTimestamp:
      tree->AssignOwned(node, setting.next_timestamp
                                  ? setting.next_timestamp()
                                  : Value::Timestamp(static_cast<uint32_t>(setting.wall_ms / 1000), 1));
      break;
    case ActionKind::kPush:
    case ActionKind::kAddToSet:
    case ActionKind::kPop:
    case ActionKind::kPull:
    case ActionKind::kPullAll:
      if (!UpdateTree::IsArray(*node))
        return WithKind(WrongType(node->value),
                        action.kind == ActionKind::kPop ? ErrorKind::kWrongType : ErrorKind::kNone);
      ChangeArray(action, tree, node);
      break;
    case ActionKind::kSet:
    case ActionKind::kSetOnInsert:
    case ActionKind::kUnset:
    case ActionKind::kRename:
      UpdateTree::Assign(node, action.operand);
      break;
  }
  return absl::OkStatus();
}

bool MakeValue(const UpdateAction& action, const UpdateSetting& setting, UpdateTree* tree, Node* node) {
  switch (action.kind) {
    case ActionKind::kUnset:
    case ActionKind::kRename:
    case ActionKind::kPop:
    case ActionKind::kPull:
    case ActionKind::kPullAll:
      return false;
    case ActionKind::kMul:
      tree->AssignOwned(node, *Calculate(action, Value::Int32(0)));  // 0 cannot overflow
      return true;
    case ActionKind::kBit:
      tree->AssignOwned(node, ApplyBits(action.bits, Value::Int32(0)));
      return true;
    case ActionKind::kPush:
    case ActionKind::kAddToSet:
      tree->AssignOwned(node, Value::Array(Builder().Finish()));
      ChangeArray(action, tree, node);
      return true;
    case ActionKind::kCurrentDate:
    case ActionKind::kCurrentTimestamp:
      return ChangeValue(action, setting, tree, node).ok();
    case ActionKind::kSet:
    case ActionKind::kSetOnInsert:
    case ActionKind::kInc:
    case ActionKind::kMin:
    case ActionKind::kMax:
      UpdateTree::Assign(node, action.operand);
      return true;
  }
  return false;
}

}  // namespace terrane::document
