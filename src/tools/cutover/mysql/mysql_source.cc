#include "tools/cutover/mysql/mysql_source.h"

#include <algorithm>

#include "document/builder.h"
#include "tools/cutover/mysql/catalog.h"
#include "tools/cutover/mysql/gate.h"
#include "tools/cutover/mysql/rounds.h"
#include "tools/cutover/mysql/server_checks.h"
#include "tools/cutover/terrane_gate.h"

namespace terrane::cutover {
namespace {

constexpr std::chrono::minutes kSessionPatience(2);

class MysqlLink final : public Link {
 public:
  MysqlLink(client::Client& terrane, const relational::Mapping& mapping, std::unique_ptr<Connection> mysql)
      : terrane_(terrane), mapping_(mapping), mysql_(std::move(mysql)), marker_(*mysql_, mapping) {}

  absl::Status Lock(int wait_seconds) {
    TERRANE_ASSIGN_OR_RETURN(rights_at_login_, Rights::Read(*mysql_));
    TERRANE_RETURN_IF_ERROR(marker_.Lock(wait_seconds));
    TERRANE_ASSIGN_OR_RETURN(model_, LoadModel(*mysql_, mapping_, /*cascades=*/true));
    TERRANE_RETURN_IF_ERROR(RefuseFindings(kMysql, CheckLog(*mysql_, model_), Finding::Level::kBeforeRun));
    return RefuseFindings(kMysql, CheckRights(*mysql_, model_, mapping_.source.database), Finding::Level::kBeforeRun);
  }

  absl::StatusOr<int64_t> GreatestGateNumber() override {
    return cutover::GreatestGateNumber(terrane_, [this](const std::string& name) {
      return std::ranges::count(model_.shapes, name, &relational::Shape::collection) > 0;
    });
  }

  absl::StatusOr<bool> WasForcedBack(const State& stored) override {
    return stored.marked ? marker_.WasForcedBack(stored.id) : false;
  }

  absl::Status Prepare(SessionParts parts) override {
    parts_ = std::move(parts);
    const Sides sides{*mysql_, terrane_, model_, static_cast<uint64_t>(parts_.tool)};
    rounds_ = std::make_unique<Rounds>(sides, mapping_, &marker_, parts_.state, parts_.tell);
    return rounds_->Prepare();
  }

  absl::Status Claim(Wish::Kind wish) override {
    if (!state().marked || wish == Wish::Kind::kRerun || wish == Wish::Kind::kFinish)
      TERRANE_RETURN_IF_ERROR(marker_.Create());
    TERRANE_ASSIGN_OR_RETURN(const Marker::Rows rows, marker_.Read());
    if (rows.closed_by > 0 && rows.closed_by != state().id)
      return FailedPrecondition("another cutover with the name ", mapping_.name,
                                " has switched these tables, and they are closed");
    if (rows.closed_by < 0) {  // by an earlier cutover
      TERRANE_ASSIGN_OR_RETURN(const bool is_closed, gate_.IsInstalled());
      if (is_closed) return FailedPrecondition("`terrane cutover back --force` has not opened MySQL yet. Repeat it");
      TERRANE_RETURN_IF_ERROR(marker_.SetGate(0));
    }
    if (!state().marked) TERRANE_RETURN_IF_ERROR(marker_.WriteCopied({.cutover = state().id}));
    return marker_.Claim(parts_.tool);
  }

  absl::StatusOr<bool> Round() override {
    absl::StatusOr<bool> is_complete = rounds_->Run();
    if (is_complete.ok()) return is_complete;
    if (absl::IsDataLoss(is_complete.status()) && state().CopiesToTerrane()) {
      const std::string why = StrCat("the log cannot be followed: ", MessageOf(is_complete.status()));
      state().RestartPasses(why);
      state().position = {};
      TERRANE_RETURN_IF_ERROR(parts_.store());
      return Aborted(why);
    }
    // Or the next session would meet the same dropped collection.
    if (state().token.empty()) TERRANE_RETURN_IF_ERROR(parts_.store());
    return is_complete;
  }

