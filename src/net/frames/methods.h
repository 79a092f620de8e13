// The methods that a server has for requests in frames, by number.
#pragma once

#include <google/protobuf/message_lite.h>

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <utility>
#include <vector>

#include "net/frames/call.h"
#include "net/frames/shard_methods.h"

namespace terrane::v1 {
class AbortRequest;
class ApplyRequest;
class BulkWriteRequest;
class CommitRequest;
class CountRequest;
class DeleteManyRequest;
class DeleteRequest;
class FindAndModifyRequest;
class FindOneRequest;
class InsertRequest;
class ReplaceRequest;
class StatementRequest;
class UpdateManyRequest;
class UpdateRequest;
#define TERRANE_DECLARE_REQUEST(name, Request, Response, number, path) class Request;  // NOLINT: it declares Request
TERRANE_SHARD_METHODS(TERRANE_DECLARE_REQUEST)
#undef TERRANE_DECLARE_REQUEST
}  // namespace terrane::v1

namespace terrane::frames {

using google::protobuf::MessageLite;

// Sent between different versions of the programs, so the numbers never change. 0: the method has no number.
template <typename Request>
inline constexpr uint16_t kMethodOf = 0;
#define TERRANE_NUMBER_METHOD(name, Request, Response, number, path) \
  template <>                                                        \
  inline constexpr uint16_t kMethodOf<v1::Request> = (number);
TERRANE_SHARD_METHODS(TERRANE_NUMBER_METHOD)
#undef TERRANE_NUMBER_METHOD
template <>
inline constexpr uint16_t kMethodOf<v1::FindOneRequest> = 32;
template <>
inline constexpr uint16_t kMethodOf<v1::InsertRequest> = 33;
template <>
inline constexpr uint16_t kMethodOf<v1::UpdateRequest> = 34;
template <>
inline constexpr uint16_t kMethodOf<v1::ReplaceRequest> = 35;
template <>
inline constexpr uint16_t kMethodOf<v1::DeleteRequest> = 36;
template <>
inline constexpr uint16_t kMethodOf<v1::UpdateManyRequest> = 37;
template <>
inline constexpr uint16_t kMethodOf<v1::DeleteManyRequest> = 38;
template <>
inline constexpr uint16_t kMethodOf<v1::CountRequest> = 39;
template <>
inline constexpr uint16_t kMethodOf<v1::FindAndModifyRequest> = 40;
template <>
inline constexpr uint16_t kMethodOf<v1::BulkWriteRequest> = 41;
template <>
inline constexpr uint16_t kMethodOf<v1::StatementRequest> = 42;
template <>
inline constexpr uint16_t kMethodOf<v1::CommitRequest> = 43;
template <>
inline constexpr uint16_t kMethodOf<v1::AbortRequest> = 44;
template <>
inline constexpr uint16_t kMethodOf<v1::ApplyRequest> = 45;

// Fill it before the server starts; afterwards it is thread-safe.
class Methods {
 public:
  struct Method {
    const MessageLite* request = nullptr;  // an empty one, to make others from
    const MessageLite* response = nullptr;
    // Runs on the thread that has read the request, so it must not block. Call, request and response live until `done`
    // is called.
    std::function<void(const Call&, const MessageLite&, MessageLite*, Done)> run;
  };

  // handler(const Call&, const Request*, Response*, Done)
  template <typename Request, typename Response, typename Handler>
  void Add(Handler handler) {
    static_assert(kMethodOf<Request> != 0);
    At(kMethodOf<Request>) = {
        &Request::default_instance(), &Response::default_instance(),
        [handler = std::move(handler)](const Call& call, const MessageLite& request, MessageLite* response, Done done) {
          handler(call, static_cast<const Request*>(&request), static_cast<Response*>(response), std::move(done));
        }};
  }
  // Adds all methods of another role of this process.
  void Add(const Methods& others) {
    for (size_t number = 0; number < others.methods_.size(); ++number) {
      if (others.methods_[number].run) At(number) = others.methods_[number];
    }
  }

  // Adds all methods of `others`. Their calls go to around(run, call, request, response, done).
  template <typename Around>
  void AddWrapped(const Methods& others, const Around& around) {
    Add(others);
    for (size_t number = 0; number < others.methods_.size(); ++number) {
      if (others.methods_[number].run) At(number).run = std::bind_front(around, others.methods_[number].run);
    }
  }
  // For a node: Find also looks among the methods of its shard, which may change at any time. Null: there are none yet.
  // Former ones must outlive their calls.
  void FollowShard(const std::atomic<const Methods*>* of_shard) { of_shard_ = of_shard; }

  // Null: there is no such method here.
  const Method* Find(uint16_t number) const {
    if (number < methods_.size() && methods_[number].run) return &methods_[number];
    const Methods* const of_shard = of_shard_ == nullptr ? nullptr : of_shard_->load();
    return of_shard == nullptr ? nullptr : of_shard->Find(number);
  }
  // The answer to a method that Find does not have.
  absl::Status Missing(uint16_t number) const {
    // The shard may have come since Find.
    const bool needs_shard = number < kMethodOf<v1::FindOneRequest> &&
                             (Find(kMethodOf<v1::ShardGetRequest>) == nullptr || Find(number) != nullptr);
    return needs_shard && !without_shard_.ok() ? without_shard_
                                               : absl::UnimplementedError("this server does not know the method");
  }
  // Sets that answer for the methods of shards, as long as there are none.
  void WithoutShard(absl::Status answer) { without_shard_ = std::move(answer); }
  bool empty() const { return methods_.empty(); }

 private:
  Method& At(size_t number) {
    if (methods_.size() <= number) methods_.resize(number + 1);
    return methods_[number];
  }

  std::vector<Method> methods_;
  const std::atomic<const Methods*>* of_shard_ = nullptr;
  absl::Status without_shard_;
};

}  // namespace terrane::frames
