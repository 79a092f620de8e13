// Messages that calls in and outside of transactions share. Internal to src/client.
#pragma once

#include "client/client.h"

namespace terrane::client {

inline v1::FindAndModifyRequest FindAndModifyRequestOf(std::string_view collection, std::string_view filter,
                                                       const DocumentChange& change,
                                                       const FindAndModifyOptions& options) {
  v1::FindAndModifyRequest request;
  request.set_collection(std::string(collection));
  request.set_filter(std::string(filter));
  switch (change.kind) {
    case DocumentChange::Kind::kUpdate:
      request.set_update(change.document);
      break;
    case DocumentChange::Kind::kReplace:
      request.set_replacement(change.document);
      break;
    case DocumentChange::Kind::kDelete:
      request.set_remove(true);
      break;
  }
  request.set_return_new(options.return_new);
  request.set_projection(options.projection);
  request.set_sort(options.sort);
  request.set_upsert(options.upsert);
  request.set_durable(options.call.durable);
  return request;
}

inline FindAndModifyResult FindAndModifyResultOf(v1::FindAndModifyResponse response) {
  FindAndModifyResult result{std::nullopt, response.matched(), response.modified(), response.deleted(),
                             response.upserted_id()};
  if (response.found()) result.document = std::move(*response.mutable_document());
  return result;
}

}  // namespace terrane::client
