#include "tools/cutover/mongodb/schema_mirror.h"

#include <algorithm>

#include "absl/strings/strip.h"
#include "common/limits/feature_level.h"
#include "common/limits/stream_collection.h"
#include "document/collection_kind.h"
#include "document/shard_key.h"
#include "tools/cutover/mongodb/arrival.h"
#include "tools/cutover/reopen.h"

namespace terrane::cutover::mongodb {
namespace {

int64_t FingerprintOfShardKey(const Schema& schema) {
  return static_cast<int64_t>(document::HashValue(document::Value::Binary(schema.copied_shard_key)));
}

Finding InTheWay(const Schema& schema, std::string_view why) {
  Finding finding = Lack{schema.name, std::string(why)}.AsFinding();
  if (schema.name == kStreamCollection)
    return {finding.level, finding.text, finding.remedy + "; `terrane stream` needs it"};
  const std::string opening = StrCat("`terrane collection open ", schema.database(), "`, and ");
  finding.remedy = StrCat(schema.gate.closed() ? opening : "", "drop it there, or ", finding.remedy);
  return finding;
}

class Mirror {
 public:
  Mirror(const Plan& plan, const SessionParts& parts, KnownSide& mongodb, KnownSide& terrane,
         std::vector<std::string>* obstacles)
      : plan_(plan),
        parts_(parts),
        state_(*parts.state),
        to_terrane_(state_.CopiesToTerrane()),
        origin_(to_terrane_ ? mongodb : terrane),
        target_(to_terrane_ ? terrane : mongodb),
        origin_id_(to_terrane_ ? &Progress::source_id : &Progress::collection_id),
        target_id_(to_terrane_ ? &Progress::collection_id : &Progress::source_id),
        obstacles_(*obstacles) {}

  absl::Status Run() {
    TERRANE_RETURN_IF_ERROR(SettleRenames());
    TERRANE_RETURN_IF_ERROR(NameNewCollections());
    TERRANE_RETURN_IF_ERROR(FollowRenames());
    TERRANE_RETURN_IF_ERROR(DropCollections());
    TERRANE_RETURN_IF_ERROR(CreateCollections());
    for (auto& [name, progress] : state_.collections) {
      const Schema *const from = origin_.Find(name), *const to = target_.Find(name);
      if (from == nullptr || to == nullptr) continue;
      TERRANE_RETURN_IF_ERROR(Pair(*from, *to, &progress));
      const v1::CollectionOptions changed = ChangedOptions(*from, *to);
      if (changed.ByteSizeLong() > 0) TERRANE_RETURN_IF_ERROR(Try(name, target_.side.Configure(*to, changed)).status());
      TERRANE_RETURN_IF_ERROR(MirrorIndexes(*from, *to, &progress));
    }
    if (!to_terrane_) return absl::OkStatus();
    for (const Finding& finding : FindingsOfTerrane(origin_.catalog, target_.catalog, state_)) {
      if (std::ranges::count(obstacles_, ObstacleOf(finding)) == 0) obstacles_.push_back(ObstacleOf(finding));
    }
    return absl::OkStatus();
  }

 private:
  // Returns whether the step has succeeded. A refusal becomes an obstacle.
  absl::StatusOr<bool> Try(const std::string& name, const absl::Status& status) {
    if (status.ok()) return true;
    if (MayPass(status) || absl::IsUnauthenticated(status)) return status;
    obstacles_.push_back(StrCat(name, ": ", target_.side.name(),
                                " refuses: ", absl::StripPrefix(status.message(), "MongoDB: "),
                                R"(. To mend it: change it, or name it under "leave_out" in the plan)"));
    return false;
  }

  absl::StatusOr<bool> IsEmpty(const Schema& schema) {
    if (schema.is_view()) return true;
    if (schema.is_refused) return false;
    bool is_empty = true;
    Range all;
    const auto look = [&](const DocumentViews& ids) {
      is_empty = is_empty && ids.empty();
      return is_empty ? absl::OkStatus() : absl::CancelledError("");
    };
    const absl::Status status = target_.side.Scan(schema, Content::kIds, MonotonicTime::max(), &all, look).status();
    if (is_empty) TERRANE_RETURN_IF_ERROR(status);
    return is_empty;
  }

