// The service Transactions. The same code serves gRPC and frames. It never blocks.
#pragma once

#include <memory>

#include "net/frames/methods.h"
#include "proxy/transaction/transactions.h"
#include "terrane/v1/transactions.pb.h"

namespace grpc {
class Service;
}

namespace terrane::proxy {

// Thread-safe. Call, request and response must live until `done` is called.
class TransactionHandlers {
 public:
  // Both must outlive this object.
  TransactionHandlers(const StatementEnvironment* environment, Transactions* transactions)
      : environment_(environment), transactions_(transactions) {}

  void Run(const frames::Call& call, const v1::StatementRequest* request, v1::StatementResponse* response,
           frames::Done done) const;
  void Commit(const frames::Call& call, const v1::CommitRequest* request, v1::CommitResponse* response,
              frames::Done done) const;
  void Abort(const frames::Call& call, const v1::AbortRequest* request, v1::AbortResponse* response,
             frames::Done done) const;
  // atomic_batch.cc
  void Apply(const frames::Call& call, const v1::ApplyRequest* request, v1::ApplyResponse* response,
             frames::Done done) const;

  // This object must outlive the methods and the service.
  void AddTo(frames::Methods* methods) const;
  std::unique_ptr<grpc::Service> MakeService() const;

 private:
  const StatementEnvironment* const environment_;
  Transactions* const transactions_;
};

}  // namespace terrane::proxy
