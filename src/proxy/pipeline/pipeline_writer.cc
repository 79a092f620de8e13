#include "proxy/pipeline/pipeline_writer.h"

#include "proxy/adapters/api_writes.h"
#include "proxy/transaction/step_owner.h"
#include "terrane/v1/cluster.pb.h"

namespace terrane::proxy {

struct PipelineWriter::Bulk {
  v1::BulkWriteRequest request;  // the operations that are left
  v1::BulkWriteResponse response;
  std::vector<v1::BulkResult> results;
  Written then;
};

void PipelineWriter::Find(const std::string& name, const frames::Done& done) {
  name_ = name;
  const auto opened = [this, done](const absl::StatusOr<std::shared_ptr<const OpenCollection>>& collection) {
    collection_ = collection.value_or(nullptr);
    done(IsNoSuchCollection(collection.status()) ? absl::OkStatus() : collection.status());
  };
  context_.statement.environment->catalog->Open(name, context_.deadline(), context_.strand->Await(opened));
}

void PipelineWriter::MakeWay(const std::string& name, const frames::Done& done) {
  const StatementEnvironment& environment = *context_.statement.environment;
  const auto map = environment.calls->table->Get();
  const routing::CollectionRoutes* const routes = map->FindCollection(name);
  if (!IsOfOpenTransaction(routes)) return done(absl::OkStatus());
  v1::CatalogStepRequest::Contest contest;
  contest.set_collection_id(routes->id.value());
  contest.set_wish(v1::CatalogStepRequest::Contest::USE);
  Contest(environment, contest, context_.deadline(), context_.strand->Await(done));
}

void PipelineWriter::Create(const std::string& name, const frames::Done& done, uint64_t step) {
  v1::CreateUnshardedRequest request;
  request.set_step(step);
  request.set_name(name);
  Administer<v1::CreateCollectionResponse>(request, [this, name, done](const absl::Status& created, const auto&) {
    if (!created.ok() && !absl::IsAlreadyExists(created)) return done(created);
    Find(name, [this, name, done](const absl::Status& found) {
      done(found.ok() && collection_ == nullptr ? Aborted("collection ", name, " was dropped at once") : found);
    });
  });
}

void PipelineWriter::RunOperations(std::vector<v1::BulkOperation> operations, Written then) {
  const auto bulk = std::make_shared<Bulk>();
  bulk->request.set_collection(name_);
  bulk->request.set_unordered(true);
  for (v1::BulkOperation& operation : operations) *bulk->request.add_operations() = std::move(operation);
  bulk->then = std::move(then);
  ContinueBulk(bulk);
}

// Each call takes new RetryIds of the proxy. So a request that it sends to a shard again has no second effect.
void PipelineWriter::ContinueBulk(const std::shared_ptr<Bulk>& bulk) {
  StatementContext statement = context_.statement;
  statement.SetCollection(collection_);
  statement.deadline = context_.deadline();
  statement.began = statement.clock().Now();
  const auto answered = [this, bulk](const absl::Status& status) {
    for (v1::BulkResult& result : *bulk->response.mutable_results()) bulk->results.push_back(std::move(result));
    const int next = bulk->response.next();
    if (!status.ok() || next == 0) return bulk->then(status, bulk->results);
    bulk->request.mutable_operations()->DeleteSubrange(0, next);
    bulk->response.Clear();
    ContinueBulk(bulk);
  };
  WhenEnded(RunRequest(std::move(statement), bulk->request, &bulk->response), context_.strand->Await(answered));
}

}  // namespace terrane::proxy
