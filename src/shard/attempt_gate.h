// Gives out and checks the tickets of write_attempts.h for requests.
#pragma once

#include <memory>
#include <string_view>

#include "absl/status/statusor.h"
#include "shard/core.h"
#include "shard/write_attempts.h"
#include "terrane/v1/shard.pb.h"

namespace terrane::shard {

// Call it before the search takes its view. The answer holds only if this replica still leads in the returned term afterwards.
absl::StatusOr<Term> NoteSearchOfAttempt(const Core& core, const terrane::v1::ShardFindFirstRequest& request,
                                         terrane::v1::AttemptState* state);

// For a statement with an `attempt`, before its search takes its view. Its errors include OtherAttemptInTheWay().
absl::StatusOr<terrane::v1::WriteTickets> TakeOwnTicket(const Core& core, const terrane::v1::Route& route,
                                                        std::string_view session,
                                                        const terrane::v1::WriteStatement& statement);
absl::Status OtherAttemptInTheWay();

// As WriteAttempts::BeginWrite, for a change of a document with this shard key.
std::shared_ptr<WriteAttempts::Writing> BeginWriteOfAttempt(const Core& core, const terrane::v1::WriteTickets& tickets,
                                                            Term term, CopyId copy, Token token,
                                                            std::string_view shard_key);

}  // namespace terrane::shard
