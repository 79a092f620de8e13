// The requests of applications. The same code serves gRPC and frames. It never blocks.
#pragma once

#include <memory>
#include <string_view>

#include "net/frames/methods.h"
#include "proxy/read/find_stream.h"
#include "terrane/v1/documents.pb.h"
#include "terrane/v1/shard.pb.h"

namespace terrane::proxy {

struct StatementEnvironment;
struct WriteAnswer;
struct WriteList;

// After the name of a database, it stands for no collection. A pipeline over it must begin with $documents.
inline constexpr std::string_view kWithoutCollection = ".$cmd.aggregate";

// Thread-safe. Call, request and response or stream must live until `done` is called.
class DocumentHandlers {
 public:
  // `environment` must outlive this object.
  explicit DocumentHandlers(const StatementEnvironment* environment) : environment_(environment) {}
  const StatementEnvironment& environment() const { return *environment_; }

  void Find(const frames::Call& call, const v1::FindRequest* request, FindStream* stream, frames::Done done) const;
  void Aggregate(const frames::Call& call, const v1::AggregateRequest* request, FindStream* stream,
                 frames::Done done) const;
  void Explain(const frames::Call& call, const v1::ExplainRequest* request, v1::ExplainResponse* response,
               frames::Done done) const;
  void Distinct(const frames::Call& call, const v1::DistinctRequest* request, v1::DistinctResponse* response,
                frames::Done done) const;
  // Any write (write/list_run.h). The writes below are its forms in the API.
  void Write(const frames::Call& call, const WriteList* list, WriteAnswer* answer, frames::Done done) const;
  void Insert(const frames::Call& call, const v1::InsertRequest* request, v1::InsertResponse* response,
              frames::Done done) const;
  void FindOne(const frames::Call& call, const v1::FindOneRequest* request, v1::FindOneResponse* response,
               frames::Done done) const;
  void Update(const frames::Call& call, const v1::UpdateRequest* request, v1::UpdateResponse* response,
              frames::Done done) const;
  void Replace(const frames::Call& call, const v1::ReplaceRequest* request, v1::UpdateResponse* response,
               frames::Done done) const;
  void Delete(const frames::Call& call, const v1::DeleteRequest* request, v1::DeleteResponse* response,
              frames::Done done) const;
  void UpdateMany(const frames::Call& call, const v1::UpdateManyRequest* request, v1::UpdateManyResponse* response,
                  frames::Done done) const;
  void DeleteMany(const frames::Call& call, const v1::DeleteManyRequest* request, v1::DeleteManyResponse* response,
                  frames::Done done) const;
  void FindAndModify(const frames::Call& call, const v1::FindAndModifyRequest* request,
                     v1::FindAndModifyResponse* response, frames::Done done) const;
  void BulkWrite(const frames::Call& call, const v1::BulkWriteRequest* request, v1::BulkWriteResponse* response,
                 frames::Done done) const;
  void Count(const frames::Call& call, const v1::CountRequest* request, v1::CountResponse* response,
             frames::Done done) const;

  // Makes all but Find, Aggregate, Explain and Distinct available in frames. This object must outlive `methods`.
  void AddTo(frames::Methods* methods) const;

  // Asks the shard that the request's route names.
  void CountCopies(const frames::Call& call, const v1::CountCopiesRequest* request, v1::CountCopiesResponse* response,
                   frames::Done done) const;

 private:
  // Opens the collection, then calls fn(StatementContext, Done).
  template <typename Fn>
  void Open(const frames::Call& call, std::string_view collection, frames::Done done, Fn fn) const;
  // Opens the collection, then awaits run(StatementContext, request, response).
  template <typename Request, typename Response, typename Run>
  void ReadBy(const frames::Call& call, const Request* request, Response* response, frames::Done done, Run run) const;
  template <typename Request, typename Response>
  void WriteBy(const frames::Call& call, const Request* request, Response* response, frames::Done done) const;

  const StatementEnvironment* const environment_;
};

}  // namespace terrane::proxy
