#include "raft/replication/peer_service.h"

#include <algorithm>

#include "common/base/status.h"
#include "raft/replication/checkpoint_stream.h"
#include "raft/replication/wire.h"

namespace terrane::replication {
namespace {

constexpr int kCheckpointStreams = 4;  // to peers, at the same time
constexpr std::chrono::milliseconds kBetweenLooks{50};
// After a pause, the streams may send as much at once as in this time.
constexpr std::chrono::milliseconds kCheckpointBurst{100};

}  // namespace

// --- Streams ---

bool IncomingStreams::Add(IncomingStream* stream) {
  std::lock_guard lock(mutex_);
  if (open_) streams_.insert(stream);
  return open_;
}

void IncomingStreams::Remove(IncomingStream* stream) {
  std::lock_guard lock(mutex_);
  streams_.erase(stream);
}

void IncomingStreams::Open() {
  std::lock_guard lock(mutex_);
  open_ = true;
}

void IncomingStreams::EndAll() {
  std::lock_guard lock(mutex_);
  open_ = false;
  const std::set<IncomingStream*> all = streams_;  // a copy, because a stream that ends at once removes itself
  for (IncomingStream* stream : all) stream->End();
}

void IncomingStream::Begin(PeerService* service) {
  if (service != nullptr && service->streams_.Add(this)) {
    service_ = service;
    StartRead(&batch_);
  } else {
    End();
  }
}

void IncomingStream::OnReadDone(bool ok) {
  if (!ok) return End();
  if (service_ == nullptr) {
    service_ = find_(batch_);
    if (service_ == nullptr || !service_->streams_.Add(this)) {
      service_ = nullptr;
      return End();
    }
  }
  if (!service_->gate_.With([&](PeerReceiver* receiver) { receiver->OnBatch(FromProto(&batch_)); })) return End();
  batch_.Clear();
  StartRead(&batch_);
}

void IncomingStream::OnDone() {
  if (service_ != nullptr) service_->streams_.Remove(this);
  delete this;
}

void IncomingStream::End() {
  if (!ended_.exchange(true)) {
    Finish(grpc::Status(grpc::StatusCode::UNAVAILABLE, "the log of this replica is not running"));
  }
}

bool IncomingFeed::Parse(std::string_view message) {
  if (!batch_.ParseFromArray(message.data(), static_cast<int>(message.size()))) return false;
  if (!batch_.address().empty()) address_ = batch_.address();
  return true;
}

// --- The service ---

PeerService::PeerService(Identity identity, FileSystem* file_system, uint64_t checkpoint_bytes_per_second, Clock* clock,
                         std::function<void()> start_again)
    : identity_(std::move(identity)),
      file_system_(file_system),
      start_again_(std::move(start_again)),
      checkpoint_bytes_per_second_(checkpoint_bytes_per_second),
      clock_(clock),
      limiter_(kCheckpointBurst),
      executor_("ckpt", kCheckpointStreams) {}

void PeerService::Open(PeerReceiver* receiver) {
  static std::atomic<uint64_t> openings{0};
  opening_ = ++openings;
  gate_.Open(receiver);
  streams_.Open();
  const MutexLock lock(wait_mutex_);
  open_ = true;
}

void PeerService::Close() {
  gate_.Close();
  streams_.EndAll();
  const MutexLock lock(wait_mutex_);
  open_ = false;
  closed_.notify_all();
}

frames::FeedReceiver::Take PeerService::OpenFeed() {
  return [this, feed = IncomingFeed()](std::string_view message) mutable {
    if (!feed.Parse(message)) return false;
    TakeBatch(&feed);
    return true;
  };
}

void PeerService::TakeBatch(IncomingFeed* feed) {
  gate_.With([&](PeerReceiver* receiver) {
    // Only the first batch of a connection has the address, and this log may have started since.
    if (std::exchange(feed->opening_, opening_.load()) != opening_) feed->batch_.set_address(feed->address_);
    receiver->OnBatch(FromProto(&feed->batch_));
  });
}

grpc::ServerReadReactor<v1::RaftBatch>* RefuseStranger(grpc::CallbackServerContext* context) {
  class Refusal final : public grpc::ServerReadReactor<v1::RaftBatch> {
   public:
    explicit Refusal(const absl::Status& why) { Finish(rpc::ToGrpc(why)); }
    void OnDone() override { delete this; }
  };
  const absl::Status admitted = rpc::AdmitPeer(context);
  return admitted.ok() ? nullptr : new Refusal(admitted);
}

grpc::ServerReadReactor<v1::RaftBatch>* PeerService::Send(grpc::CallbackServerContext* context, v1::RaftBatchSummary*) {
  if (auto* const refusal = RefuseStranger(context)) return refusal;
  return new IncomingStream(this);
}

absl::Status PeerService::WithLog(const std::string& group, const std::function<absl::Status(PeerReceiver*)>& fn) {
  if (group != identity_.group) return FailedPrecondition("this is a replica of ", identity_.group, ", not of ", group);
  absl::Status status = Unavailable("the log of this replica is not running");
  gate_.With([&](PeerReceiver* receiver) { status = fn(receiver); });
  return status;
}

grpc::ServerUnaryReactor* PeerService::Describe(grpc::CallbackServerContext* context,
                                                const v1::DescribeLogRequest* request, v1::LogReport* report) {
  return rpc::RunBlocking(context, &executor_, [=, this](const rpc::Call&) {
    return WithLog(request->group(), [&](PeerReceiver* receiver) {
      const LogStanding standing = receiver->Standing();
      report->set_replica_id(identity_.replica.value());
      report->set_last(standing.last.position.value());
      report->set_last_term(standing.last.term.value());
      report->set_committed(standing.committed.value());
      report->set_has_data(standing.has_data);
      report->set_has_leader(standing.has_leader);
      report->set_without_leader_ms(standing.without_leader ? standing.without_leader->count() : -1);
      for (const ReplicaId voter : standing.voters) report->add_voters(voter.value());
      report->set_applied(standing.applied.value());
      for (const MemberStatus& member : standing.members) {
        (*report->mutable_members())[member.replica.value()] = member.address;
        if (member.leads) report->set_leader(member.replica.value());
      }
      *report->mutable_condition() = standing.condition;
      return absl::OkStatus();
    });
  });
}

grpc::ServerUnaryReactor* PeerService::ContinueAlone(grpc::CallbackServerContext* context,
                                                     const v1::ContinueAloneRequest* request,
                                                     v1::ContinueAloneResponse*) {
  return rpc::RunUnary(context, &executor_, [=, this](const rpc::Call&, const rpc::Done& done) {
    if (!start_again_) return done(FailedPrecondition("this process cannot start itself again"));
    const absl::Status prepared = WithLog(request->group(), [&](PeerReceiver* receiver) {
      return receiver->PrepareLoneStart(Position(request->last()));
    });
    done(prepared);
    if (prepared.ok()) start_again_();
  });
}

grpc::ServerWriteReactor<v1::CheckpointChunk>* PeerService::FetchCheckpoint(grpc::CallbackServerContext* context,
                                                                            const v1::FetchCheckpointRequest* request) {
  return rpc::RunStream<v1::CheckpointChunk>(
      context, &executor_, [this, request](std::shared_ptr<rpc::ServerStream<v1::CheckpointChunk>> stream) {
        const Identity& me = identity_;
        if (request->cluster() != me.cluster || request->group() != me.group || request->to() != me.replica.value()) {
          return stream->Finish(FailedPrecondition("this is replica ", me.replica.value(), " of ", me.group,
                                                   " in cluster ", me.cluster, ", not replica ", request->to(), " of ",
                                                   request->group(), " in cluster ", request->cluster()));
        }
        const Position at_least(request->at_least());
        const CheckpointPlace from{request->resume_id(), request->resume_file(), request->resume_offset(),
                                   request->stores_progress()};
        auto give = [this, stream, from, level = LevelFrom(request->feature_level())](
                        absl::StatusOr<std::shared_ptr<const Checkpoint>> checkpoint) {
          if (!checkpoint.ok()) return stream->Finish(checkpoint.status());
          if (level < (*checkpoint)->feature_level) {
            return stream->Finish(FailedPrecondition("the data has feature level ", (*checkpoint)->feature_level,
                                                     ", and the program that asks for it knows ", level,
                                                     ": start a newer version of it"));
          }
          const bool posted = executor_.Post([this, stream, from, checkpoint = *std::move(checkpoint)]() mutable {
            absl::Status sent = SendCheckpoint(
                file_system_, *checkpoint, from, [this, &stream](uint64_t bytes) { return WaitTurn(bytes, *stream); },
                [&](v1::CheckpointChunk chunk) { return stream->Write(std::move(chunk)); });
            checkpoint.reset();
            stream->Finish(std::move(sent));
          });
          if (!posted) stream->Finish(Unavailable("this replica is stopping"));
        };
        if (!gate_.With([&](PeerReceiver* receiver) {
              receiver->OnCheckpointWanted(ReplicaId(request->from()), at_least, from.id, give);
            })) {
          stream->Finish(Unavailable("the log of this replica is not running"));
        }
      });
}

absl::Status PeerService::WaitTurn(uint64_t bytes, const rpc::ServerStream<v1::CheckpointChunk>& stream) {
  MutexLock lock(wait_mutex_);
  const MonotonicTime asked = clock_->Now();
  const RateLimiter::Turn turn =
      limiter_.Take(static_cast<int64_t>(bytes), static_cast<double>(checkpoint_bytes_per_second_), asked);
  const auto until = std::chrono::steady_clock::now() + (turn.begin - asked);
  while (open_ && !stream.cancelled()) {
    const auto now = std::chrono::steady_clock::now();
    if (now >= until) return absl::OkStatus();
    closed_.wait_until(lock, std::min(until, now + kBetweenLooks));
  }
  return Unavailable("this replica is stopping, or the reader has gone");
}

}  // namespace terrane::replication
