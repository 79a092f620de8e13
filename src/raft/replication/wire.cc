#include "raft/replication/wire.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <utility>

namespace terrane::replication {
namespace {

void Put(const StartId& start, v1::RaftStart* proto) {
  proto->set_incarnation(start.incarnation);
  proto->set_start(start.start);
}

StartId Take(const v1::RaftStart& proto) {
  return {proto.incarnation(), proto.start()};
}

void Put(const raft::Message& message, v1::RaftMessage* proto) {
  proto->set_type(static_cast<uint32_t>(message.type));
  proto->set_from(message.from.value());
  proto->set_to(message.to.value());
  proto->set_term(message.term.value());
  proto->set_index(message.index.value());
  proto->set_log_term(message.log_term.value());
  proto->set_commit(message.commit.value());
  proto->set_reject(message.reject);
  proto->set_transfer(message.transfer);
  proto->set_campaign_term(message.campaign_term.value());
  proto->set_hint_index(message.hint_index.value());
  proto->set_hint_term(message.hint_term.value());
  proto->set_context(message.context);
  proto->set_echo(message.echo);
  proto->set_needed(message.needed.value());
  proto->set_covered(message.covered.value());
  if (message.disk_delay) {
    const int64_t delay = std::chrono::duration_cast<std::chrono::milliseconds>(*message.disk_delay).count();
    proto->set_disk_delay_ms(static_cast<uint32_t>(std::clamp<int64_t>(delay, 0, UINT32_MAX)));
  }
  for (const raft::Entry& entry : message.entries) {
    v1::RaftEntry* e = proto->add_entries();
    e->set_term(entry.term.value());
    e->set_index(entry.index.value());
    e->set_type(static_cast<uint32_t>(entry.type));
    e->set_data(entry.data.view().data(), entry.data.view().size());
  }
  if (message.snapshot != nullptr) {
    v1::RaftSnapshot* s = proto->mutable_snapshot();
    s->set_index(message.snapshot->index.value());
    s->set_term(message.snapshot->term.value());
    s->set_configuration(raft::EncodeConfiguration(message.snapshot->configuration));
    s->set_address(message.snapshot->address);
  }
}

// False: the message is invalid, or only newer versions know its type.
bool Take(v1::RaftMessage* proto, raft::Message* message) {
  message->type = static_cast<raft::MessageType>(proto->type());
  message->from = ReplicaId(proto->from());
  message->to = ReplicaId(proto->to());
  message->term = Term(proto->term());
  message->index = Position(proto->index());
  message->log_term = Term(proto->log_term());
  message->commit = Position(proto->commit());
  message->reject = proto->reject();
  message->transfer = proto->transfer();
  message->campaign_term = Term(proto->campaign_term());
  message->hint_index = Position(proto->hint_index());
  message->hint_term = Term(proto->hint_term());
  message->context = proto->context();
  message->echo = proto->echo();
  message->needed = Position(proto->needed());
  message->covered = Position(proto->covered());
  if (proto->has_disk_delay_ms()) message->disk_delay = std::chrono::milliseconds(proto->disk_delay_ms());
  if (proto->type() == 0 || proto->type() > static_cast<uint32_t>(raft::MessageType::kReadIndexAnswer)) return false;
  message->entries.reserve(static_cast<size_t>(proto->entries_size()));
  for (v1::RaftEntry& e : *proto->mutable_entries()) {
    if (e.type() > static_cast<uint32_t>(raft::EntryType::kConfiguration)) return false;
    message->entries.push_back({Term(e.term()), Position(e.index()), static_cast<raft::EntryType>(e.type()),
                                raft::Payload(std::move(*e.mutable_data()))});
  }
  if (message->type != raft::MessageType::kInstallSnapshot) return true;
  auto snapshot = std::make_shared<raft::SnapshotReference>();
  snapshot->index = Position(proto->snapshot().index());
  snapshot->term = Term(proto->snapshot().term());
  std::optional<raft::Configuration> configuration = raft::DecodeConfiguration(proto->snapshot().configuration());
  if (!configuration) return false;
  snapshot->configuration = *std::move(configuration);
  snapshot->address = proto->snapshot().address();
  message->snapshot = std::move(snapshot);
  return true;
}

}  // namespace

v1::RaftBatch ToProto(PeerBatch batch) {
  v1::RaftBatch proto;
  proto.set_cluster(std::move(batch.cluster));
  proto.set_group(std::move(batch.group));
  proto.set_from(batch.from.value());
  proto.set_to(batch.to.value());
  Put(batch.start, proto.mutable_start());
  if (batch.acknowledged.incarnation != 0) Put(batch.acknowledged, proto.mutable_acknowledged());
  proto.set_greeting(batch.greeting);
  proto.set_joining(batch.joining);
  proto.set_replaced_at(batch.replaced_at.value());
  proto.set_feature_level(batch.feature_level);
  proto.set_address(std::move(batch.address));
  proto.set_hybrid_time(batch.hybrid_time);
  proto.set_epoch(batch.epoch);
  proto.set_held_up(std::move(batch.held_up));
  if (batch.condition) *proto.mutable_condition() = *std::move(batch.condition);
  for (const raft::Message& message : batch.messages) Put(message, proto.add_messages());
  return proto;
}

PeerBatch FromProto(v1::RaftBatch* proto) {
  PeerBatch batch;
  batch.cluster = proto->cluster();
  batch.group = proto->group();
  batch.from = ReplicaId(proto->from());
  batch.to = ReplicaId(proto->to());
  batch.start = Take(proto->start());
  batch.acknowledged = Take(proto->acknowledged());
  batch.greeting = proto->greeting();
  batch.joining = proto->joining();
  batch.replaced_at = Position(proto->replaced_at());
  batch.address = proto->address();
  batch.hybrid_time = proto->hybrid_time();
  batch.epoch = proto->epoch();
  batch.held_up = proto->held_up();
  if (proto->has_condition()) batch.condition = proto->condition();
  batch.feature_level = LevelFrom(proto->feature_level());
  for (v1::RaftMessage& m : *proto->mutable_messages()) {
    raft::Message message;
    if (Take(&m, &message)) batch.messages.push_back(std::move(message));
  }
  return batch;
}

}  // namespace terrane::replication
