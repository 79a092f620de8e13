#include "proxy/proxy_session.h"

namespace terrane::proxy {
namespace v1 = terrane::v1;

v1::RetryId ProxySession::Take(int64_t statements) {
  v1::RetryId retry;
  retry.set_session(session_);
  retry.set_statement(next_.fetch_add(statements, std::memory_order_relaxed));
  return retry;
}

ProxySession::Shelf& ProxySession::ShelfOfThread() {
  static std::atomic<size_t> threads{0};
  thread_local const size_t number = threads++;
  return shelves_[number % shelves_.size()];
}

ProxySession::Loan::Loan(ProxySession* lender, int64_t statements)
    : shelf_(lender->ShelfOfThread()), statements_(statements) {
  const MutexLock lock(shelf_.mutex);
  if (!shelf_.sessions.empty()) {
    first_.Swap(&shelf_.sessions.back());
    shelf_.sessions.pop_back();
    return;
  }
  std::string& session = *first_.mutable_session() = lender->session_;
  uint64_t number = ++lender->lent_sessions_;
  for (auto byte = session.rbegin(); number != 0 && byte != session.rend(); ++byte, number >>= 8)
    *byte = static_cast<char>(static_cast<uint8_t>(*byte) ^ number);
  first_.set_statement(1);
}

ProxySession::Loan::~Loan() {
  first_.set_statement(first_.statement() + statements_);
  const MutexLock lock(shelf_.mutex);
  shelf_.sessions.push_back(std::move(first_));
}

}  // namespace terrane::proxy
