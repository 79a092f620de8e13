// Writes the results of a pipeline that ends with $out or $merge.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "common/base/random.h"
#include "document/pipeline/output.h"
#include "net/frames/call.h"
#include "proxy/pipeline/pipeline_context.h"
#include "terrane/v1/documents.pb.h"

namespace terrane::proxy {

// Use it on the strand only, one function at a time. `done` is called on the strand, perhaps during the call.
class PipelineWriter {
 public:
  // `context` and `output` must outlive the writer.
  static std::unique_ptr<PipelineWriter> ForOut(const PipelineContext* context, const query::Output* output);
  static std::unique_ptr<PipelineWriter> ForMerge(const PipelineContext* context, const query::Output* output,
                                                  int64_t now_ms);
  PipelineWriter(const PipelineWriter&) = delete;
  PipelineWriter& operator=(const PipelineWriter&) = delete;
  virtual ~PipelineWriter() = default;

  // Checks the target, and prepares what the writes need.
  virtual void Open(const frames::Done& done) = 0;
  virtual void Write(std::vector<std::string> results, const frames::Done& done) = 0;
  // Must be called in any case. `outcome` is that of the pipeline so far; `done` gets the final one.
  virtual void Close(const absl::Status& outcome, const frames::Done& done) = 0;

  const std::string& target() const { return target_; }

 protected:
  PipelineWriter(const PipelineContext* context, const query::Output& output)
      : context_(*context), target_(output.target.FullName(context->collection)) {}

  // Takes the name from an open transaction that has created a collection with it.
  void MakeWay(const std::string& name, const frames::Done& done);
  // Sets collection_; null if there is none with this name.
  void Find(const std::string& name, const frames::Done& done);
  // Creates an unsharded collection unless it exists, and sets collection_. `step`: as in the request.
  void Create(const std::string& name, const frames::Done& done, uint64_t step = 0);

  // Calls then(status, response) with the answer of the metadata service.
  template <typename Response, typename Request, typename Then>
  void Administer(Request request, Then then) {
    if constexpr (requires { request.set_request_id(""); }) request.set_request_id(NewUniqueBytes());
    const auto call = std::make_shared<std::pair<Request, Response>>(std::move(request), Response());
    const auto answered = [call, then = std::move(then)](const absl::Status& status) { then(status, call->second); };
    context_.statement.environment->administer(call->first, &call->second, context_.strand->Await(answered));
  }

  // Runs all operations on collection_, in any order. Unless the status is an error, there is a result for each one.
  using Written = std::function<void(const absl::Status&, const std::vector<v1::BulkResult>&)>;
  void RunOperations(std::vector<v1::BulkOperation> operations, Written then);

  const PipelineContext& context_;
  const std::string target_;
  std::shared_ptr<const OpenCollection> collection_;  // to which it writes

 private:
  std::string name_;  // of collection_
  struct Bulk;
  void ContinueBulk(const std::shared_ptr<Bulk>& bulk);
};

}  // namespace terrane::proxy