  void HurryProblems() override { rounds_->HurryProblems(); }

  absl::Status PrepareSwitch() override {
    // A connection lists new rights at once, but it keeps those of its login for the server and for its database.
    TERRANE_ASSIGN_OR_RETURN(const Rights rights, Rights::Read(*mysql_));
    if (rights != rights_at_login_) return Aborted("the rights of the user in MySQL have changed");
    TERRANE_RETURN_IF_ERROR(
        RefuseFindings(kMysql, CheckRights(*mysql_, model_, mapping_.source.database), Finding::Level::kBeforeSwitch));
    TERRANE_RETURN_IF_ERROR(gate_.CheckNoOtherGate());
    TERRANE_ASSIGN_OR_RETURN(std::vector<SavedTrigger> triggers, gate_.OwnTriggers());
    for (const SavedTrigger& trigger : triggers) TERRANE_RETURN_IF_ERROR(marker_.Vouch(trigger));
    TERRANE_RETURN_IF_ERROR(gate_.Install());
    TERRANE_RETURN_IF_ERROR(gate_.TryDefiners());
    TERRANE_RETURN_IF_ERROR(gate_.Save(triggers));
    state().triggers = std::move(triggers);
    return absl::OkStatus();
  }

  absl::Status Close() override {
    TERRANE_RETURN_IF_ERROR(gate_.Install());
    TERRANE_RETURN_IF_ERROR(gate_.Close(state().id));
    return gate_.Drop(state().triggers);
  }

  absl::Status EndSwitch() override {
    TERRANE_RETURN_IF_ERROR(WriteCounters());
    TERRANE_ASSIGN_OR_RETURN(const Marker::Rows rows, marker_.Read());
    state().number = rows.number;
    return absl::OkStatus();
  }

  // A table that is swapped by RENAME after the switch has no gate.
  absl::StatusOr<bool> IsStillClosed() override { return gate_.IsInstalled(); }

  absl::Status KeepClosed() override {
    // Version 0.1 has not saved them at its switch.
    if (!state().triggers.empty()) SaveTriggers();
    TERRANE_ASSIGN_OR_RETURN(const Marker::Rows rows, marker_.Read());
    TERRANE_ASSIGN_OR_RETURN(const bool is_installed, gate_.IsInstalled());
    if (rows.closed_by != 0 && is_installed) return gate_.Drop(state().triggers);
    for (auto& [name, progress] : state().collections) progress.Redo("MySQL was open after the switch");
    TERRANE_RETURN_IF_ERROR(parts_.store());
    return Close();
  }

  // TRUNCATE and cascades pass the gate.
  bool MayChangeUnseen() const override { return true; }

  absl::Status EndWayBack() override {
    TERRANE_RETURN_IF_ERROR(gate_.Restore(state().triggers));
    // MySQL has rounded values, and documents may have their fields in another order.
    state().RestartPasses("the way back has ended");
    state().position = {};
    return absl::OkStatus();
  }

  absl::Status Open() override {
    TERRANE_ASSIGN_OR_RETURN(const Marker::Rows rows, marker_.Read());
    TERRANE_RETURN_IF_ERROR(gate_.Restore(state().triggers));
    if (rows.closed_by != 0) TERRANE_RETURN_IF_ERROR(marker_.SetGate(0));
    if (!std::exchange(state().triggers, {}).empty()) SaveTriggers();
    return absl::OkStatus();
  }

  absl::Status Finish(bool is_switched) override {
    if (!is_switched) TERRANE_RETURN_IF_ERROR(gate_.Uninstall());
    return marker_.Remove(/*keep_gate=*/is_switched);
  }

  // A SELECT fails if its table was altered after the marker.
  absl::Status Explain(const absl::Status& failure) override {
    if (absl::IsFailedPrecondition(failure)) TERRANE_RETURN_IF_ERROR(CheckModel(*mysql_, mapping_, model_));
    return failure;
  }

