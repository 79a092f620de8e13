// Internal: the stages for a series of steps, one behind the other.
//
// The chain keeps documents small. It leaves out the fields that no later step needs, and steps that change a document one
// after the other share the fields that they do not name (document/projection/shared_document.h). Each process decides
// that for its own steps, so no message shows it.
#pragma once

#include <memory>
#include <span>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "document/pipeline/stage.h"
#include "document/pipeline/step.h"
#include "document/projection/field_set.h"

namespace terrane::query {

class StageChain {
 public:
  // `last` gets the results, of which only the fields `later` are needed. It must outlive the chain, like `steps` and
  // `state`.
  StageChain(std::span<const Step> steps, const document::FieldSet& later, RunState* state, Stage* last);

  absl::Status Add(std::string_view document) { return first().Add(document); }
  bool wants_more() const { return first().wants_more(); }
  // Call it after each Add until it returns false. Each call passes on one document that has waited in a stage.
  absl::StatusOr<bool> Resume() {
    if (resuming_.empty()) return false;
    return ResumeOne();
  }

  // After the last Add: does one step of the remaining work.
  absl::Status Next();
  bool has_ended() const { return stages_.empty(); }

 private:
  Stage& first() const { return stages_.empty() ? *last_ : *stages_.back(); }
  absl::StatusOr<bool> ResumeOne();

  Stage* const last_;
  // Both have the last one first.
  std::vector<std::unique_ptr<Stage>> stages_;
  std::vector<Stage*> resuming_;  // those of a StagePlan
};

}  // namespace terrane::query
