#include "server/node/address_exchange.h"

#include <algorithm>
#include <future>
#include <set>

#include "common/base/mutex.h"
#include "common/base/status.h"
#include "common/runtime/periodic.h"
#include "net/rpc/unary.h"
#include "server/node/address_book.h"
#include "terrane/v1/node_links.stubs.h"

namespace terrane::node {
namespace {

constexpr std::chrono::milliseconds kBetweenExchanges(250);
constexpr std::chrono::milliseconds kTimeForAnExchange(400);
constexpr std::chrono::milliseconds kWithoutMetadata(2500);  // before the first exchange
constexpr size_t kPartnersAtOnce = 8;

class AddressExchangeImpl final : public AddressExchange, public v1::NodeAddresses::CallbackService {
 public:
  explicit AddressExchangeImpl(Options options)
      : options_(std::move(options)), channels_(options_.channels), book_(options_.own), metadata_(options_.metadata) {}
  ~AddressExchangeImpl() override { Stop(); }

  grpc::Service* service() override { return this; }
  void Start() override {
    loop_ = std::make_unique<Periodic>(kBetweenExchanges, [this] { Round(); });
  }
  void Stop() override {
    if (loop_) loop_->Stop();
  }

  void SetOwn(std::vector<v1::MemberAddress> own) override {
    MutexLock lock(mutex_);
    book_.SetOwn(std::move(own));
  }

  void Confirm(const v1::NodeHeartbeatResponse& answer) override {
    std::vector<v1::MemberAddress> members(answer.metadata().members().begin(), answer.metadata().members().end());
    MutexLock applying(applying_);
    {
      MutexLock lock(mutex_);
      metadata_.clear();
      for (const v1::MemberAddress& member : members) metadata_.push_back(member.address());
      members.insert(members.end(), answer.reported_shard().members().begin(), answer.reported_shard().members().end());
      book_.KeepOnly(members);
      confirmed_ = Clock::System()->Now();
    }
    Apply(/*confirmed=*/true);
  }

  grpc::ServerUnaryReactor* Exchange(grpc::CallbackServerContext* context, const v1::AddressList* request,
                                     v1::AddressList* response) override {
    return rpc::RunBlocking(context, nullptr, [=, this](const rpc::Call&) -> absl::Status {
      if (request->cluster() != options_.cluster) return FailedPrecondition("this node belongs to another cluster");
      Take(*request);
      *response = Known(/*all=*/true);
      return absl::OkStatus();
    });
  }

 private:
  void Take(const v1::AddressList& list) {
    MutexLock lock(mutex_);
    book_.Merge({list.members().begin(), list.members().end()});
  }

  // Without `all`, only of the metadata service and of this node's shard.
  v1::AddressList Known(bool all) const {
    v1::AddressList list;
    list.set_cluster(options_.cluster);
    MutexLock lock(mutex_);
    for (v1::MemberAddress& member : book_.All()) {
      if (all || member.shard().empty() ||
          std::ranges::count(book_.own(), member.shard(), &v1::MemberAddress::shard) > 0)
        *list.add_members() = std::move(member);
    }
    return list;
  }

  void Apply(bool confirmed) ABSL_EXCLUSIVE_LOCKS_REQUIRED(applying_) {
    const v1::AddressList known = Known(/*all=*/false);
    MutexLock lock(mutex_);
    std::vector<std::string> metadata = metadata_;
    lock.unlock();
    const size_t before = metadata.size();
    for (const v1::MemberAddress& member : known.members()) {
      if (member.version() != 0) options_.on_member(member);
      if (member.shard().empty() && !confirmed && std::ranges::count(metadata, member.address()) == 0)
        metadata.insert(metadata.begin(), member.address());
    }
    if (confirmed || metadata.size() > before) options_.on_metadata(metadata);
  }

  std::vector<std::string> NextPartners(const v1::AddressList& known) {
    std::set<std::string> all(options_.seeds.begin(), options_.seeds.end());
    for (std::string& peer : options_.peers()) all.insert(std::move(peer));
    for (const v1::MemberAddress& member : known.members()) all.insert(member.address());
    MutexLock lock(mutex_);
    all.insert(metadata_.begin(), metadata_.end());
    all.erase(options_.address);
    all.erase("");
    std::vector<std::string> partners(all.begin(), all.end());
    if (partners.size() <= kPartnersAtOnce) return partners;
    turn_ = (turn_ + kPartnersAtOnce) % partners.size();
    std::rotate(partners.begin(), partners.begin() + static_cast<ptrdiff_t>(turn_), partners.end());
    partners.resize(kPartnersAtOnce);
    return partners;
  }

  void Round() {
    if (MutexLock lock(mutex_); confirmed_ && Clock::System()->Now() - *confirmed_ < kWithoutMetadata) return;
    const v1::AddressList known = Known(/*all=*/false);
    std::vector<std::future<void>> calls;
    for (const std::string& partner : NextPartners(known)) {
      calls.push_back(std::async(std::launch::async, [this, &known, partner] {
        grpc::ClientContext context;
        context.set_deadline(std::chrono::system_clock::now() + kTimeForAnExchange);
        v1::AddressList answer;
        if (v1::NodeAddresses::NewStub(channels_.Get(partner))->Exchange(&context, known, &answer).ok()) Take(answer);
      }));
    }
    calls.clear();  // waits for them
    MutexLock applying(applying_);
    Apply(/*confirmed=*/false);
  }

  const Options options_;
  rpc::ChannelPool channels_;
  Mutex applying_;  // taken before mutex_
  mutable Mutex mutex_;
  AddressBook book_ ABSL_GUARDED_BY(mutex_);
  std::vector<std::string> metadata_ ABSL_GUARDED_BY(mutex_);  // as the service has last named them
  std::optional<MonotonicTime> confirmed_ ABSL_GUARDED_BY(mutex_);
  size_t turn_ ABSL_GUARDED_BY(mutex_) = 0;
  std::unique_ptr<Periodic> loop_;
};

}  // namespace

std::unique_ptr<AddressExchange> AddressExchange::Make(Options options) {
  return std::make_unique<AddressExchangeImpl>(std::move(options));
}

}  // namespace terrane::node
