#include "simulation/transactions/system_transaction_ledger.h"

#include <algorithm>
#include <set>
#include <utility>

#include "shard/state/entry_times.h"
#include "simulation/system_documents.h"

namespace terrane::simulation {
namespace {

using testing::TransactionOutcome;
using Kind = Statement::Kind;

std::string LabelOf(const v1::RetryId& id) {
  return StrCat(id.session().substr(0, id.session().find(' ')), "/", id.statement());
}

int64_t SumOfAccounts(const Contents& contents) {
  int64_t sum = 0;
  for (const auto& [name, content] : contents) {
    if (IsAccount(name) && !content.empty()) sum += content[0];
  }
  return sum;
}

}  // namespace

void TransactionLedger::Fail(const TransactionRecord& record, std::string_view what) {
  world_.Fail(StrCat(LabelOf(record.id), " ", what));
}

TransactionRecord* TransactionLedger::Begin(const v1::RetryId& id) {
  return &(records_[LabelOf(id)] = {.id = id, .began = world_.now()});
}

void TransactionLedger::Told(TransactionRecord* record, TransactionOutcome outcome) {
  if (outcome == TransactionOutcome::kUnknown || outcome == record->outcome) return;
  if (record->outcome != TransactionOutcome::kUnknown) return Fail(*record, "is reported as committed and as aborted");
  record->outcome = outcome;
  record->ended = world_.now();
  for (const auto& [name, part] : parts_) {
    if (part.commit_time != 0 && LabelOf(part.entry.transaction()) == LabelOf(record->id))
      Fail(*record, StrCat("is answered before shard ", std::get<0>(name), " has applied its part"));
  }
}

std::vector<TransactionLedger::Parts::iterator> TransactionLedger::PiecesOf(const std::string& shard,
                                                                            const v1::RetryId& attempt) {
  std::vector<Parts::iterator> pieces;
  const auto end = parts_.upper_bound({shard, attempt.session(), attempt.statement(), UINT32_MAX});
  for (auto piece = parts_.lower_bound({shard, attempt.session(), attempt.statement(), 0}); piece != end; ++piece)
    pieces.push_back(piece);
  return pieces;
}

void TransactionLedger::Resolved(const std::string& shard, const v1::ResolveEntry& resolve) {
  const auto pieces = PiecesOf(shard, resolve.attempt());
  if (pieces.empty()) return;
  const auto part =
      parts_.extract(*std::ranges::min_element(pieces, {}, [](const auto& one) { return one->second.time; }));
  if (resolve.commit_time() == 0) world_.Probe("prepared part aborted");
  if (resolve.commit_time() == part.mapped().commit_time) return;
  world_.Fail(StrCat(LabelOf(part.mapped().entry.transaction()), " is resolved on ", shard, " with time ",
                     resolve.commit_time(), "; its commit has ", part.mapped().commit_time));
}

void TransactionLedger::Applied(const std::string& shard, const v1::ShardEntry& entry) {
  if (entry.has_resolve()) return Resolved(shard, entry.resolve());
  if (entry.has_prepare()) {
    const v1::RetryId& attempt = entry.prepare().attempt();
    parts_.emplace(PartName(shard, attempt.session(), attempt.statement(), entry.prepare().piece()),
                   Part{entry.prepare(), entry.hybrid_time()});
    return;
  }
  Commit commit{.moment = {entry.hybrid_time(), 0}};
  v1::RetryRecord outcome;
  const auto collect = [&](const v1::WriteEntry& write) {
    const auto times = shard::EntryTimes::Of(entry.hybrid_time(), entry);
    size_t number = 0;
    for (const v1::Change& change : write.changes()) {
      if (write.later_times() != 0) {
        if (!commit.changes.empty()) Committed(outcome.id(), std::move(commit));
        commit = {.moment = {times.OfChange(number++, change), 0}};
      }
      const std::string name = NameOf(change.shard_key());
      if (!IsOfTransactions(name)) continue;
      if (entry.has_write() && commit.changes.contains(name))
        Committed(outcome.id(), std::exchange(commit, {.moment = {commit.moment.time, commit.moment.place + 1}}));
      if (!change.retry().empty()) outcome.ParseFromString(change.retry());
      if (change.deleted() || !change.document().empty()) commit.changes[name] = ContentOf(change.document());
    }
  };
  collect(entry.write());
  for (const v1::WriteEntry& part : entry.transaction().parts()) collect(part);
  const v1::PreparedParts prepared = outcome.prepared();
  for (const std::string& holder : prepared.shards()) {
    const auto pieces = PiecesOf(holder, prepared.attempt());
    if (pieces.empty() || pieces.back()->second.entry.more_follow() ||
        pieces.size() != pieces.back()->second.entry.piece() + 1)
      return world_.Fail(StrCat(LabelOf(outcome.id()), " commits without its part on ", holder));
    if (pieces.back()->second.entry.piece() > 0) world_.Probe("commit had several pieces");
    for (const auto& named : pieces) {
      Part& piece = named->second;
      if (commit.moment.time <= piece.time)
        return world_.Fail(StrCat(LabelOf(outcome.id()), " commits before its Prepare"));
      piece.commit_time = commit.moment.time;
      for (const v1::WriteEntry& write : piece.entry.parts()) collect(write);
    }
  }
  if (outcome.has_prepared()) world_.Probe("commit changed several shards");
  if (outcome.decision() == v1::RetryRecord::ABORTED) world_.Probe("shard stored an abort");
  if (entry.transaction().parts_size() > 1) world_.Probe("commit changed several chunks");
  if (!commit.changes.empty()) Committed(outcome.id(), std::move(commit));
}

void TransactionLedger::Committed(const v1::RetryId& id, Commit commit) {
  const std::string writer = LabelOf(id);
  if (!records_.contains(writer)) return world_.Fail("a write in the log lacks the retry id of its client");
  for (const auto& [name, content] : commit.changes) {
    if (world_.tracing()) world_.Trace(StrCat(writer, " writes ", name, " at ", commit.moment.time));
    auto& versions = versions_[name];
    if (versions.lower_bound(commit.moment) != versions.end()) {
      world_.Fail(StrCat(writer, " writes ", name, " at an earlier time than the write before"));
    }
    versions[commit.moment] = {content, writer};
  }
  commits_.emplace(writer, std::move(commit));
}

void TransactionLedger::CheckAtEnd(const Contents& last) {
  CheckLists(last);
  if (SumOfAccounts(last) != 0) world_.Fail(StrCat("the accounts add up to ", SumOfAccounts(last), " at the end"));
  for (const auto& [label, record] : records_) CheckSums(record);
  for (const auto& [label, record] : records_) CheckAgainstLog(record);
  for (const auto& [name, content] : last) {
    if (content != ContentAt(name, {UINT64_MAX})) world_.Fail(StrCat("the last write of ", name, " is lost"));
  }
}

void TransactionLedger::CheckLists(const Contents& last) {
  testing::ListHistory history{.final_lists = last};
  std::erase_if(history.final_lists, [](const auto& document) { return IsAccount(document.first); });
  for (const auto& [label, record] : records_) {
    std::vector<testing::ListAccess> accesses;
    for (const Statement& statement : record.statements) {
      if (statement.kind == Kind::kAppend) accesses.push_back({statement.name, true, {statement.value}});
      for (const auto& [name, content] : statement.seen) {
        if (!IsAccount(name)) accesses.push_back({name, false, content});
      }
    }
    history.transactions.push_back({label, record.outcome, std::move(accesses)});
  }
  if (const std::string anomaly = FindIsolationAnomaly(history); !anomaly.empty()) world_.Fail(anomaly);
  world_.Probe("history checked for snapshot isolation");
}

void TransactionLedger::CheckSums(const TransactionRecord& record) {
  int64_t added = 0;
  for (const Statement& statement : record.statements) {
    if (statement.writes() && IsAccount(statement.name)) added += statement.value;
    if (statement.kind != Kind::kScanAll && statement.kind != Kind::kFindAccounts) continue;
    const int64_t sum = SumOfAccounts(statement.seen);
    if (sum != added) Fail(record, StrCat("sees accounts that add up to ", sum, "; expected ", added));
    world_.Probe("accounts summed in a transaction");
  }
}

void TransactionLedger::CheckAgainstLog(const TransactionRecord& record) {
  const std::string label = LabelOf(record.id);
  const Moment moment = SnapshotOf(record);
  const Contents changes = Replay(record, moment);
  const auto commit = commits_.find(label);
  if (commit == commits_.end()) {
    if (record.outcome == TransactionOutcome::kCommitted && !changes.empty())
      Fail(record, "is acknowledged and in no log");
    return CheckFresh(record, moment);
  }
  if (commits_.count(label) > 1) Fail(record, "is applied twice");
  if (record.outcome == TransactionOutcome::kAborted)
    Fail(record, "is applied, and its client heard that it is aborted");
  if (commit->second.changes != changes) Fail(record, "has written something else than its statements say");
  if (commit->second.moment <= moment) Fail(record, "commits at a time before its snapshot");
  if (world_.failed()) return;
  for (const auto& [name, content] : changes) {
    const std::string& next = versions_[name].upper_bound(moment)->second.writer;
    if (next != label) Fail(record, StrCat("commits, although ", next, " has written ", name, " since its snapshot"));
  }
  CheckFresh(record, moment);
}

// Batches and plain operations do not tell their time. This finds one that fits.
TransactionLedger::Moment TransactionLedger::SnapshotOf(const TransactionRecord& record) {
  if (record.snapshot != 0 || record.statements.empty()) return {record.snapshot};
  if (const auto commit = commits_.find(LabelOf(record.id)); commit != commits_.end())
    return {commit->second.moment.time, commit->second.moment.place - 1};
  const Statement& first = record.statements.front();
  if (first.writes()) return {UINT64_MAX};
  for (const auto& [moment, version] : versions_[first.name]) {
    if (version.content == first.seen.at(first.name)) return moment;
  }
  return {};
}

void TransactionLedger::CheckFresh(const TransactionRecord& record, Moment moment) {
  if (record.statements.empty()) return;
  std::set<std::string> names;
  const Statement& first = record.statements.front();
  if (first.kind == Kind::kGet || first.writes()) names.insert(first.name);
  // Only a transaction tells its time, and keeps it for all that it reads.
  for (const Statement& statement : record.statements) {
    if (record.snapshot == 0) break;
    if (statement.writes()) names.insert(statement.name);
    for (const auto& [name, content] : statement.seen) names.insert(name);
  }
  for (const std::string& name : names) {
    for (const auto& [written, version] : versions_[name]) {
      if (written <= moment || records_.at(version.writer).ended >= record.began) continue;
      Fail(record, StrCat("misses ", version.writer, " in ", name, ", which was acknowledged before it began"));
    }
  }
}

Contents TransactionLedger::Replay(const TransactionRecord& record, Moment moment) {
  Contents own;
  const auto expected = [&](const std::string& name) {
    return own.contains(name) ? own[name] : ContentAt(name, moment);
  };
  const auto exists = [&](const std::string& name) { return !expected(name).empty(); };
  for (const Statement& statement : record.statements) {
    for (const auto& [name, content] : statement.seen) {
      if (content != expected(name))
        Fail(record, StrCat("reads another version of ", name, " than that at its time ", moment.time));
    }
    if (statement.kind == Kind::kCountAccounts &&
        statement.value != std::ranges::count_if(statement.Covered(), exists)) {
      Fail(record, StrCat("counts other accounts than those at its time ", moment.time));
    }
    if (statement.writes()) own.insert_or_assign(statement.name, statement.Change(expected(statement.name)));
  }
  return own;
}

Content TransactionLedger::ContentAt(const std::string& name, Moment moment) {
  const auto& versions = versions_[name];
  const auto later = versions.upper_bound(moment);
  return later == versions.begin() ? Content() : std::prev(later)->second.content;
}

}  // namespace terrane::simulation
