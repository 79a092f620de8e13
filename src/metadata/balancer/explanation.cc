#include "metadata/balancer/explanation.h"

#include <algorithm>
#include <cmath>

#include "common/base/strings.h"
#include "common/base/units.h"
#include "metadata/balancer/spread_watch.h"

namespace terrane::balancer {
namespace {

std::string Bytes(double bytes) {
  return FormatBytes(std::llround(bytes));
}
std::string Requests(double load) {
  return StrCat(std::llround(load), " requests/s");
}
std::string ZoneName(const Snapshot& snapshot, ChunkIndex chunk) {
  const Zone* const zone = ZoneOf(snapshot, chunk);
  return zone == nullptr ? "" : zone->name;
}

std::string Comparison(const Snapshot& snapshot, const Step& step) {
  const auto text = step.goal == Goal::kLoad ? Requests : Bytes;
  return StrCat(snapshot.shards[snapshot.chunks[step.chunk].shard].name, " has ", text(step.of_source),
                step.goal == Goal::kShares ? " of this collection, " : ", ", snapshot.shards[step.target].name, " has ",
                text(step.of_target), ", and the mean is ", text(step.mean));
}

std::string ReasonOfMove(const Snapshot& snapshot, const Step& step) {
  const std::string& source = snapshot.shards[snapshot.chunks[step.chunk].shard].name;
  switch (step.goal) {
    case Goal::kDatabase:
      return "the other unsharded collections of its database are there";
    case Goal::kZone:
      return StrCat("it is in zone ", ZoneName(snapshot, step.chunk), ", and ", source, " is not");
    case Goal::kDrain:
      return source + " drains";
    case Goal::kDisk:
      return StrCat("the disk of ", source, " is ", std::llround(step.of_source), " % full");
    case Goal::kShares:
    case Goal::kLoad:
    case Goal::kBytes:
    case Goal::kSize:
      break;
  }
  return Comparison(snapshot, step);
}

std::string KeyText(const std::string& field) {
  return field.empty() ? "ranges of _id" : "the hash of " + field;
}

std::string ReasonOfSpread(const Snapshot& snapshot, const Step& step) {
  if (step.goal == Goal::kDrain || step.goal == Goal::kDisk)
    return ReasonOfMove(snapshot, step) + ", and no other shard has room for its whole database";
  const auto text = step.goal == Goal::kLoad ? Requests : Bytes;
  const std::string& shard = snapshot.shards[snapshot.chunks[step.chunk].shard].name;
  const std::string need =
      step.need == Step::Need::kPays
          ? "The spread pays"
          : StrCat("The ", step.need == Step::Need::kCache ? "cache" : "disk", " of ", shard, " leaves no choice");
  return StrCat("moves of whole databases cannot even the shards: ", shard, " would keep ", text(step.of_source),
                ", and the mean is ", text(step.mean), ". ", need);
}

void AddKind(const Snapshot& snapshot, const Policy& policy, ChunkIndex index, std::vector<std::string>* sentences) {
  const Collection& collection = snapshot.CollectionOf(index);
  if (collection.unsharded) {
    sentences->emplace_back("It is not sharded, and stays together with the unsharded collections of its database.");
    if (!collection.stays_whole.empty()) {
      sentences->push_back(StrCat("It is not spread, because ", collection.stays_whole, "."));
    } else if (!policy.spreads && !policy.restores && snapshot.chunks[index].bytes >= policy.least_bytes) {
      sentences->push_back(StrCat("It is not spread, because ", kSpreadSetting, " is off."));
    } else if (collection.relief > 0 && collection.relief < kReliefThatPays) {
      sentences->emplace_back("A spread would not pay, so only a lack of cache or disk can cause one.");
    } else if (collection.held) {
      sentences->emplace_back(
          "The balancer has lately taken its spread back, so only a lack of cache or disk can cause one.");
    }
  }
  if (collection.spread) sentences->push_back(StrCat("Its collection is spread by ", KeyText(collection.field), "."));
  if (!collection.ascending) return;
  ChunkIndex last = index;
  while (snapshot.HasNext(last)) ++last;
  sentences->push_back(StrCat("Its ids ascend, so one shard, now ", snapshot.shards[snapshot.chunks[last].shard].name,
                              ", takes all inserts. A hash would divide them (terrane collection spread ",
                              collection.name, " --by _id)."));
}

std::string WhyItStays(const Snapshot& snapshot, const Plan& plan, ChunkIndex index) {
  const Chunk& chunk = snapshot.chunks[index];
  const std::string& shard = snapshot.shards[chunk.shard].name;
  if (chunk.pinned) return "it is pinned (terrane chunk unpin)";
  if (snapshot.CollectionOf(index).waits) return "its unique indexes are still becoming global (terrane index list)";
  if (snapshot.CollectionOf(index).off) return "the balancer is off for its collection (terrane balancer set)";
  if (!snapshot.unsettled.empty()) return snapshot.unsettled;
  const auto shares = plan.shares.find(chunk.collection);
  if (shares != plan.shares.end() &&
      static_cast<double>(shares->second.bytes[chunk.shard]) <= shares->second.band.high()) {
    return StrCat(shard, " keeps ", FormatBytes(shares->second.bytes[chunk.shard]), " of this collection. Up to ",
                  Bytes(shares->second.band.high()), " count as balanced");
  }
  const auto within = [&](const ShardSums& sums) {
    return shares == plan.shares.end() && static_cast<double>(sums.bytes) <= plan.bytes.high() &&
           sums.load <= plan.load.high();
  };
  if (within(plan.now[chunk.shard])) {
    return StrCat(shard, " has ", FormatBytes(plan.now[chunk.shard].bytes), " and ",
                  Requests(plan.now[chunk.shard].load), ". Up to ", Bytes(plan.bytes.high()), " and ",
                  Requests(plan.load.high()), " count as balanced");
  }
  if (chunk.resting) return "it has moved a short time ago (balancer.rest_seconds)";
  if (within(plan.after[chunk.shard])) return StrCat("other chunks leave ", shard, ", and that is enough");
  if (const std::string zone = ZoneName(snapshot, index); !zone.empty())
    return StrCat("no other shard of zone ", zone, " would be better");
  return StrCat(shard, " has more than its share, but a move of this chunk would not make the cluster more even");
}

}  // namespace

std::string Describe(const Snapshot& snapshot, const Policy& policy, const Step& step) {
  const Chunk& chunk = snapshot.chunks[step.chunk];
  if (step.kind == Step::Kind::kMove) {
    return StrCat("moves from ", snapshot.shards[chunk.shard].name, " to ", snapshot.shards[step.target].name,
                  ", because ", ReasonOfMove(snapshot, step));
  }
  if (step.kind == Step::Kind::kMerge) {
    return StrCat("merges with the next chunk on ", snapshot.shards[step.target].name,
                  ", because both are idle and have only ",
                  FormatBytes(chunk.bytes + snapshot.chunks[step.chunk + 1].bytes), " together");
  }
  const std::string& best_field = snapshot.CollectionOf(step.chunk).best_field;
  if (step.kind == Step::Kind::kSpread) {
    return StrCat("is spread by ", KeyText(step.need == Step::Need::kPays ? best_field : ""), ", because ",
                  ReasonOfSpread(snapshot, step));
  }
  if (step.kind == Step::Kind::kRespread)
    return StrCat("is spread anew by ", KeyText(best_field),
                  ", because that key has suited its requests far better for long");
  if (step.kind == Step::Kind::kUnspread) {
    return StrCat("comes back to ", snapshot.shards[step.target].name,
                  " as a whole collection, because its spread has stopped paying, and its ", Bytes(step.of_source),
                  " fit there");
  }
  if (step.goal == Goal::kZone) return "is split, because the border of a zone lies inside it";
  if (step.goal == Goal::kSize) {
    const Collection& collection = snapshot.CollectionOf(step.chunk);
    return StrCat("is split, because it is larger than ", FormatBytes(LargestChunk(collection, policy)), " (",
                  collection.chunk_bytes > 0 ? "terrane balancer set" : kChunkSizeSetting, ")");
  }
  return StrCat(step.goal == Goal::kLoad ? "is split in the middle of its requests" : "is split",
                ", so that a part can move: ", ReasonOfMove(snapshot, step));
}

std::string Describe(const Snapshot& snapshot, const Policy& policy, const Obstacle& obstacle) {
  const Chunk& chunk = snapshot.chunks[obstacle.chunk];
  const std::string zone = ZoneName(snapshot, obstacle.chunk);
  const std::string others = zone.empty() ? "no other shard" : "no other shard of zone " + zone;
  std::string text = StrCat("cannot leave ", snapshot.shards[chunk.shard].name);
  if (obstacle.goal == Goal::kDrain) text += ", which drains";
  if (obstacle.goal == Goal::kZone) text += ", which is not in zone " + zone;
  if (obstacle.goal == Goal::kDatabase) text += " for the shard of its database";
  switch (obstacle.kind) {
    case Obstacle::Kind::kPinned:
      return text + ": it is pinned (terrane chunk unpin)";
    case Obstacle::Kind::kNoShard:
      for (const Shard& shard : snapshot.shards) {
        if (!shard.incomplete || shard.draining || (!zone.empty() && std::ranges::count(shard.tags, zone) == 0))
          continue;
        return StrCat(text, ": shard ", shard.name, " is incomplete. Add replicas to it, or lower ", kCopiesSetting);
      }
      return StrCat(text, ": ", others, " takes chunks (terrane shard ", zone.empty() ? "add" : "tag", ")");
    case Obstacle::Kind::kNoRoom:
      break;
  }
  return StrCat(text, ": ", others, " has room for it. Add a shard (terrane shard add) or raise ", kDiskLimitSetting,
                " (now ", policy.disk_limit_percent, ")");
}

bool HasHotKey(const Snapshot& snapshot, const Policy& policy, ChunkIndex index) {
  const Chunk& chunk = snapshot.chunks[index];
  return chunk.shape == Shape::kOneKey && chunk.load > static_cast<double>(policy.least_load);
}

std::vector<std::string> Explain(const Snapshot& snapshot, const Policy& policy, const Plan& plan, ChunkIndex index) {
  const Chunk& chunk = snapshot.chunks[index];
  const Shard& shard = snapshot.shards[chunk.shard];
  if (!shard.answers) return {StrCat("It is on ", shard.name, ", which does not answer, so it cannot move.")};
  std::vector<std::string> sentences = {
      StrCat("It is on ", shard.name, ", has ", FormatBytes(chunk.bytes), " and serves ", Requests(chunk.load), ".")};
  AddKind(snapshot, policy, index, &sentences);
  if (HasHotKey(snapshot, policy, index))
    sentences.emplace_back("Most of its requests go to one shard key, so a split would not spread them.");
  if (chunk.shape == Shape::kWandering && !snapshot.CollectionOf(index).ascending &&
      chunk.load > static_cast<double>(policy.least_load)) {
    sentences.emplace_back(
        "Its requests go to new keys all the time, so a split would not spread them. A hashed shard key would.");
  }
  if (chunk.indivisible)
    sentences.emplace_back("A split has failed. Perhaps all its documents have the same shard key.");
  if (chunk.folding) sentences.emplace_back("Its shard is folding its copy together with others.");
  const auto step = std::ranges::find_if(plan.steps, [&](const Step& each) {
    if (each.concerns_collection()) return snapshot.chunks[each.chunk].collection == chunk.collection;
    return each.chunk == index || (each.kind == Step::Kind::kMerge && each.chunk + 1 == index);
  });
  const auto obstacle = std::ranges::find(plan.obstacles, index, &Obstacle::chunk);
  if (chunk.moving_to != kNoShard) {
    sentences.push_back(StrCat("It is moving to ", snapshot.shards[chunk.moving_to].name, "."));
  } else if (chunk.busy) {
    sentences.emplace_back("It stays until its split, its move or its reversible window has ended.");
  } else if (step != plan.steps.end()) {
    const bool is_subject = step->chunk == index || step->concerns_collection();
    sentences.push_back(StrCat(is_subject ? "It " : "The chunk before it ", Describe(snapshot, policy, *step), "."));
  } else if (obstacle != plan.obstacles.end()) {
    sentences.push_back(StrCat("It ", Describe(snapshot, policy, *obstacle), "."));
  } else {
    sentences.push_back(StrCat("It stays, because ", WhyItStays(snapshot, plan, index), "."));
  }
  return sentences;
}

}  // namespace terrane::balancer
