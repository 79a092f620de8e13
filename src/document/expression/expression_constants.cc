#include "document/expression/expression_constants.h"

#include <utility>

#include "common/base/error_kind.h"

namespace terrane::document::expression {
namespace {

// The only operand reads neither the document nor the statement, and no variables but its own.
Result EvaluateDeferred(const ExpressionNode& node, Evaluation* evaluation) {
  const Constants* constants = evaluation->constants();
  const std::optional<Value>* value = constants == nullptr ? nullptr : constants->ValueOf(node);
  if (value == nullptr) return (*node.operands[0])(evaluation);
  return *value ? Operand((*value)->view()) : Operand();
}

void CollectConstantParts(NodePtr* place, std::vector<const ExpressionNode*>* out) {
  ExpressionNode& node = **place;
  if (NodeParser::IsConstant(node)) {
    const ValueView value = node.constant ? node.constant->view() : ValueView();
    if (value.IsContainer() && value.bytes().size() >= Constants::kLeastBytes) out->push_back(&node);
  } else if (node.is_closed) {
    NodePtr deferred = NodeParser::Make(EvaluateDeferred);
    deferred->operands.push_back(std::move(*place));
    out->push_back(deferred.get());
    *place = std::move(deferred);
  } else {
    for (NodePtr& operand : node.operands) {
      if (operand != nullptr) CollectConstantParts(&operand, out);
    }
  }
}

}  // namespace

const std::optional<Value>* Constants::ValueOf(const ExpressionNode& deferred) const {
  const auto found = values_.find(&deferred);
  return found == values_.end() ? nullptr : found->second.get();
}

ContainerTables* Constants::TablesOf(std::string_view container) const {
  if (container.size() < kLeastBytes) return nullptr;
  const auto found = tables_.find(container.data());
  return found == tables_.end() ? nullptr : found->second.get();
}

// An error stays where it is: perhaps no document needs the part.
absl::Status Constants::Compute(const ExpressionNode& deferred) {
  if (computed_bytes_ > kMaxDocumentBytes) return absl::OkStatus();
  Evaluation evaluation(0, 0, collation_);
  const Result result = deferred(&evaluation);
  if (!result.ok()) return ErrorKindOf(result.status()) == ErrorKind::kNeedsWorker ? result.status() : absl::OkStatus();
  auto value = std::make_unique<std::optional<Value>>();
  if (*result) {
    computed_bytes_ += (*result)->bytes().size();
    AddTables(value->emplace(**result), kLeastBytes);
  }
  values_.emplace(&deferred, std::move(value));
  return absl::OkStatus();
}

void Constants::AddTables(ValueView value, size_t least_bytes) {
  const std::string_view bytes = value.bytes();
  if (!value.IsContainer() || bytes.size() < least_bytes) return;
  tables_.emplace(bytes.data(), std::make_unique<ContainerTables>(bytes.size()));
  if (bytes.size() <= ExpressionMemory::kLongBytes) return;
  for (const Field& part : Fields(bytes)) AddTables(part.value, ExpressionMemory::kLongBytes);
}

std::unique_ptr<ConstantsOfTree> ConstantsOfTree::Of(NodePtr* root) {
  // No operator reads a constant that stands alone.
  if (NodeParser::IsConstant(**root)) return nullptr;
  std::vector<const ExpressionNode*> nodes;
  CollectConstantParts(root, &nodes);
  if (nodes.empty()) return nullptr;
  auto constants = std::make_unique<ConstantsOfTree>();
  constants->nodes_ = std::move(nodes);
  return constants;
}

const Constants* ConstantsOfTree::Known(Collation collation) {
  const Constants* first = first_.load(std::memory_order_acquire);
  if (first == nullptr || first->collation() == collation) return first;
  const MutexLock lock(mutex_);
  for (const std::unique_ptr<const Constants>& one : all_) {
    if (one->collation() == collation) return one.get();
  }
  return nullptr;
}

absl::StatusOr<const Constants*> ConstantsOfTree::For(Collation collation) {
  if (const Constants* known = Known(collation)) return known;
  // Threads that come at the same time each prepare their own, so that none waits.
  auto made = std::make_unique<Constants>(collation);
  for (const ExpressionNode* node : nodes_) {
    if (node->constant) {
      made->AddTables(*node->constant, Constants::kLeastBytes);
    } else {
      TERRANE_RETURN_IF_ERROR(made->Compute(*node));
    }
  }
  const MutexLock lock(mutex_);
  all_.push_back(std::move(made));
  first_.store(all_.front().get(), std::memory_order_release);
  return all_.back().get();
}

}  // namespace terrane::document::expression
