// What the commands have in common that work on all of a collection.
#pragma once

#include <string>

#include "common/limits/collection_name.h"
#include "proxy/mongo/admin.h"

namespace terrane::mongo {

// A pipeline for all documents: those of a capped collection in the order of insertion, others by `_id`.
inline std::string StagesOfWholeCollection(const v1::CollectionOptions& options) {
  ArrayBuilder stages;
  if (!options.has_capped_bytes()) stages.Add(Object("$sort", Object("_id", 1)));
  return stages.Finish();
}

// Reads command.collection, and refreshes the routes. It may be missing, but must be no view and no time series.
inline Task ReadPlainCollection(Command& command) {
  command.ReadCollection();
  TERRANE_CO_RETURN_IF_ERROR(command.arguments.status());
  TERRANE_CO_RETURN_IF_ERROR(WithCode(CheckCollectionName(command.collection), Code::kInvalidNamespace));
  TERRANE_CO_RETURN_IF_ERROR(co_await RefreshRoutes(command));
  if (!KnownOptions(command)->has_time_series()) co_return RefuseView(command);
  co_return Error(Code::kCommandNotSupportedOnView, command.name, " is not for the time series ", command.collection);
}

}  // namespace terrane::mongo
