#include "net/rpc/clock_link.h"

#include <algorithm>
#include <fstream>
#include <utility>

#include "common/base/status.h"
#include "common/runtime/logging.h"
#include "net/rpc/machine_condition.h"
#include "terrane/v1/metadata.stubs.h"

namespace terrane::rpc {
namespace {

using std::chrono::milliseconds;

constexpr milliseconds kBetweenClockLooks(100);
constexpr milliseconds kBetweenClockVotes(1000);
constexpr milliseconds kTimeForClockCall(1000);
// After a start or a jump, the time of the cluster may change. All processes should then follow within a moment.
constexpr std::chrono::seconds kClockWatchfulFor(5);

std::string KernelWord(const std::string& name) {
  std::string word;
  std::ifstream("/proc/sys/kernel/" + name) >> word;
  return word;
}

}  // namespace

ClockLink::ClockLink(Options options)
    : options_(std::move(options)),
      machine_(KernelWord("random/boot_id")),
      process_(StrCat(KernelWord("hostname"), " ", options_.endpoint)),
      client_(options_.pool, {}),
      loop_([this] { Run(); }) {}

void ClockLink::Stop() {
  loop_.BeginStop();
  client_.Cancel();
  loop_.Stop();
}

void ClockLink::Run() {
  MonotonicTime due{0};
  while (true) {
    const ClockTrust trust = clock_.Look();
    LogChanges(trust);
    if (HasNews(trust) || clock_.Now() >= due) {
      const milliseconds pause = Compare();
      due = clock_.Now() + pause;
    }
    if (!loop_.Sleep(std::min<MonotonicTime>(kBetweenClockLooks, due - clock_.Now()))) return;
  }
}

bool ClockLink::HasNews(const ClockTrust& trust) {
  const bool has_refused = options_.hybrid->TakeRefusal();
  if (!trust.HasJudge()) return false;
  const std::optional<WallTime> run = options_.hybrid->RunsAheadAt();
  const bool has_leapt = run && (!told_run_ || *run - clock_.Wall() > *told_run_ + kBetweenClockLooks);
  return has_refused || has_leapt || trust.jumped() > looked_;
}

void ClockLink::BeginExchange(Exchange* exchange) {
  *exchange = {};
  v1::CompareClocksRequest& request = exchange->request;
  const ClockTrust trust = clock_.Look();
  exchange->looked = looked_ = clock_.Now();
  request.set_process(process_);
  request.set_machine(machine_);
  if (poll_ != 0 && bridge_.Error() <= kClocksAgree / 2) {
    const ClockVote vote = trust.Vote(looked_);
    request.set_poll(poll_);
    request.set_zero_ms(bridge_.ToTheirs(vote.zero).count());
    request.set_jumped(vote.jumped);
    if (vote.standing) request.set_standing_zero_ms(bridge_.ToTheirs(*vote.standing).count());
  }
  request.set_runs_ahead_at_ms(options_.hybrid->RunsAheadAt().value_or(WallTime(0)).count());
  exchange->sent = clock_.Now();
}

milliseconds ClockLink::Compare() {
  Exchange exchange;
  BeginExchange(&exchange);
  absl::Status status;
  if (!options_.answer_here || !options_.answer_here(exchange.request, &exchange.answer)) {
    client_.tracker().SetEndpoints(options_.metadata());
    // This node may be elected meanwhile, and need not be able to reach its own address.
    const milliseconds limit = options_.answer_here && poll_ == 0 ? kTimeForClockCall / 2 : kTimeForClockCall;
    status = client_.Call(clock_.Now() + limit, [&](const auto& channel, grpc::ClientContext* context) {
      BeginExchange(&exchange);
      return v1::Metadata::NewStub(channel)->CompareClocks(context, exchange.request, &exchange.answer);
    });
  }
  exchange.received = clock_.Now();
  if (status.ok()) return TakeAnswer(exchange);
  if (absl::IsUnavailable(status) || absl::IsDeadlineExceeded(status) || absl::IsCancelled(status))
    return kBetweenClockLooks;
  // A node of an older version answers so even if it does not lead.
  clock_.HearOfNoJudge();
  client_.tracker().Failed(client_.tracker().Current(), Unavailable("it compares no clocks"));
  return kBetweenClockVotes;
}

milliseconds ClockLink::TakeAnswer(const Exchange& exchange) {
  using Answer = v1::CompareClocksResponse;
  const Answer& answer = exchange.answer;
  told_run_.reset();
  if (answer.runs_ahead_at_ms() != 0) {
    options_.hybrid->RunAheadWith(WallTime(answer.runs_ahead_at_ms()));
    told_run_ = WallTime(answer.runs_ahead_at_ms()) - clock_.Wall();
  }
  const bool is_new_poll = std::exchange(poll_, answer.poll()) != answer.poll();
  if (is_new_poll) bridge_ = {};
  const bool fits = bridge_.Measure(exchange.sent, MonotonicTime(answer.now_ns()), exchange.received);
  if (is_new_poll) return milliseconds(0);  // now it can vote
  if (!fits) return kBetweenClockLooks;
  if (answer.kind() == Answer::TOO_FEW) {
    clock_.HearOfNoJudge();
    return kBetweenClockVotes;
  }
  if (answer.kind() == Answer::SURE || answer.kind() == Answer::UNSURE) {
    const auto kind = answer.kind() == Answer::SURE ? ClockVerdict::Kind::kSure : ClockVerdict::Kind::kUnsure;
    clock_.Hear({kind, bridge_.ToOurs(WallTime(answer.zero_ms()))}, bridge_.Error(), exchange.looked);
  }
  const ClockTrust trust = clock_.Look();
  if (!trust.HasAnswer()) return kBetweenClockLooks;
  const MonotonicTime watchful_from = trust.jumped() ? *trust.jumped() + ClockTrust::kProbation : started_;
  return exchange.received < watchful_from + kClockWatchfulFor ? 2 * kBetweenClockLooks : kBetweenClockVotes;
}

void ClockLink::LogChanges(const ClockTrust& trust) {
  if (std::exchange(was_suspect_, trust.IsSuspect()) != trust.IsSuspect()) {
    Log(was_suspect_ ? LogLevel::kWarn : LogLevel::kInfo, "clock",
        was_suspect_ ? "does not use the wall clock of this machine: it differs from the time of the cluster"
                     : "uses the wall clock of this machine again",
        {{"ahead_ms", trust.Offset().count()}});
  }
  const milliseconds ahead = HybridAhead(options_.hybrid);
  const bool is_ahead = was_ahead_ ? options_.hybrid->RunsAheadAt().has_value() : ahead > 4 * HybridClock::kMaxAhead;
  if (std::exchange(was_ahead_, is_ahead) != is_ahead) {
    LogInfo("clock", is_ahead ? "hybrid time is ahead, and runs at half speed" : "hybrid time is no longer ahead",
            {{"ahead_ms", ahead.count()}});
  }
}

void ClockLink::WriteMetrics(metrics::Page* page) const {
  using Seconds = std::chrono::duration<double>;
  const ClockTrust trust = clock_.Look();
  page->Gauge("terrane_clock_offset_seconds", "How far the wall clock of the machine is ahead of the cluster's time.",
              {}, Seconds(trust.Offset()).count());
  page->Gauge("terrane_clock_machine_seconds", "The wall clock of the machine, since 1970.", {},
              Seconds(std::chrono::system_clock::now().time_since_epoch()).count());
  page->Gauge("terrane_clock_suspect", "1 if the process does not use the wall clock of its machine.", {},
              trust.IsSuspect() ? 1 : 0);
  page->Gauge("terrane_clock_hybrid_ahead_seconds", "How far hybrid time is ahead of the cluster's time.", {},
              Seconds(HybridAhead(options_.hybrid)).count());
}

}  // namespace terrane::rpc
