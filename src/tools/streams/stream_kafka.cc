#include "tools/streams/stream_kafka.h"

#include <array>
#include <utility>

#include "common/base/status.h"
#include "tools/streams/kafka_settings.h"
#include "tools/streams/stream_message.h"

namespace terrane::tools {
namespace {

constexpr int kWaitForAcknowledgementsMs = 100;
constexpr int kSurvivesDisconnects = 0x02030000;
constexpr int kWaitForDescriptionMs = 2000;
constexpr std::chrono::seconds kSilentWaitForKafka(2);

// librdkafka repeats requests by itself, and calls back only inside rd_kafka_poll and rd_kafka_flush.
class StreamTopic final : public StreamTarget {
 public:
  StreamTopic(StreamAddress address, KafkaOptions options)
      : address_(std::move(address)), options_(std::move(options)) {}
  ~StreamTopic() override {
    if (producer_ == nullptr) return;
    kafka_.rd_kafka_purge(producer_, RD_KAFKA_PURGE_F_QUEUE | RD_KAFKA_PURGE_F_INFLIGHT);
    kafka_.rd_kafka_poll(producer_, 0);
    if (topic_ != nullptr) kafka_.rd_kafka_topic_destroy(topic_);
    kafka_.rd_kafka_destroy(producer_);
  }

  absl::Status Open() {
    TERRANE_ASSIGN_OR_RETURN(KafkaSettings settings, MakeKafkaSettings(address_.brokers, options_.settings));
    most_bytes_ = MostKafkaBytes(settings);
    kafka_.rd_kafka_conf_set_opaque(settings.get(), this);
    kafka_.rd_kafka_conf_set_dr_msg_cb(settings.get(), NoteOutcome);
    kafka_.rd_kafka_conf_set_error_cb(settings.get(), NoteTrouble);
    kafka_.rd_kafka_conf_set_log_cb(settings.get(), nullptr);
    std::array<char, 512> cause{};
    rd_kafka_conf_t* const given = settings.release();
    producer_ = kafka_.rd_kafka_new(RD_KAFKA_PRODUCER, given, cause.data(), cause.size());
    if (producer_ == nullptr) {
      settings.reset(given);  // only a producer takes them over
      return InvalidArgument("--kafka-settings: ", cause.data());
    }
    topic_ = kafka_.rd_kafka_topic_new(producer_, address_.topic.c_str(), nullptr);
    if (topic_ == nullptr) return Refusal(kafka_.rd_kafka_last_error());
    return CountPartitions(/*is_endless=*/false).status();
  }

  std::string LastToken() const override { return ""; }

  absl::Status Deliver(std::span<const std::string_view> events) override {
    for (const std::string_view event : events) {
      TERRANE_ASSIGN_OR_RETURN(KafkaMessage message,
                               MessageOfEvent(event, options_.canonical, most_bytes_, options_.key_with_collection));
      if (message.is_shortened) {
        options_.warn(StrCat("the event ", TokenOfLine(message.value),
                             " is larger than message.max.bytes, so it goes without its document"));
      }
      if (!message.is_for_all_partitions) {
        TERRANE_RETURN_IF_ERROR(Send(&message, RD_KAFKA_PARTITION_UA));
        continue;
      }
      TERRANE_ASSIGN_OR_RETURN(const int partitions, CountPartitions(options_.is_endless));
      for (int partition = 0; partition < partitions; ++partition) TERRANE_RETURN_IF_ERROR(Send(&message, partition));
    }
    return AwaitAcknowledgements();
  }

 private:
  static void NoteOutcome(rd_kafka_t*, const rd_kafka_message_t* message, void* opaque) {
    auto& self = *static_cast<StreamTopic*>(opaque);
    --self.unacknowledged_;
    if (self.failure_ == RD_KAFKA_RESP_ERR_NO_ERROR) self.failure_ = message->err;
  }

  static void NoteTrouble(rd_kafka_t*, int error, const char* cause, void* opaque) {
    // The report on a single broker says more.
    if (error != RD_KAFKA_RESP_ERR__ALL_BROKERS_DOWN) static_cast<StreamTopic*>(opaque)->trouble_ = cause;
  }

