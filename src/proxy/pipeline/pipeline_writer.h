// Writes the results of a pipeline that ends with $out or $merge.
#pragma once

#include <memory>
#include <string>
#include <tuple>
#include <vector>

#include "common/base/random.h"
#include "document/pipeline/output.h"
#include "proxy/pipeline/pipeline_context.h"
#include "terrane/v1/cluster.pb.h"
#include "terrane/v1/documents.pb.h"

namespace terrane::proxy {

// One task at a time.
class PipelineWriter {
 public:
  // `context` and `output` must outlive the writer.
  static std::unique_ptr<PipelineWriter> ForOut(const PipelineContext* context, const query::Output* output);
  static std::unique_ptr<PipelineWriter> ForMerge(const PipelineContext* context, const query::Output* output,
                                                  int64_t now_ms);
  PipelineWriter(const PipelineWriter&) = delete;
  virtual ~PipelineWriter() = default;

  // Checks the target, and prepares what the writes need.
  virtual Task<> Open() = 0;
  // Call it on the executor.
  virtual Task<> Write(std::vector<std::string> results) = 0;
  // Must be called in any case. `outcome` is that of the pipeline so far. Returns the final one.
  virtual Task<> Close(absl::Status outcome) { co_return outcome; }

  const std::string& target() const { return target_; }

 protected:
  PipelineWriter(const PipelineContext* context, const query::Output& output)
      : context_(*context), target_(output.target.FullName(context->collection)) {}

  // Takes the target's name from an open transaction that has created a collection with it.
  Task<> MakeWay();
  // Sets collection_; null if there is none with this name.
  Task<> Find(const std::string& name);
  // Creates an unsharded collection unless it exists, and sets collection_. `request` may have its other fields.
  Task<> Create(const std::string& name, v1::CreateUnshardedRequest request = {});
  Task<absl::StatusOr<std::vector<v1::Index>>> IndexesOf(const std::string& name);

  // Asks the metadata service.
  template <typename Response, typename Request>
  Task<> Administer(Request& request, Response* response = nullptr) {
    if constexpr (requires { request.set_request_id(""); }) request.set_request_id(NewUniqueBytes());
    std::ignore = co_await context_.show_life();  // the writer must clean up also when its client has gone
    Response unused;
    co_return co_await Callback(
        [&](auto then) { context_.environment().administer(request, response != nullptr ? response : &unused, then); });
  }

  // Runs all operations on collection_, in any order, and has a result for each one. Ends on the executor.
  Task<absl::StatusOr<std::vector<v1::BulkResult>>> RunOperations(v1::BulkWriteRequest& bulk);

  const PipelineContext& context_;
  const std::string target_;
  std::shared_ptr<const OpenCollection> collection_;  // to which it writes

 private:
  std::string name_;  // of collection_
};

}  // namespace terrane::proxy
