// Moves that even out shares, load and bytes.
//
// A move begins only if its source is above the band or its target below it. It goes from above the mean to below it, and
// takes neither shard out of the band on the other side. So no move undoes another. A chunk that is too large for that is
// split. Moves for bytes never take a shard's load out of its band, so the two goals do not fight.
//
// For bytes, whole copies leave first, and then the chunks of one copy after the other. A source stays with one target for as
// long as that takes more, so that its moves form few batches.
//
// A collection with shares is evened by itself, and the goal for bytes leaves it alone. Only its hot chunks move for load,
// and only those are bound by the band of the load.
#include <algorithm>
#include <iterator>
#include <optional>
#include <queue>
#include <utility>

#include "common/base/random.h"
#include "metadata/balancer/goals.h"

namespace terrane::balancer {
namespace {

// A chunk is hot if it has so many times the average requests for each byte.
constexpr double kHotFactor = 1.5;
// A colder one is not worth a move for load.
constexpr double kColdFactor = 0.25;
// What cannot be split moves if it is at most this part of the gap between source and target.
constexpr double kPartOfGap = 0.75;

class Leveler {
 public:
  enum class Kind { kShares, kHotChunks, kBytes, kLoad };

  // `collection` is for kShares.
  Leveler(Ledger* ledger, int zone, Kind kind, uint32_t collection = 0)
      : ledger_(*ledger),
        snapshot_(ledger->snapshot()),
        zone_(zone),
        kind_(kind),
        collection_(collection),
        shares_(kind == Kind::kShares ? ledger->SharesOf(collection) : nullptr),
        load_(ledger->LoadBand(ledger->Pool(zone))),
        bytes_(ledger->BytesBand(ledger->Pool(zone))),
        band_(shares_ != nullptr     ? shares_->band
              : kind == Kind::kBytes ? bytes_
                                     : load_) {}

  void Run() {
    for (const ShardIndex shard : ledger_.Pool(zone_)) {
      if (ValueOf(shard) < band_.mean && ledger_.HasRoom(shard, 1, ledger_.comfortable_percent()))
        targets_.emplace(ValueOf(shard), shard);
    }
    if (by_bytes()) AskSources(&Leveler::GiveCopy);
    AskSources(&Leveler::GiveOne);
  }

 private:
  struct Offers {
    std::vector<UnitsOfCopy> copies;  // only for bytes; the best last, like the next one
    std::vector<const Unit*> units;
    const Unit* too_large = nullptr;   // the smallest one that can be split
    std::optional<ShardIndex> target;  // of the source's last move for bytes
  };

  // The fullest source gives first. `give` returns false if the source has nothing more.
  void AskSources(bool (Leveler::*give)(ShardIndex, Offers*)) {
    std::priority_queue<std::pair<double, ShardIndex>> sources;
    for (const ShardIndex shard : ledger_.Pool(zone_)) {
      // The parts of a hot chunk are a cheaper relief than all the other chunks of its shard.
      const bool waits = kind_ == Kind::kLoad && ledger_.SplittingLoad(shard) > load_.width;
      if (ValueOf(shard) > band_.mean && !waits) sources.emplace(ValueOf(shard), shard);
    }
    while (!sources.empty() && !targets_.empty() && Wants(sources.top().second, targets_.begin()->second)) {
      const ShardIndex source = sources.top().second;
      sources.pop();
      const auto [offers, is_new] = offers_.try_emplace(source);
      if (is_new) offers->second = OffersOf(source);
      if ((this->*give)(source, &offers->second) && ValueOf(source) > band_.mean)
        sources.emplace(ValueOf(source), source);
    }
  }

  bool by_bytes() const { return kind_ == Kind::kBytes || kind_ == Kind::kShares; }
  Goal goal() const { return shares_ != nullptr ? Goal::kShares : by_bytes() ? Goal::kBytes : Goal::kLoad; }
  double ValueOf(ShardIndex shard) const {
    if (shares_ != nullptr) return static_cast<double>(shares_->bytes[shard]);
    return by_bytes() ? static_cast<double>(ledger_.SettledBytes(shard)) : ledger_.sums(shard).load;
  }
  double WeightOf(const Unit& unit) const { return by_bytes() ? static_cast<double>(unit.bytes) : unit.load; }
  bool Wants(ShardIndex source, ShardIndex target) const {
    return ValueOf(target) < (ValueOf(source) > band_.high() ? band_.mean : band_.low());
  }
  bool CanSplit(const Unit& unit) const {
    return ledger_.IsDivisible(unit.chunk) && (by_bytes() || snapshot_.chunks[unit.chunk].shape == Shape::kSpread);
  }

