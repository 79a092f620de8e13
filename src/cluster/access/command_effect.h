// Whether an administrative command can have changed something. If not, the audit log may leave it out. Pure.
#pragma once

#include <google/protobuf/message.h>

#include "absl/status/status.h"
#include "cluster/access/grants.h"

namespace terrane::access {

// Of a command that succeeds.
enum class Effect {
  kNone,      // it only looks, or concerns only its user's own requests
  kOnce,      // the same command changes nothing more right afterwards
  kEachTime,  // or it hands out data
};

// `grants` are those of the command's user.
Effect EffectOf(const google::protobuf::Message& request, const Grants& grants);

// False: the command was refused. An unknown outcome counts as a change.
bool MayHaveTakenEffect(const absl::Status& result);

}  // namespace terrane::access