  absl::Status NameNewCollections() {
    bool has_named = false;
    for (const auto& [name, schema] : origin_.catalog) {
      for (const Lack& lack : schema.lacks) obstacles_.push_back(ObstacleOf(lack.AsFinding()));
      if (schema.is_refused || state_.collections.contains(name)) continue;
      if (const Schema* const present = target_.Find(name)) {
        TERRANE_ASSIGN_OR_RETURN(bool is_empty, IsEmpty(*present));
        if (is_empty) {
          TERRANE_RETURN_IF_ERROR(target_.side.Adopt(*present));
          TERRANE_ASSIGN_OR_RETURN(is_empty, IsEmpty(*present));
        }
        if (!is_empty) {
          const std::string why = StrCat("it has documents from elsewhere in ", target_.side.name());
          obstacles_.push_back(ObstacleOf(InTheWay(*present, why)));
          continue;
        }
      }
      state_.collections[name] = {};
      has_named = true;
    }
    return has_named ? parts_.store() : absl::OkStatus();
  }

  // The name that the collection with this id has in the origin now; or null.
  const std::string* PresentName(int64_t id) const {
    const auto found = std::ranges::find_if(origin_.catalog, [id](const auto& entry) { return entry.second.id == id; });
    return found == origin_.catalog.end() ? nullptr : &found->first;
  }

  // What the state knows of a collection must pass to its new name, also if the tool ends during the rename. Otherwise the
  // tool would take the collection's indexes and shard key for the operator's. So the state announces each rename, and the
  // target's catalog tells the outcome: the new name was free before.
  absl::Status SettleRenames() {
    bool has_settled = false;
    for (auto& [name, progress] : state_.collections) {
      const std::string to = std::exchange(progress.renamed_to, "");
      if (to.empty()) continue;
      has_settled = true;
      if (target_.Find(to) == nullptr) continue;
      parts_.tell(StrCat(name, " is now ", to));
      Progress& next = state_.collections[to] = std::exchange(progress, {});
      next.Restart("renamed");
    }
    return has_settled ? parts_.store() : absl::OkStatus();
  }

  // Collections that have swapped their names are left to the passes.
  absl::Status FollowRenames() {
    for (auto& [name, progress] : state_.collections) {
      const Schema *const same = origin_.Find(name), *const old = target_.Find(name);
      if (old == nullptr || (same != nullptr && same->id == progress.*origin_id_)) continue;
      const std::string* const now = PresentName(progress.*origin_id_);
      if (now == nullptr || !state_.collections.contains(*now)) continue;
      if (const Schema* const replaced = target_.Find(*now)) {
        if (PresentName(state_.collections[*now].*origin_id_) != nullptr) continue;
        TERRANE_RETURN_IF_ERROR(target_.side.Drop(*replaced));
      }
      progress.renamed_to = *now;
      TERRANE_RETURN_IF_ERROR(parts_.store());
      // After a refusal, the collection is copied anew.
      absl::Status renamed = target_.side.Rename(*old, *now);
      if (MayPass(renamed)) return renamed;
      TERRANE_RETURN_IF_ERROR(target_.Refresh());
      TERRANE_RETURN_IF_ERROR(SettleRenames());
    }
    return absl::OkStatus();
  }

  // The operator's own shard key stays, until the source gets another one.
  bool Fits(const Schema& from, const Schema& to, const Progress& progress) const {
    const bool has_new_key = to_terrane_ && progress.collection_id != 0 && from.copied_shard_key != to.shard_key &&
                             progress.fingerprint != FingerprintOfShardKey(from);
    return HaveSameKind(from, to) && !has_new_key && (to_terrane_ || !HasFinerBuckets(from, to));
  }

