#include "cluster/access/line_budget.h"

#include <algorithm>
#include <utility>

namespace terrane::access {

bool LineBudget::Take(const std::string& client, MonotonicTime now) {
  if (clients_.size() >= sweep_at_) {
    std::erase_if(clients_, [now](const auto& one) { return one.second.until <= now && one.second.left_out == 0; });
    sweep_at_ = std::max(kFewClients, 2 * clients_.size());
  }
  MonotonicTime& until = clients_[client].until;
  const MonotonicTime next = std::max(until, now) + interval_;
  if (next - now > most_debt_) return false;
  until = next;
  return true;
}

void LineBudget::GiveBack(const std::string& client) {
  if (const auto known = clients_.find(client); known != clients_.end()) known->second.until -= interval_;
}

int64_t LineBudget::TakeLeftOut(const std::string& client) {
  const auto known = clients_.find(client);
  return known == clients_.end() ? 0 : std::exchange(known->second.left_out, 0);
}

}  // namespace terrane::access
