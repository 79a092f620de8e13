// terraneCheck: tells whether another command would be refused, and never runs it. It is no option of that command, because
// an older proxy might overlook an option.
#include <algorithm>
#include <array>

#include "proxy/mongo/command_table.h"
#include "proxy/mongo/commands.h"
#include "proxy/mongo/dispatch.h"
#include "proxy/mongo/rehearsal/checks.h"
#include "proxy/mongo/rights.h"
#include "proxy/mongo/variables.h"

namespace terrane::mongo {
namespace {

struct DeeperCheck {
  std::string_view name;
  absl::Status (*check)(Command&, CheckDepth*);
};

// All other commands get CheckDepth::kName.
constexpr DeeperCheck kDeeperChecks[] = {
    {"find", CheckFind},
    {"insert", CheckInsert},
    {"update", CheckUpdate},
    {"delete", CheckDelete},
    {"findAndModify", CheckFindAndModify},
    {"bulkWrite", CheckBulkWrite},
    {"aggregate", CheckAggregate},
    {"createIndexes", CheckCreateIndexes},
    {"create", CheckCreate},
    {"collMod", CheckCollMod},
};

constexpr std::array<std::string_view, 3> kNamesOfDepths = {"name", "arguments", "plan"};

// Merely reading these fields advances a session or the clock, or sets a deadline.
std::string WithoutSessionAndTimes(std::string_view command, bool in_transaction) {
  constexpr std::array<std::string_view, 6> kRemoved = {"lsid",         "txnNumber", "autocommit", "startTransaction",
                                                        "$clusterTime", "maxTimeMS"};
  Builder kept;
  for (const Field& field : Fields(command)) {
    if (field.name == "readConcern" && field.value.type() == Type::kDocument) {
      const std::optional<ValueView> level = FindDirect(field.value.AsDocument(), "level");
      if (level && !in_transaction) kept.Append(field.name, Object("level", *level));
    } else if (std::ranges::count(kRemoved, field.name) == 0) {
      kept.AppendElement(field.element);
    }
  }
  return kept.Finish();
}

Task FindRefusal(Command& checked, bool in_transaction, CheckDepth* depth) {
  const KnownCommand* const known = LookUp(checked.name);
  TERRANE_CO_RETURN_IF_ERROR(AdmitForCheck(checked, known, in_transaction));
  const DeeperCheck* const deeper = std::ranges::find(kDeeperChecks, known->name, &DeeperCheck::name);
  if (deeper == std::end(kDeeperChecks)) co_return absl::OkStatus();
  // A refusal can tell about the collection.
  if (const std::optional<access::Need> need = NeedOf(checked, known->right))
    TERRANE_CO_RETURN_IF_ERROR(checked.account().Check(*need, known->name));
  *depth = CheckDepth::kArguments;
  TERRANE_CO_RETURN_IF_ERROR(co_await ComputeVariables(checked, checked.arguments.Document("let")));
  // Planning many statements would delay the other connections of the loop.
  const std::function<absl::Status()> check = [&] { return deeper->check(checked, depth); };
  co_return co_await checked.OnWorker(check);
}

}  // namespace

Task TerraneCheck(Command& command) {
  const std::string_view given = command.arguments.Document(command.name);
  TERRANE_CO_RETURN_IF_ERROR(command.arguments.Finish());
  if (given.empty()) co_return Error(Code::kBadValue, "field 'terraneCheck' must hold the command to check");
  const bool in_transaction = FindDirect(given, "autocommit").has_value();
  const std::string bson = WithoutSessionAndTimes(given, in_transaction);
  Request request;
  request.command = bson;
  request.database = command.request.database;
  Command checked(&command.shared, &command.peer, std::move(request));
  checked.is_only_checked = true;
  checked.interrupt = command.interrupt;
  TERRANE_CO_RETURN_IF_ERROR(checked.Enter("terraneCheck", access::Need{0}, /*limited=*/false, /*writes=*/false));
  CheckDepth depth = CheckDepth::kName;
  const absl::Status refusal = co_await FindRefusal(checked, in_transaction, &depth);
  TERRANE_CO_RETURN_IF_ERROR(checked.End(absl::OkStatus()));
  // These say nothing about the command.
  if (absl::IsUnavailable(refusal) || absl::IsCancelled(refusal) || absl::IsPermissionDenied(refusal))
    co_return refusal;
  command.reply.Append("depth", kNamesOfDepths[static_cast<size_t>(depth)]);
  if (refusal.ok()) co_return absl::OkStatus();
  Builder error;
  AppendError(checked.WithChosenCode(refusal), checked.collection, "", &error);
  command.reply.Append("refusal", error);
  co_return absl::OkStatus();
}

}  // namespace terrane::mongo
