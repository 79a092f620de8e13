#include "tools/streams/stream_record.h"

#include <algorithm>
#include <array>
#include <utility>

#include "common/base/status.h"
#include "common/limits/stream_collection.h"
#include "document/builder.h"

namespace terrane::tools {
namespace {

constexpr std::array<std::pair<std::string_view, std::string StreamRecord::*>, 8> kTextsOfStream = {{
    {"_id", &StreamRecord::name},
    {"cluster", &StreamRecord::cluster},
    {kScopeOfStream, &StreamRecord::scope},
    {"target", &StreamRecord::target},
    {"options", &StreamRecord::options},
    {"run", &StreamRecord::run},
    {"token", &StreamRecord::token},
    {"last_event", &StreamRecord::last_event},
}};

}  // namespace

std::string DocumentOfStream(const StreamRecord& record) {
  document::Builder fields;
  for (const auto& [name, member] : kTextsOfStream) fields.Append(name, record.*member);
  return fields.Append("time", static_cast<int64_t>(record.time)).Finish();
}

absl::StatusOr<StreamRecord> StreamOfDocument(std::string_view document) {
  StreamRecord record;
  const auto damaged = [&](std::string_view field) {
    return DataLoss("the record of the stream '", record.name, "' has no valid field ", field);
  };
  for (const auto& [name, member] : kTextsOfStream) {
    const std::optional<document::ValueView> value = document::FindDirect(document, name);
    if (!value || value->type() != document::Type::kString) return damaged(name);
    record.*member = value->AsString();
  }
  const int64_t time = document::FindDirect(document, "time").value_or(document::ValueView()).ToInt64().value_or(-1);
  if (time < 0) return damaged("time");
  record.time = static_cast<uint64_t>(time);
  return record;
}

absl::Status CheckClusterOfStream(const StreamRecord& stored, const std::string& cluster) {
  if (stored.cluster.empty() || cluster.empty() || stored.cluster == cluster) return absl::OkStatus();
  return MakeStatus(absl::StatusCode::kOutOfRange, "the position is from the cluster ", stored.cluster,
                    ", and a restore does not bring its changes along. To begin anew, run terrane stream forget ",
                    stored.name, " and use a new file or topic");
}

absl::StatusOr<StreamRecord> ContinueStream(StreamRecord wanted, bool is_named,
                                            const std::optional<StreamRecord>& stored,
                                            const std::string& last_in_target) {
  if (stored) {
    TERRANE_RETURN_IF_ERROR(CheckClusterOfStream(*stored, wanted.cluster));
    if (wanted.cluster.empty()) wanted.cluster = stored->cluster;
    if (stored->scope != wanted.scope) {
      return FailedPrecondition("the stream ", wanted.name, " reads ", ScopeText(stored->scope), ", not ",
                                ScopeText(wanted.scope), ". For a second stream, choose another target and --name");
    }
    if (stored->target != wanted.target && !is_named) {
      return FailedPrecondition("the stream ", wanted.name, " writes to ", stored->target,
                                ". To continue it at the new target, add --name ", wanted.name,
                                ". For a second stream, choose another --name");
    }
    // Tokens sort as their events do.
    if (!last_in_target.empty() && last_in_target < stored->last_event) {
      return FailedPrecondition(wanted.target, " lacks events that the stream ", wanted.name,
                                " has delivered. To continue after its last line, first run: terrane stream forget ",
                                wanted.name);
    }
    wanted.token = stored->token;
    wanted.time = stored->time;
    wanted.last_event = stored->last_event;
  }
  wanted.token = std::max(wanted.token, last_in_target);
  wanted.last_event = std::max(wanted.last_event, last_in_target);
  return wanted;
}

std::chrono::milliseconds TimeLeftOfStream(std::chrono::milliseconds lag,
                                           std::span<const std::chrono::milliseconds> kept) {
  std::chrono::milliseconds left(0);
  for (const std::chrono::milliseconds age : kept) {
    // A shard whose first change came after the position does not show how long it keeps changes.
    if (age > lag && (left.count() == 0 || age - lag < left)) left = age - lag;
  }
  return left;
}

std::string ScopeText(const std::string& scope) {
  return scope.empty() ? "all databases" : scope;
}

}  // namespace terrane::tools
