#include "proxy/mongo/read/expression_errors.h"

#include "document/filter/expression_errors.h"
#include "document/search/meta.h"

namespace terrane::mongo {
namespace {

std::string SearchesWithErrors(std::string_view stages);

// Returns the new operand of a stage.
std::string StageWithErrors(std::string_view name, std::string_view operand) {
  if (name == "$match" && (document::FilterHas(operand, "$text") || FindDirect(operand, document::kWithMetaOperator)))
    return document::FailingOnErrors(operand);
  Builder changed;
  for (const Field& field : Fields(operand)) {
    const bool has_stages =
        name == "$facet" || ((name == "$lookup" || name == "$unionWith") && field.name == "pipeline");
    if (has_stages && field.value.type() == Type::kArray) {
      changed.AppendArray(field.name, SearchesWithErrors(field.value.AsDocument()));
    } else if (name == "$geoNear" && field.name == "query" && field.value.type() == Type::kDocument) {
      changed.AppendDocument(field.name, document::FailingOnErrors(field.value.AsDocument()));
    } else {
      changed.AppendElement(field.element);
    }
  }
  return changed.Finish();
}

// Leaves mistakes to the parser of pipelines.
std::string SearchesWithErrors(std::string_view stages) {
  ArrayBuilder all;
  for (const Field& stage : Fields(stages)) {
    if (stage.value.type() != Type::kDocument) return std::string(stages);
    Builder changed;
    for (const Field& field : Fields(stage.value.AsDocument())) {
      if (field.value.type() == Type::kDocument) {
        changed.AppendDocument(field.name, StageWithErrors(field.name, field.value.AsDocument()));
      } else {
        changed.AppendElement(field.element);
      }
    }
    all.Add(changed);
  }
  return all.Finish();
}

}  // namespace

std::string FilterWithErrors(const Command& command, std::string filter) {
  if (document::FilterHas(filter, "$expr") && command.FollowsMongoDb()) return document::FailingOnErrors(filter);
  return filter;
}

void AskForErrors(const Command& command, Writes* writes) {
  const auto ask = [&command](auto* write) {
    write->set_filter(FilterWithErrors(command, std::move(*write->mutable_filter())));
  };
  for (v1::BulkOperation& statement : writes->statements) {
    if (statement.has_update()) ask(statement.mutable_update());
    if (statement.has_replace()) ask(statement.mutable_replace());
    if (statement.has_remove()) ask(statement.mutable_remove());
  }
}

std::string PipelineWithErrors(const Command& command, std::string_view stages) {
  const bool may_fail = stages.find("$expr") != std::string_view::npos;
  return may_fail && command.FollowsMongoDb() ? SearchesWithErrors(stages) : std::string(stages);
}

}  // namespace terrane::mongo
