#include "common/runtime/clock_poll.h"

#include <algorithm>
#include <iterator>
#include <string_view>
#include <utility>
#include <vector>

namespace terrane {
namespace {

using ClockVotes = std::vector<const ClockVote*>;

// Of an even number, the earlier one: a time that is behind expires nothing early, and is easier to correct.
const ClockVote* MiddleVote(ClockVotes votes) {
  const auto middle = votes.begin() + static_cast<std::ptrdiff_t>((votes.size() - 1) / 2);
  std::ranges::nth_element(votes, middle, {}, &ClockVote::zero);
  return *middle;
}

// Fewer than three machines cannot outvote each other, so then each process has a vote.
ClockVotes OnePerMachine(const ClockVotes& all) {
  std::map<std::string_view, ClockVotes> machines;
  for (const ClockVote* vote : all) machines[vote->machine].push_back(vote);
  if (machines.size() < 3) return all;
  ClockVotes chosen;
  chosen.reserve(machines.size());
  for (auto& [machine, votes] : machines) chosen.push_back(MiddleVote(std::move(votes)));
  return chosen;
}

ClockVotes VotesNear(const ClockVotes& votes, WallTime zero) {
  ClockVotes near;
  std::ranges::copy_if(votes, std::back_inserter(near),
                       [zero](const ClockVote* vote) { return std::chrono::abs(vote->zero - zero) <= kClocksAgree; });
  return near;
}

std::optional<WallTime> StandingZero(const ClockVotes& votes) {
  std::vector<WallTime> zeros;
  for (const ClockVote* vote : votes) {
    if (vote->standing) zeros.push_back(*vote->standing);
  }
  if (zeros.empty()) return std::nullopt;
  std::ranges::sort(zeros);
  return zeros[(zeros.size() - 1) / 2];
}

}  // namespace

void ClockPoll::Vote(const std::string& process, ClockVote vote, MonotonicTime now) {
  votes_[process] = {std::move(vote), now};
}

ClockVerdict ClockPoll::Count(Electorate electorate, MonotonicTime now) {
  using Kind = ClockVerdict::Kind;
  std::erase_if(votes_, [now](const auto& entry) { return now - entry.second.heard > kVoteLasts; });
  const bool opening = now - began_ < kOpening;
  if (2 * votes_.size() <= electorate.metadata_voters) return {.kind = opening ? Kind::kWait : Kind::kTooFew};

  ClockVotes all;
  all.reserve(votes_.size());
  for (const auto& [process, entry] : votes_) all.push_back(&entry.vote);
  const ClockVotes votes = OnePerMachine(all);
  const size_t seats = votes.size() + electorate.registered - std::min(electorate.registered, all.size());
  const WallTime middle = MiddleVote(votes)->zero;
  const ClockVotes agreeing = VotesNear(votes, middle);
  const auto steady = static_cast<size_t>(std::ranges::count(agreeing, false, &ClockVote::jumped));
  if (2 * steady > seats) return {Kind::kSure, middle};
  if (opening) return {.kind = Kind::kWait};

  WallTime zero = StandingZero(all).value_or(middle);
  if (2 * agreeing.size() > votes.size() && std::chrono::abs(middle - zero) <= kClocksAgree) zero = middle;
  return {2 * VotesNear(votes, zero).size() >= votes.size() ? Kind::kSure : Kind::kUnsure, zero};
}

}  // namespace terrane