  absl::Status DropCollections() {
    for (auto entry = state_.collections.begin(); entry != state_.collections.end();) {
      const auto& [name, progress] = *entry;
      const Schema *const from = origin_.Find(name), *const to = target_.Find(name);
      const bool is_gone = from == nullptr || from->is_refused;
      if (to != nullptr && (is_gone || !Fits(*from, *to, progress))) {
        parts_.tell(StrCat(name, ": dropping it in ", target_.side.name(), is_gone ? "" : ", to create it anew"));
        TERRANE_RETURN_IF_ERROR(target_.side.Drop(*to));
        target_.catalog.erase(name);
      } else if (to_terrane_ && !plan_.Covers(name)) {
        // No catalog has it. Its closed gate would keep the application from creating collections after the switch.
        parts_.tell(StrCat(name, ": dropping its copy, because the plan leaves it out"));
        if (absl::Status dropped = target_.side.Drop({.name = name}); !absl::IsAborted(dropped))
          TERRANE_RETURN_IF_ERROR(dropped);
      }
      entry = is_gone ? state_.collections.erase(entry) : std::next(entry);
    }
    return absl::OkStatus();
  }

  absl::Status CreateCollections() {
    std::vector<Schema> missing;
    for (const auto& [name, progress] : state_.collections) {
      if (target_.Find(name) == nullptr) missing.push_back(origin_.catalog.at(name));
    }
    if (to_terrane_ && !missing.empty()) TERRANE_RETURN_IF_ERROR(LayOut(origin_.side, target_.side, &missing));
    for (const Schema& schema : missing) {
      TERRANE_ASSIGN_OR_RETURN(const bool is_created, Try(schema.name, target_.side.Create(schema)));
      if (is_created) created_.insert(schema.name);
    }
    if (created_.empty()) return absl::OkStatus();
    TERRANE_RETURN_IF_ERROR(target_.Refresh());
    for (const std::string& name : created_) {
      const Schema* const to = target_.Find(name);
      if (to != nullptr && to->is_refused) obstacles_.push_back(ObstacleOf(to->lacks.front().AsFinding()));
    }
    return to_terrane_ ? GiveKinds() : absl::OkStatus();
  }

  // A sharded collection becomes a time series or clustered in a second step, while it is still empty.
  absl::Status GiveKinds() {
    const auto lacks_kind = [this](const std::string& name) {
      const Schema &from = origin_.catalog.at(name), *const to = target_.Find(name);
      return document::HasKind(from.options) && to != nullptr && !document::HasKind(to->options);
    };
    if (std::ranges::none_of(created_, lacks_kind)) return absl::OkStatus();
    for (const std::string& name : created_) {
      if (!lacks_kind(name)) continue;
      const v1::CollectionOptions kind = document::KindOf(origin_.catalog.at(name).options);
      TERRANE_RETURN_IF_ERROR(Try(name, target_.side.Configure(*target_.Find(name), kind)).status());
    }
    TERRANE_RETURN_IF_ERROR(target_.Refresh());
    for (const std::string& name : created_) {
      if (lacks_kind(name)) obstacles_.push_back(ObstacleOf(NeedsNewerTerrane(name)));
    }
    return absl::OkStatus();
  }

  absl::Status Pair(const Schema& from, const Schema& to, Progress* progress) {
    const bool is_new = created_.contains(from.name);
    if (is_new || progress->*origin_id_ != from.id || progress->*target_id_ != to.id) {
      TERRANE_RETURN_IF_ERROR(Try(from.name, target_.side.Adopt(to)).status());
      progress->Restart(is_new || progress->*target_id_ == 0 ? "first copy" : "it was created anew");
      progress->problems.clear();
      progress->was_empty = is_new;
    }
    progress->*origin_id_ = from.id;
    progress->*target_id_ = to.id;
    progress->fingerprint = FingerprintOfShardKey(to_terrane_ ? from : to);
    return absl::OkStatus();
  }

  // Takes the builds out of `steps` that have failed and must wait. A lasting failure becomes an obstacle.
  void HoldFailedBuilds(const Schema& from, const Schema& to, IndexSteps* steps) {
    FailedBuilds& failed = target_.failed_builds;
    const MonotonicTime now = Clock::System()->Now();
    for (const v1::Index& index : from.indexes) {
      const std::string entry = EntryOf(to, index);
      const auto is_it = [&](const v1::Index& other) { return other.name() == index.name(); };
      const auto present = std::ranges::find_if(to.indexes, is_it);
      if (present == to.indexes.end()) {
        // MongoDB keeps no failed index, and tells the cause only to a client that has waited.
        if (target_.begun_builds.erase(entry) > 0)
          failed.Add(entry, "the build has ended without an index; the server's log says why", /*may_pass=*/true, now);
      } else if (present->state() == v1::Index::FAILED) {
        failed.Add(entry, present->problem(), /*may_pass=*/index.unique(), now);
      } else if (present->state() == v1::Index::READY) {
        target_.begun_builds.erase(entry);
        failed.Forget(entry);
      }
      if (const std::string problem = failed.LastingProblem(entry); !problem.empty())
        obstacles_.push_back(
            StrCat(ObstacleOf(UnbuiltIndex(entry, target_.side.name(), problem)), ". ", kWhenBuiltAgain));
      if (failed.TakeTurn(entry, now)) continue;
      std::erase_if(steps->drops, is_it);
      std::erase_if(steps->builds, is_it);
    }
  }