 private:
  State& state() { return *parts_.state; }

  // No side stays closed for this.
  void SaveTriggers() {
    if (const absl::Status saved = gate_.Save(state().triggers); !saved.ok())
      parts_.tell(StrCat("warning: the copy of the triggers for `back --force` is out of date: ", MessageOf(saved)));
  }

  absl::Status WriteCounters() {
    using document::Builder;
    const std::string counters = StrCat(mapping_.database, ".", relational::kCountersCollection);
    for (const relational::TableShape* shape : model_.MappedTables()) {
      TERRANE_ASSIGN_OR_RETURN(const int64_t next, NextAutoIncrement(*mysql_, shape->table));
      if (next == 0) continue;
      TERRANE_RETURN_IF_ERROR(EnsureCollection(terrane_, counters));
      TERRANE_RETURN_IF_ERROR(terrane_
                                  .Update(counters, Builder().Append("_id", shape->table.name.table).Finish(),
                                          Builder().Append("$max", Builder().Append("next", next)).Finish(),
                                          {.upsert = true})
                                  .status());
    }
    return absl::OkStatus();
  }

  client::Client& terrane_;
  const relational::Mapping& mapping_;
  const std::unique_ptr<Connection> mysql_;
  Rights rights_at_login_;
  Marker marker_;
  relational::Model model_;
  Gate gate_{*mysql_, marker_, model_};
  SessionParts parts_;
  std::unique_ptr<Rounds> rounds_;
};

class MysqlSource final : public Source {
 public:
  MysqlSource(client::Client& terrane, relational::Mapping mapping)
      : terrane_(terrane),
        mapping_(std::move(mapping)),
        names_{kMysql, mapping_.name, mapping_.database, FingerprintOfRules(mapping_)} {}

  const Names& names() const override { return names_; }

  // With another mapping, the way back would take missing fields for deleted values.
  absl::Status Check(const State& state) const override {
    const auto is_known = [&](const auto& rule) { return state.collections.contains(rule.collection); };
    if (!state.collections.empty() && std::ranges::none_of(mapping_.collections, is_known)) {
      return FailedPrecondition("the cutover ", mapping_.name, " copies other collections, such as ",
                                state.collections.begin()->first, ". Finish it, or give this mapping another \"name\"");
    }
    if (state.phase == Phase::kFollowing || state.rules == names_.rules) return absl::OkStatus();
    return FailedPrecondition("the mapping has changed since the switch. Use the one with which you have switched");
  }

  absl::StatusOr<std::unique_ptr<Link>> Lock(int wait_seconds) override {
    TERRANE_ASSIGN_OR_RETURN(std::unique_ptr<Connection> mysql, Connection::Open(mapping_.source, kSessionPatience));
    auto link = std::make_unique<MysqlLink>(terrane_, mapping_, std::move(mysql));
    TERRANE_RETURN_IF_ERROR(link->Lock(wait_seconds));
    return link;
  }

  absl::StatusOr<bool> IsToolRunning() override {
    if (watcher_ == nullptr) {
      TERRANE_ASSIGN_OR_RETURN(watcher_, Connection::Open(mapping_.source));
    }
    return Marker(*watcher_, mapping_).IsLocked();
  }

  absl::Status SetGates(const State& state, int64_t tool, bool closed) override {
    std::vector<std::string> names;
    names.reserve(state.collections.size());
    for (const auto& [name, progress] : state.collections) names.push_back(name);
    v1::WriteGate gate;
    gate.set_number(static_cast<uint64_t>(tool));
    gate.set_closed(closed);
    return SetTerraneGates(terrane_, names, gate);
  }

 private:
  client::Client& terrane_;
  const relational::Mapping mapping_;
  const Names names_;
  std::unique_ptr<Connection> watcher_;
};

}  // namespace

std::unique_ptr<Source> MakeMysqlSource(client::Client& terrane, relational::Mapping mapping) {
  return std::make_unique<MysqlSource>(terrane, std::move(mapping));
}

}  // namespace terrane::cutover