  bool HasLoad(const Unit& unit) const { return unit.load > load_.width / 100; }
  bool IsHotAmong(const Shares& shares, const Unit& unit) const {
    return HasLoad(unit) &&
           unit.load * shares.band.mean > kHotFactor * shares.mean_load * static_cast<double>(unit.bytes);
  }

  // Whether the unit pays for its move.
  bool IsWorthMoving(const Unit& unit, ShardIndex source) const {
    if (shares_ != nullptr) return unit.bytes > 0;
    const Shares* const shares = ledger_.SharesOf(snapshot_.chunks[unit.chunk].collection);
    if (shares != nullptr && (by_bytes() || !IsHotAmong(*shares, unit))) return false;
    if (kind_ == Kind::kBytes)
      return unit.bytes > 0 && 10 * unit.bytes * ledger_.sums(source).chunks >=
                                   ledger_.SettledBytes(source) - ledger_.mean_shares().bytes;
    const double usual = load_.mean * static_cast<double>(unit.bytes) / std::max(bytes_.mean, 1.0);
    return unit.load > (kind_ == Kind::kHotChunks ? kHotFactor : kColdFactor) * usual &&
           unit.load >= static_cast<double>(ledger_.policy().least_load) / 100;
  }

  Offers OffersOf(ShardIndex source) const {
    Offers offers;
    for (const Unit& unit :
         shares_ != nullptr ? ledger_.UnitsOn(source, collection_) : std::span(ledger_.UnitsOn(source))) {
      if (ledger_.IsFree(unit.chunk) && !unit.pinned && !unit.off && !unit.resting &&
          ledger_.ZoneNumber(unit.chunk) == zone_ && IsWorthMoving(unit, source))
        offers.units.push_back(&unit);
    }
    if (!by_bytes()) {
      std::ranges::stable_sort(offers.units, {},
                               [](const Unit* unit) { return unit->load / static_cast<double>(unit->bytes + 1); });
      return offers;
    }
    offers.copies = GroupByCopy(snapshot_, std::exchange(offers.units, {}));
    // A part of a small copy is cheaper to remove than a part of a large one.
    std::ranges::stable_sort(offers.copies, std::greater(), [](const UnitsOfCopy& copy) { return copy.sum.bytes; });
    for (const UnitsOfCopy& copy : offers.copies) std::ranges::copy(copy.units, std::back_inserter(offers.units));
    // Whole copies go in a mixed order, so that a new shard gets a part of each collection.
    std::ranges::sort(offers.copies, {},
                      [this](const UnitsOfCopy& copy) { return Random(snapshot_.chunks[copy.sum.chunk].copy).Next(); });
    return offers;
  }

  bool KeepsToTheBand(const Unit& unit, ShardIndex source, ShardIndex target) const {
    const double weight = WeightOf(unit);
    // Bytes that pass the mean would often have to move again.
    const double slack = by_bytes() ? band_.width / 2 : band_.width;
    return weight < ValueOf(source) - ValueOf(target) && ValueOf(target) + weight <= band_.mean + slack &&
           ValueOf(source) - weight >= band_.mean - slack;
  }

  bool Fits(const Unit& unit, ShardIndex source, ShardIndex target) const {
    const bool stays_whole =
        !ledger_.IsDivisible(unit.chunk) || (!by_bytes() && snapshot_.chunks[unit.chunk].shape == Shape::kOneKey);
    const double gap = ValueOf(source) - ValueOf(target);
    return KeepsToTheBand(unit, source, target) || (stays_whole && gap > 0 && WeightOf(unit) <= kPartOfGap * gap);
  }

  bool Allows(const Unit& unit, ShardIndex source, ShardIndex target) const {
    if (!Wants(source, target) || !ledger_.HasRoom(target, unit.bytes, ledger_.comfortable_percent())) return false;
    if (!by_bytes() || !HasLoad(unit)) return true;
    if (shares_ != nullptr && !IsHotAmong(*shares_, unit)) return true;
    return ledger_.sums(target).load + unit.load <= load_.high() &&
           ledger_.sums(source).load - unit.load >= load_.low();
  }

