// The status of a cluster whose metadata service does not answer, from what single replicas say. Pure.
#pragma once

#include <span>

#include "cluster/health/ask_members.h"
#include "cluster/health/replica_views.h"
#include "terrane/v1/diagnostics.pb.h"

namespace terrane::health {

// `asked` are the members of one group. The newest list of members in their reports adds numbers, and members that the
// caller has not known. It also removes silent addresses that are no members.
GroupViews ViewsOfMembers(std::span<const AskedMember> asked);

// `asked` has the members of each group together, the metadata service first. `unasked_shards` were left out.
v1::SurveyReplicasResponse ViewOfSurvivors(std::span<const AskedMember> asked, size_t unasked_shards);

}  // namespace terrane::health
