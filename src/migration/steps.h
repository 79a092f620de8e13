// The steps that the coordinator sends to shards: the RPCs of v1::ShardMove as data. Pure.
#pragma once

#include <chrono>
#include <string>
#include <string_view>
#include <variant>

#include "terrane/v1/shard.pb.h"

namespace terrane::migration {

enum class StepKind {
  kPin,
  kPrepare,
  kImport,      // starts the import or asks about it; sent repeatedly
  kVerify,      // the same for the verification
  kSetIndexes,  // the same for the target's indexes
  kFence,
  kFenceReads,
  kComplete,
  kPassTime,  // brings the target past the time of the source's last read
  kOwn,
  kRelease,
  kEndAttemptSource,
  kEndAttemptTarget,
  kDropTarget,
  kDropSource,
  kGiveUp,
};
inline constexpr int kStepKinds = 16;

std::string_view NameOf(StepKind kind);

using StepRequest =
    std::variant<v1::PinStep, v1::PrepareStep, v1::ImportStep, v1::VerifyStep, v1::FenceStep, v1::FenceReadsStep,
                 v1::CompleteStep, v1::OwnStep, v1::ReleaseStep, v1::EndAttemptStep, v1::DropCopyStep,
                 v1::CreateChunkStep, v1::SplitChunkStep, v1::DropEmptyStep, v1::SetIndexesStep, v1::ReshardStep,
                 v1::ReadRekeyedRequest, v1::TakeBackStep, v1::GiveUpStep>;
using StepAnswer = std::variant<v1::StepResponse, v1::ImportStatus, v1::VerifyStatus, v1::IndexesStatus,
                                v1::ReshardAnswer, v1::RekeyedPage>;

struct Step {
  StepKind kind;
  std::string shard;
  StepRequest request;
  std::chrono::milliseconds timeout;
};

}  // namespace terrane::migration