  template <typename Takes>
  std::optional<ShardIndex> TargetFor(const Offers& offers, const Takes& takes) const {
    if (offers.target && takes(*offers.target)) return offers.target;
    constexpr int kTargetsToTry = 8;
    int tried = 0;
    for (const auto& [value, target] : targets_) {
      if (takes(target)) return target;
      if (++tried == kTargetsToTry) break;
    }
    return std::nullopt;
  }

  void Move(const Unit& unit, ShardIndex source, ShardIndex target, Offers* offers) {
    targets_.erase({ValueOf(target), target});
    ledger_.Add(StepFor(Step::Kind::kMove, unit, source, target));
    if (ValueOf(target) < band_.mean) targets_.emplace(ValueOf(target), target);
    if (by_bytes()) offers->target = target;
  }

  bool GiveCopy(ShardIndex source, Offers* offers) {
    while (!offers->copies.empty()) {
      const UnitsOfCopy copy = std::move(offers->copies.back());
      offers->copies.pop_back();
      const std::optional<ShardIndex> target = TargetFor(*offers, [&](ShardIndex shard) {
        return KeepsToTheBand(copy.sum, source, shard) && Allows(copy.sum, source, shard);
      });
      if (!target) continue;
      for (const Unit* const unit : copy.units) Move(*unit, source, *target, offers);
      return true;
    }
    return false;
  }

  bool GiveOne(ShardIndex source, Offers* offers) {
    const ShardIndex least = targets_.begin()->second;
    while (!offers->units.empty()) {
      const Unit& unit = *offers->units.back();
      offers->units.pop_back();
      if (!ledger_.IsFree(unit.chunk)) continue;
      const auto takes = [&](ShardIndex shard) { return Fits(unit, source, shard) && Allows(unit, source, shard); };
      if (const std::optional<ShardIndex> target = TargetFor(*offers, takes)) {
        Move(unit, source, *target, offers);
        return true;
      }
      const bool smaller = offers->too_large == nullptr || WeightOf(unit) < WeightOf(*offers->too_large);
      if (smaller && CanSplit(unit) && !Fits(unit, source, least) && PartMayMove(unit, source, least))
        offers->too_large = &unit;
    }
    // Many shards within the band could serve one target, and a split on one of them is enough.
    if (offers->too_large != nullptr && (ValueOf(source) > band_.high() || !std::exchange(has_split_, true)))
      ledger_.Add(StepFor(Step::Kind::kSplit, *offers->too_large, source, least));
    return false;
  }

  // Whether a part of the size that the target needs would be allowed.
  bool PartMayMove(const Unit& unit, ShardIndex source, ShardIndex target) const {
    const double part = std::min(0.5, band_.width / WeightOf(unit));
    // For shares, a split may separate cold documents from hot ones.
    const double load = shares_ != nullptr ? 0 : part * unit.load;
    return Allows({.bytes = static_cast<int64_t>(part * static_cast<double>(unit.bytes)), .load = load}, source,
                  target);
  }

  Step StepFor(Step::Kind kind, const Unit& unit, ShardIndex source, ShardIndex target) const {
    return {kind, goal(), unit.chunk, target, false, ValueOf(source), ValueOf(target), band_.mean};
  }

  Ledger& ledger_;
  const Snapshot& snapshot_;
  const int zone_;
  const Kind kind_;
  const uint32_t collection_;
  const Shares* const shares_;  // only for kShares
  const Band load_;
  const Band bytes_;
  const Band band_;
  std::set<std::pair<double, ShardIndex>> targets_;  // below the mean
  std::map<ShardIndex, Offers> offers_;
  bool has_split_ = false;
};

}  // namespace

void Level(Ledger& ledger) {
  for (const auto& [collection, shares] : ledger.plan().shares)
    Leveler(&ledger, Ledger::kNoZone, Leveler::Kind::kShares, collection).Run();
  for (int zone = ledger.zones() - 1; zone >= Ledger::kNoZone; --zone) {
    Leveler(&ledger, zone, Leveler::Kind::kHotChunks).Run();
    // Ordinary chunks take their share of the load along. So they move for load only after the bytes are even.
    const size_t before = ledger.plan().steps.size();
    Leveler(&ledger, zone, Leveler::Kind::kBytes).Run();
    if (ledger.plan().steps.size() == before) Leveler(&ledger, zone, Leveler::Kind::kLoad).Run();
  }
}

}  // namespace terrane::balancer
