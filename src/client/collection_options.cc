#include "client/collection_options.h"

#include "common/base/status.h"
#include "common/limits/feature_level.h"
#include "document/collection_kind.h"
#include "net/rpc/any_method.h"

namespace terrane::client {
namespace {

absl::Status OptionIsTooNew() {
  return FailedPrecondition("this option needs feature level ", kVersion02Level,
                            ": run `terrane upgrade finish` when all processes have the new version");
}

}  // namespace

absl::Status CheckKnowsNewOptions(Client& client, const CallOptions& call) {
  const absl::StatusOr<v1::StatusResponse> status = client.Status(call);
  return status.ok() && !status->partial() && status->feature_level() < kVersion02Level ? OptionIsTooNew()
                                                                                        : absl::OkStatus();
}

absl::StatusOr<v1::ConfigureCollectionResponse> ConfigureCollection(Client& client,
                                                                    v1::ConfigureCollectionRequest request,
                                                                    const CallOptions& call) {
  const v1::IndexChange& index = request.index();
  if (document::HasKindOrExpiry(request.options()) || index.has_unique() || index.has_prepare_unique())
    TERRANE_RETURN_IF_ERROR(CheckKnowsNewOptions(client, call));
  rpc::FillRequestId(&request);
  v1::ConfigureCollectionResponse response;
  if (index.unique()) {
    v1::ConfigureCollectionRequest search = request;
    search.set_dry_run(true);
    do {
      TERRANE_RETURN_IF_ERROR(client.Administer(search, &response, call));
    } while (response.searching());
    if (request.dry_run()) return response;
  }
  TERRANE_RETURN_IF_ERROR(client.Administer(request, &response, call));
  if (document::HasKind(request.options()) && !document::HasKind(response.collection().options()))
    return OptionIsTooNew();
  return response;
}

}  // namespace terrane::client
