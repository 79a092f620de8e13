#include "tools/streams/stream_run.h"

#include "common/base/random.h"
#include "common/base/status.h"

namespace terrane::tools {
namespace {

// After a kill, Kafka gets the events of this time again.
constexpr std::chrono::milliseconds kBetweenPositionsWithEvents(250);
// The position must advance without events too, or the cluster would forget it.
constexpr std::chrono::seconds kBetweenPositionsWithoutEvents(5);

}  // namespace

StreamRun::StreamRun(StreamRecords* records, StreamTarget* target, Options options, Host host)
    : records_(*records),
      target_(*target),
      options_(std::move(options)),
      host_(std::move(host)),
      request_(options_.request),
      record_(options_.record) {}

absl::Status StreamRun::Run() {
  TERRANE_ASSIGN_OR_RETURN(v1::ReadChangesResponse page, Begin());
  absl::Status status = Follow(std::move(page));
  if (status.ok() || absl::IsCancelled(status)) return records_.Store(record_);
  // This only saves repeated events, so the first error is the one to report.
  if (has_unstored_events_) records_.Store(record_).IgnoreError();
  return status;
}

// Reads the first page before it claims the stream. So a command that the cluster refuses stores nothing.
absl::StatusOr<v1::ReadChangesResponse> StreamRun::Begin() {
  record_.run = NewUniqueId();
  TERRANE_ASSIGN_OR_RETURN(record_.cluster, records_.Cluster());
  TERRANE_ASSIGN_OR_RETURN(const std::optional<StreamRecord> stored, records_.Find(record_.name));
  TERRANE_ASSIGN_OR_RETURN(record_, ContinueStream(record_, options_.is_named, stored, target_.LastToken()));
  continues_ = stored || !record_.token.empty();
  if (continues_) ContinueAt(record_, &request_);
  TERRANE_ASSIGN_OR_RETURN(v1::ReadChangesResponse page, Read(/*is_endless=*/false));
  if (request_.start_time() != 0) {
    record_.time = request_.start_time() - 1;
  } else if (!continues_) {
    Advance(page);  // a stream that begins now has no events in its first page
  }
  TERRANE_ASSIGN_OR_RETURN(own_collection_, records_.Claim(record_));
  stored_at_ = Clock::System()->Now();
  if (stored && stored->options != record_.options) host_.warn("the last run had other options: " + stored->options);
  host_.began(record_, continues_);
  continues_ = true;
  return page;
}

absl::StatusOr<v1::ReadChangesResponse> StreamRun::Read(bool is_endless) {
  absl::StatusOr<v1::ReadChangesResponse> page = host_.read(request_, is_endless);
  if (!absl::IsOutOfRange(page.status()) || !continues_) return page;
  return MakeStatus(absl::StatusCode::kOutOfRange, MessageOf(page.status()),
                    ". The target has missed changes. To begin anew, run terrane stream forget ", record_.name,
                    options_.is_file ? " and move the file away" : "");
}

// A page that has `ended` is no end here: the stream follows the next collection of that name.
absl::Status StreamRun::Follow(v1::ReadChangesResponse page) {
  while (true) {
    TERRANE_RETURN_IF_ERROR(Deliver(page));
    if (page.complete_time() >= options_.end || host_.cancelled()) return absl::OkStatus();
    TERRANE_RETURN_IF_ERROR(StoreIfDue());
    ContinueAt(record_, &request_);
    TERRANE_ASSIGN_OR_RETURN(page, Read(/*is_endless=*/options_.end == kEndless));
  }
}

absl::Status StreamRun::Deliver(const v1::ReadChangesResponse& page) {
  std::vector<std::string_view> events;
  std::string_view last_event;
  for (const v1::ChangeEvent& event : page.events()) {
    // Otherwise each stored position would be an event, which needs a new position.
    if (event.collection_id() == own_collection_) continue;
    events.emplace_back(event.document());
    last_event = event.resume_token();
  }
  TERRANE_RETURN_IF_ERROR(target_.Deliver(events));
  Advance(page);
  if (events.empty()) return absl::OkStatus();
  record_.last_event = last_event;
  has_unstored_events_ = true;
  delivered_ += static_cast<int64_t>(events.size());
  host_.delivered(record_, delivered_);
  return absl::OkStatus();
}

void StreamRun::Advance(const v1::ReadChangesResponse& page) {
  record_.token = page.resume_token();
  record_.time = page.complete_time();
}

absl::Status StreamRun::StoreIfDue() {
  const std::chrono::milliseconds pause =
      has_unstored_events_ ? kBetweenPositionsWithEvents : kBetweenPositionsWithoutEvents;
  if (Clock::System()->Now() < stored_at_ + pause) return absl::OkStatus();
  absl::Status status = records_.Store(record_);
  stored_at_ = Clock::System()->Now();
  if (status.ok()) has_unstored_events_ = false;
  if (!absl::IsUnavailable(status) && !absl::IsDeadlineExceeded(status) && !absl::IsResourceExhausted(status))
    return status;
  host_.warn(std::string(MessageOf(status)));  // the old position loses nothing, so the stream continues
  return absl::OkStatus();
}

}  // namespace terrane::tools