  absl::Status Refusal(rd_kafka_resp_err_t error) const {
    std::array<char, 512> fatal{};
    const bool is_fatal =
        kafka_.rd_kafka_fatal_error(producer_, fatal.data(), fatal.size()) != RD_KAFKA_RESP_ERR_NO_ERROR;
    return FailedPrecondition("cannot write to ", address_.Text(), ": ",
                              is_fatal ? fatal.data() : kafka_.rd_kafka_err2str(error),
                              error == RD_KAFKA_RESP_ERR_MSG_SIZE_TOO_LARGE
                                  ? ". Set message.max.bytes in --kafka-settings to the limit of the topic"
                                  : "",
                              is_fatal && kafka_.rd_kafka_version() < kSurvivesDisconnects
                                  ? ". Before librdkafka 2.3, a lost connection can cause this; then repeat the command"
                                  : "");
  }

  // `is_done` blocks for a short time.
  absl::Status Await(bool is_endless, const std::function<bool()>& is_done) {
    const auto began = std::chrono::steady_clock::now();
    for (bool told = false; !is_done();) {
      if (options_.cancelled()) return absl::CancelledError("interrupted");
      const auto waited = std::chrono::steady_clock::now() - began;
      const std::string cause = StrCat(address_.Text(), ": ", trouble_.empty() ? "no answer" : trouble_,
                                       LimitsOfKafkaLibrary(kafka_.rd_kafka_version(), options_.settings));
      if (!is_endless && waited >= options_.patience) return Unavailable("cannot write to ", cause);
      if (waited >= kSilentWaitForKafka && !std::exchange(told, true)) options_.warn("waiting for " + cause);
    }
    trouble_.clear();
    return absl::OkStatus();
  }

  absl::StatusOr<int> CountPartitions(bool is_endless) {
    int partitions = 0;
    rd_kafka_resp_err_t error = RD_KAFKA_RESP_ERR_NO_ERROR;
    TERRANE_RETURN_IF_ERROR(Await(is_endless, [&] {
      const rd_kafka_metadata_t* description = nullptr;
      error = kafka_.rd_kafka_metadata(producer_, /*all_topics=*/0, topic_, &description, kWaitForDescriptionMs);
      if (error == RD_KAFKA_RESP_ERR_NO_ERROR) {
        error = description->topic_cnt == 1 ? description->topics->err : RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART;
        if (error == RD_KAFKA_RESP_ERR_NO_ERROR) partitions = description->topics->partition_cnt;
        kafka_.rd_kafka_metadata_destroy(description);
        // A broker that creates topics on demand reports an error until the topic is ready.
        trouble_ = kafka_.rd_kafka_err2str(error);
      }
      if (partitions > 0 || error == RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED) return true;
      kafka_.rd_kafka_poll(producer_, kWaitForAcknowledgementsMs);
      return false;
    }));
    if (partitions == 0) return Refusal(error);
    return partitions;
  }

  absl::Status Send(KafkaMessage* message, int32_t partition) {
    while (kafka_.rd_kafka_produce(topic_, partition, RD_KAFKA_MSG_F_COPY, message->value.data(), message->value.size(),
                                   message->key.data(), message->key.size(), nullptr) != 0) {
      const rd_kafka_resp_err_t error = kafka_.rd_kafka_last_error();
      if (error != RD_KAFKA_RESP_ERR__QUEUE_FULL || unacknowledged_ == 0) return Refusal(error);
      TERRANE_RETURN_IF_ERROR(AwaitAcknowledgements());
    }
    ++unacknowledged_;
    return absl::OkStatus();
  }

  absl::Status AwaitAcknowledgements() {
    TERRANE_RETURN_IF_ERROR(Await(options_.is_endless, [this] {
      kafka_.rd_kafka_flush(producer_, kWaitForAcknowledgementsMs);
      return unacknowledged_ == 0 || failure_ != RD_KAFKA_RESP_ERR_NO_ERROR;
    }));
    return failure_ == RD_KAFKA_RESP_ERR_NO_ERROR ? absl::OkStatus() : Refusal(failure_);
  }

  const KafkaLibrary& kafka_ = Kafka();
  const StreamAddress address_;
  const KafkaOptions options_;
  rd_kafka_t* producer_ = nullptr;
  rd_kafka_topic_t* topic_ = nullptr;
  size_t most_bytes_ = 0;
  int64_t unacknowledged_ = 0;
  rd_kafka_resp_err_t failure_ = RD_KAFKA_RESP_ERR_NO_ERROR;  // of the first message that has failed
  std::string trouble_;                                       // the last known reason for waiting
};

}  // namespace

absl::StatusOr<std::unique_ptr<StreamTarget>> OpenStreamTopic(const StreamAddress& address, KafkaOptions options) {
  auto topic = std::make_unique<StreamTopic>(address, std::move(options));
  TERRANE_RETURN_IF_ERROR(topic->Open());
  return topic;
}

}  // namespace terrane::tools
