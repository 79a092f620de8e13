#include "document/pipeline/flow.h"

#include <utility>

#include "common/base/status.h"
#include "document/limits.h"
#include "document/pipeline/source.h"
#include "document/work_meter.h"

namespace terrane::query {

struct Flow::Parts {
  Parts(const Pipeline& pipeline, RunSettings settings, FlowHost* host, const MemoryCollections* collections)
      : label(pipeline.steps().empty() ? "pipeline" : pipeline.steps().back().label),
        state{.run = RunState(pipeline, std::move(settings)), .host = host, .collections = collections},
        results(OpenPipeline(pipeline, "", &state)) {}

  const std::string label;
  FlowState state;
  const std::unique_ptr<Source> results;
};

Flow::Flow(const Pipeline& pipeline, RunSettings settings, FlowHost* host)
    : parts_(std::make_unique<Parts>(pipeline, std::move(settings), host, nullptr)) {}

Flow::Flow(const Pipeline& pipeline, RunSettings settings, const MemoryCollections* collections)
    : parts_(std::make_unique<Parts>(pipeline, std::move(settings), nullptr, collections)) {}

Flow::~Flow() = default;

absl::StatusOr<Pulled> Flow::Pull(std::string* document) {
  return document::Metered([&]() -> absl::StatusOr<Pulled> {
    TERRANE_ASSIGN_OR_RETURN(const Pulled pulled, parts_->results->Pull(document));
    if (pulled != Pulled::kDocument || document->size() <= document::kMaxDocumentBytes) return pulled;
    return InvalidArgument(parts_->label, ": a result has ", document->size(), " bytes, the limit is ",
                           document::kMaxDocumentBytes);
  });
}

int64_t Flow::memory_bytes() const {
  return parts_->state.run.memory_bytes;
}

}  // namespace terrane::query
