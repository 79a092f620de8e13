// Reads the operators of an update.
#include <algorithm>

#include "common/base/error_kind.h"
#include "common/base/status.h"
#include "document/search/meta.h"
#include "document/update/update_plan.h"
#include "document/work_meter.h"

namespace terrane::document {
namespace {

using ActionKind = UpdateAction::Kind;

constexpr std::pair<std::string_view, ActionKind> kOperators[] = {
    {"$set", ActionKind::kSet},
    {"$setOnInsert", ActionKind::kSetOnInsert},
    {"$unset", ActionKind::kUnset},
    {"$inc", ActionKind::kInc},
    {"$mul", ActionKind::kMul},
    {"$min", ActionKind::kMin},
    {"$max", ActionKind::kMax},
    {"$bit", ActionKind::kBit},
    {"$rename", ActionKind::kRename},
    {"$push", ActionKind::kPush},
    {"$addToSet", ActionKind::kAddToSet},
    {"$pop", ActionKind::kPop},
    {"$pull", ActionKind::kPull},
    {"$pullAll", ActionKind::kPullAll},
    {"$currentDate", ActionKind::kCurrentDate},
};

template <typename... Args>
absl::Status WrongOperand(const UpdateAction& action, Args&&... args) {
  return InvalidArgument(action.op, " of field '", action.path, "'", std::forward<Args>(args)...);
}

// Reads 1, -1, or the fields of an order.
absl::Status ParseSort(ValueView operand, UpdateAction* action) {
  ElementOrder& order = action->sort.emplace();
  if (operand.type() == Type::kDocument) {
    if (MetaUsedBy(operand.AsDocument()).any()) return InvalidArgument("$sort of $push cannot have $meta");
    absl::StatusOr<SortOrder> fields = SortOrder::Parse(operand.AsDocument());
    if (!fields.ok()) return WrongOperand(*action, ": $sort: ", MessageOf(fields.status()));
    order.by_fields = true;
    order.fields = *std::move(fields);
    return absl::OkStatus();
  }
  const int64_t direction = operand.ToInt64().value_or(0);
  if (direction != 1 && direction != -1) {
    return WrongOperand(*action, ": $sort needs 1, -1 or an order of fields, such as {count: -1}");
  }
  order.descending = direction == -1;
  return absl::OkStatus();
}

// Reads an option of $push. Only $each is one of $addToSet too.
absl::Status ParseOption(const Field& option, UpdateAction* action) {
  const bool push = action->kind == ActionKind::kPush;
  if (option.name == "$each") {
    if (option.value.type() != Type::kArray)
      return WithKind(WrongOperand(*action, ": $each needs an array"), push ? ErrorKind::kNone : ErrorKind::kWrongType);
    for (const Field& element : Fields(option.value.AsDocument())) action->elements.emplace_back(element.value);
    return absl::OkStatus();
  }
  if (push && option.name == "$sort") return ParseSort(option.value, action);
  if (push && (option.name == "$position" || option.name == "$slice")) {
    const std::optional<int64_t> number = option.value.ToInt64();
    if (!number) return WrongOperand(*action, ": ", option.name, " needs a whole number");
    (option.name == "$slice" ? action->slice : action->position) = number;
    return absl::OkStatus();
  }
  return WrongOperand(*action, ": ", option.name, " is not supported");
}

// Reads a value, or {$each: [..]} with options.
absl::Status ParseElements(ValueView operand, UpdateAction* action) {
  if (operand.type() != Type::kDocument || !FindDirect(operand.AsDocument(), "$each")) {
    action->elements.emplace_back(operand);
    return absl::OkStatus();
  }
  for (const Field& option : Fields(operand.AsDocument())) {
    if (FindDirect(operand.AsDocument(), option.name)->bytes().data() != option.value.bytes().data()) {
      return WrongOperand(*action, ": ", option.name, " is there twice");
    }
    TERRANE_RETURN_IF_ERROR(ParseOption(option, action));
  }
  return absl::OkStatus();
}

// To encode each value once is far cheaper than to compare the values themselves, above all with a collation.
std::vector<Value> SortedElements(ValueView array, Collation collation) {
  std::vector<std::pair<std::string, ValueView>> keyed;
  for (const Field& element : Fields(array.AsDocument()))
    keyed.emplace_back(collation.EncodeKey(element.value), element.value);
  std::ranges::stable_sort(keyed, {}, &std::pair<std::string, ValueView>::first);
  std::vector<Value> elements;
  elements.reserve(keyed.size());
  for (const auto& [key, value] : keyed) elements.emplace_back(value);
  return elements;
}

absl::Status ParseBits(ValueView operand, UpdateAction* action) {
  using Op = BitStep::Op;
  if (operand.type() != Type::kDocument || Fields(operand.AsDocument()).begin() == std::default_sentinel) {
    return WrongOperand(*action, " needs an object such as {or: 4}");
  }
  for (const Field& step : Fields(operand.AsDocument())) {
    if (step.name != "and" && step.name != "or" && step.name != "xor") {
      return WrongOperand(*action, " knows and, or and xor, not '", step.name, "'");
    }
    if (step.value.type() != Type::kInt32 && step.value.type() != Type::kInt64) {
      return WrongOperand(*action, ": '", step.name, "' needs an int or a long, not a value of type ",
                          TypeName(step.value.type()));
    }
    const Op op = step.name == "and" ? Op::kAnd : step.name == "or" ? Op::kOr : Op::kXor;
    action->bits.push_back({.op = op, .number = Value(step.value)});
  }
  return absl::OkStatus();
}

absl::Status ParseCurrentDate(ValueView operand, UpdateAction* action) {
  if (operand.type() == Type::kBool) return absl::OkStatus();
  std::optional<ValueView> type;
  if (operand.type() == Type::kDocument) type = FindDirect(operand.AsDocument(), "$type");
  if (type && type->type() == Type::kString) {
    if (type->AsString() == "date") return absl::OkStatus();
    if (type->AsString() == "timestamp") {
      action->kind = ActionKind::kCurrentTimestamp;
      return absl::OkStatus();
    }
  }
  return WrongOperand(*action, " needs true, {$type: \"date\"} or {$type: \"timestamp\"}");
}

// Checks the operand of an operator.
absl::Status ParseOperand(ValueView operand, UpdateAction* action) {
  switch (action->kind) {
    case ActionKind::kInc:
    case ActionKind::kMul:
      if (operand.IsNumber()) break;
      return Invalid(ErrorKind::kWrongType, "cannot ", action->op, " field '", action->path, "' with a value of type ",
                     TypeName(operand.type()));
    case ActionKind::kRename:
      if (operand.type() != Type::kString) {
        return WrongOperand(*action, " needs the new name as a string");
      }
      action->source = action->path;
      action->path = std::string(operand.AsString());
      if (action->path.find('\0') != action->path.npos) return InvalidArgument("$rename: the new name holds NUL");
      return CheckUpdatePath(action->op, action->path, /*positional=*/false);
    case ActionKind::kPush:
    case ActionKind::kAddToSet:
      return ParseElements(operand, action);
    case ActionKind::kPop: {
      const int64_t end = operand.ToInt64().value_or(0);
      if (end != 1 && end != -1) return WithKind(WrongOperand(*action, " needs 1 or -1"), ErrorKind::kBadSyntax);
      action->from_front = end == -1;
      break;
    }
    case ActionKind::kPull: {
      absl::StatusOr<Filter> filter = Filter::ParseForElements(operand, &action->collation);
      if (!filter.ok()) return Annotate(filter.status(), StrCat("$pull of field '", action->path, "'"));
      action->filter = *std::move(filter);
      break;
    }
    case ActionKind::kPullAll:
      if (operand.type() != Type::kArray) return WrongOperand(*action, " needs an array");
      action->elements = SortedElements(operand, action->collation);
      break;
    case ActionKind::kBit:
      return ParseBits(operand, action);
    case ActionKind::kCurrentDate:
    case ActionKind::kCurrentTimestamp:
      return ParseCurrentDate(operand, action);
    case ActionKind::kSet:
    case ActionKind::kSetOnInsert:
    case ActionKind::kUnset:
    case ActionKind::kMin:
    case ActionKind::kMax:
      break;
  }
  return absl::OkStatus();
}

// The part of the path before the first one that stands for elements of an array. A shard key field at or below it may
// change.
std::string PathBeforeElements(const std::string& path) {
  return path.substr(0, path.find(".$"));
}

}  // namespace

absl::Status ParseOperator(const Field& op, UpdatePlan* plan) {
  const auto known = std::ranges::find(kOperators, op.name, &std::pair<std::string_view, ActionKind>::first);
  if (known == std::end(kOperators)) {
    if (op.name.starts_with("$"))
      return Invalid(ErrorKind::kBadSyntax, "update operator ", op.name, " is not supported");
    return Invalid(ErrorKind::kBadSyntax, "field '", op.name, "' is mixed with update operators; use $set for it");
  }
  if (op.value.type() != Type::kDocument) {
    return Invalid(ErrorKind::kBadSyntax, op.name, " needs an object, not a value of type ", TypeName(op.value.type()));
  }
  const bool positional = known->second != ActionKind::kRename;
  for (const Field& field : Fields(op.value.AsDocument())) {
    // A new document may get a name that begins with $. ApplyActions refuses that for others.
    const bool sets = known->second == ActionKind::kSet || known->second == ActionKind::kSetOnInsert;
    const bool is_for_upsert = sets && field.name.size() > 1 && field.name[0] == '$' && field.name[1] != '[' &&
                               CheckUpdatePath(op.name, field.name.substr(1), /*positional=*/false).ok();
    if (!is_for_upsert) TERRANE_RETURN_IF_ERROR(CheckUpdatePath(op.name, field.name, positional));
    UpdateAction action{.kind = known->second,
                        .op = std::string(op.name),
                        .path = std::string(field.name),
                        .operand = Value(field.value),
                        .collation = plan->collation};
    TERRANE_RETURN_IF_ERROR(ParseOperand(field.value, &action));
    plan->uses_match |= action.path.ends_with(".$") || action.path.find(".$.") != action.path.npos;
    plan->paths.push_back(PathBeforeElements(action.path));
    if (!action.source.empty()) plan->paths.push_back(action.source);
    WorkMeter::Check();
    plan->actions.push_back(std::move(action));
  }
  return absl::OkStatus();
}

}  // namespace terrane::document