  absl::Status MirrorIndexes(const Schema& from, const Schema& to, Progress* progress) {
    IndexSteps steps = StepsToIndexes(from, to, progress->indexes);
    progress->indexed = steps.empty();
    HoldFailedBuilds(from, to, &steps);
    for (const v1::Index& index : steps.drops) {
      const bool returns = std::ranges::count(steps.builds, index.name(), &v1::Index::name) > 0;
      if (returns && index.state() == v1::Index::FAILED) {
        parts_.tell(StrCat(to.name, ": index ", index.name(), " has failed, and is built again: ", index.problem()));
      } else {
        target_.failed_builds.Forget(EntryOf(to, index));
      }
      target_.begun_builds.erase(EntryOf(to, index));
      TERRANE_RETURN_IF_ERROR(Try(to.name, target_.side.DropIndex(to, index.name())).status());
    }
    std::vector<std::string> names;
    names.reserve(from.indexes.size());
    for (const v1::Index& index : from.indexes) names.push_back(index.name());
    // A drop may have been refused, so a name stays until the target's catalog lacks it.
    for (const v1::Index& index : steps.drops) {
      if (std::ranges::count(names, index.name()) == 0) names.push_back(index.name());
    }
    progress->indexes = std::move(names);
    for (const v1::IndexChange& change : steps.changes)
      TERRANE_RETURN_IF_ERROR(Try(to.name, target_.side.ChangeIndex(to, change)).status());
    // One build after the documents is quicker than entries for each of them.
    if (steps.builds.empty() || (progress->step != Progress::Step::kDone && progress->reason == "first copy"))
      return absl::OkStatus();
    TERRANE_RETURN_IF_ERROR(parts_.store());  // a later tool must know that these indexes are not the operator's
    TERRANE_ASSIGN_OR_RETURN(const bool has_begun, Try(to.name, target_.side.BuildIndexes(to, steps.builds)));
    if (!has_begun) return absl::OkStatus();
    for (const v1::Index& index : steps.builds) target_.begun_builds.insert(EntryOf(to, index));
    return absl::OkStatus();
  }

  const Plan& plan_;
  const SessionParts& parts_;
  State& state_;
  const bool to_terrane_;
  KnownSide &origin_, &target_;
  int64_t Progress::*const origin_id_, Progress::*const target_id_;
  std::vector<std::string>& obstacles_;
  std::set<std::string> created_;
};

}  // namespace

absl::Status MirrorSchema(const Plan& plan, const SessionParts& parts, KnownSide& mongodb, KnownSide& terrane,
                          std::vector<std::string>* obstacles) {
  return Mirror(plan, parts, mongodb, terrane, obstacles).Run();
}

Finding NeedsNewerTerrane(const std::string& name) {
  const Finding lack =
      Lack{name, StrCat("its options or indexes need feature level ", kVersion02Level, " in Terrane")}.AsFinding();
  return {lack.level, lack.text, "upgrade all nodes and run `terrane upgrade finish`, or " + lack.remedy};
}

std::vector<Finding> FindingsOfTerrane(const Catalog& mongodb, const Catalog& terrane, const State& state) {
  std::vector<Finding> findings;
  for (const auto& [name, schema] : terrane) {
    if (state.collections.contains(name)) continue;
    if (!mongodb.contains(name)) {
      findings.push_back(InTheWay(schema, "it is only in Terrane, and would be copied to MongoDB after the switch"));
    } else if (schema.documents > 0) {
      findings.push_back(InTheWay(schema, "it has documents from elsewhere in Terrane"));
    }
  }
  return findings;
}

}  // namespace terrane::cutover::mongodb
