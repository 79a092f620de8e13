#include "tools/migration_text.h"

#include <algorithm>
#include <cmath>

#include "absl/strings/ascii.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_replace.h"
#include "common/base/key_range.h"
#include "common/base/plural.h"
#include "common/base/progress.h"
#include "common/base/strings.h"
#include "common/base/time_text.h"
#include "common/base/units.h"

namespace terrane::tools {
namespace {

using v1::Migration;

std::string Label(const std::string& label) {
  return absl::StrFormat("  %-12s ", label);
}

std::string DigestText(const Migration& m) {
  const v1::Digest& source = m.figures().source_digest().documents();
  const v1::Digest& target = m.figures().target_digest().documents();
  return StrCat(Plural(source.count(), "document"), " on the source, ", Count(target.count()), " on the target, sums ",
                source.high() == target.high() && source.low() == target.low() ? "equal" : "DIFFERENT");
}

void AddAttempts(const Migration& m, std::vector<std::string>* lines) {
  for (const v1::AttemptRecord& attempt : m.attempts()) {
    lines->push_back(StrCat(Label("attempt " + std::to_string(attempt.attempt())), "ended after ",
                            FormatMillis(static_cast<double>(attempt.lasted_ms())), ": ", attempt.why()));
  }
}

void AddDamage(const Migration& m, std::vector<std::string>* lines) {
  if (m.figures().repaired_ranges() == 0 && m.figures().damaged().empty()) return;
  std::string text =
      StrCat(Label("repaired"), Plural(m.figures().repaired_ranges(), "range"), " differed on the target and ",
             m.figures().repaired_ranges() == 1 ? "was" : "were", " copied again");
  for (const v1::KeyRange& range : m.figures().damaged()) {
    KeyRange plain;
    plain.min = range.min();
    if (!range.unbounded()) plain.max = range.max();
    StrAppend(&text, " ", plain.ToString());
  }
  lines->push_back(text);
}

void AddMirror(const v1::MirrorFigures& mirror, std::vector<std::string>* lines) {
  const auto each = [&](int64_t us) { return StrCat(us / mirror.reads(), " \u00b5s"); };
  lines->push_back(StrCat(Label("mirrored"), Plural(mirror.reads(), "read"),
                          mirror.reads() == 0 ? ""
                                              : StrCat(", ", Count(mirror.differences()), " with another answer; ",
                                                       each(mirror.source_us()), " each on the source, ",
                                                       each(mirror.target_us()), " on the target")));
}

void AddSwitch(const Migration& m, std::vector<std::string>* lines) {
  const v1::MigrationFigures& f = m.figures();
  if (m.reverses() == 0) {
    lines->push_back(StrCat(Label("copied"), Plural(f.documents(), "document"), ", ", FormatBytes(f.bytes()),
                            f.copy_mb_per_s() >= 0.5 ? absl::StrFormat(" at %.0f MB/s", f.copy_mb_per_s()) : ""));
  }
  lines->push_back(StrCat(Label("verified"), DigestText(m)));
  if (f.has_mirror()) AddMirror(f.mirror(), lines);
  lines->push_back(StrCat(Label("switch"), PauseText("writes held", f.write_pause_ms(), f.pauses_are_bounds()),
                          f.predicted_pause_ms() > 0 ? " (predicted " + FormatMillis(f.predicted_pause_ms()) + ")" : "",
                          ", ", PauseText("reads", f.read_pause_ms(), f.pauses_are_bounds()),
                          f.pauses_are_bounds() ? "; the metadata service changed its leader meanwhile" : ""));
}

std::string SumOf(const v1::Digest& digest) {
  return StrCat(Plural(digest.count(), "document"), absl::StrFormat(", sum %016x%016x", digest.high(), digest.low()));
}

}  // namespace

bool HasEnded(const Migration& m) {
  return m.stage() == Migration::DONE || m.stage() == Migration::ABORTED || m.stage() == Migration::ROLLED_BACK;
}

bool HasOpenWindow(const Migration& m) {
  return m.stage() == Migration::REVERSIBLE && m.way_back() != 0;
}

std::string RehearsalLine(const v1::Rehearsal& rehearsal) {
  return StrCat(Label("rehearsed"), Plural(rehearsal.digest().documents().count(), "document"),
                " on both sides, sums equal; ",
                PauseText("a rollback would hold writes", rehearsal.write_pause_ms(), false));
}

// Whether the move can be aborted: it is not committed, and no abort was requested yet.
static bool MayAbort(const Migration& m) {
  switch (m.stage()) {
    case Migration::PLANNED:
    case Migration::PREPARING:
    case Migration::COPYING:
    case Migration::CATCHING_UP:
    case Migration::VERIFYING:
    case Migration::FENCING:
      return !m.abort_requested();
    default:
      return false;
  }
}

std::string StageName(Migration::Stage stage) {
  return absl::StrReplaceAll(absl::AsciiStrToLower(Migration::Stage_Name(stage)), {{"_", " "}});
}

std::string StateText(const Migration& migration) {
  if (migration.reverses() != 0 && migration.wish() == Migration::NO_WISH) {
    if (migration.stage() == Migration::VERIFYING) return "stands by";
    if (migration.stage() == Migration::ABORTED) return "closed";
  }
  const std::string stage = StageName(migration.stage());
  return migration.paused() ? StrCat("paused (", stage, ")") : stage;
}

std::string ProgressText(const v1::ShowMigrationResponse& response) {
  const Migration& m = response.migration();
  const v1::MigrationProgress& p = response.progress();
  std::string text = Label(m.paused() ? "paused" : StageName(m.stage()));
  switch (m.stage()) {
    case Migration::COPYING: {
      const double fraction = p.bytes_total() > 0 ? static_cast<double>(p.bytes_copied()) / p.bytes_total() : 0;
      StrAppend(&text, ProgressBar(std::min(fraction, 1.0)), "  ", FormatBytes(p.bytes_copied()),
                p.mb_per_s() > 0 ? absl::StrFormat("   %.*f MB/s", p.mb_per_s() < 10 ? 1 : 0, p.mb_per_s()) : "",
                p.pace().empty() ? "" : "   " + p.pace());
      break;
    }
    case Migration::CATCHING_UP: {
      const uint64_t behind = p.source_applied() > p.cursor() ? p.source_applied() - p.cursor() : 0;
      StrAppend(&text, Count(static_cast<int64_t>(behind)), " entries left to apply");
      break;
    }
    case Migration::VERIFYING:
      StrAppend(&text, FormatBytes(p.verified_bytes()), " compared");
      break;
    case Migration::FENCING:
      StrAppend(&text, "attempt ", m.attempt());
      break;
    default:
      break;
  }
  const bool shows_pace = m.stage() != Migration::COPYING && p.pace() != m.reason();
  for (const std::string& why : {shows_pace ? p.pace() : "", m.reason()}) {
    if (!why.empty()) StrAppend(&text, text.ends_with(' ') ? "" : "   ", why);
  }
  if (p.seconds_left() >= 1) StrAppend(&text, "   about ", FormatMillis(1000 * std::round(p.seconds_left())), " left");
  text.erase(text.find_last_not_of(' ') + 1);
  return text;
}

std::string PauseText(std::string_view what, double ms, bool bound) {
  if (ms <= 0) return StrCat(what, ": not measured");
  return StrCat(what, bound ? " at most " : " ", FormatMillis(ms));
}

std::vector<std::string> ResultLines(const v1::ShowMigrationResponse& response) {
  const Migration& m = response.migration();
  std::vector<std::string> lines;
  const double seconds_ms = static_cast<double>(m.finished_ms() - m.created_ms());
  AddAttempts(m, &lines);
  AddDamage(m, &lines);
  if (HasOpenWindow(m)) {
    AddSwitch(m, &lines);
    if (m.has_rehearsal()) lines.push_back(RehearsalLine(m.rehearsal()));
    lines.push_back(StrCat("reversible until ", UtcText(std::chrono::milliseconds(m.reversible_until_ms())),
                           ": terrane move rollback|rehearse|finish ", m.id(), ". The way back is move ",
                           m.way_back()));
  } else if (m.stage() == Migration::ROLLED_BACK) {
    AddSwitch(m, &lines);
    lines.push_back(
        StrCat("rolled back by move ", m.way_back(), ". ", m.source(), " owns the chunk again, with all writes"));
  } else if (m.stage() == Migration::DONE) {
    AddSwitch(m, &lines);
    if (m.reversible_ms() > 0)
      lines.push_back(Label("window") + (m.way_back() == 0 ? "it could not be opened" : m.reason()));
    lines.push_back("done in " + FormatMillis(seconds_ms));
  } else {
    lines.push_back(StrCat(StageName(m.stage()), " after ", FormatMillis(seconds_ms),
                           m.reason().empty() ? "" : ": " + m.reason(), ". ",
                           response.collection().empty() ? "The collection is dropped, and the documents with it"
                                                         : m.source() + " owns the chunk as before; nothing was lost"));
  }
  return lines;
}

std::vector<std::string> ShowLines(const v1::ShowMigrationResponse& response, const std::string& range,
                                   int64_t now_ms) {
  const Migration& m = response.migration();
  std::vector<std::string> lines;
  const bool ended = HasEnded(m);
  const double since = static_cast<double>(std::max<int64_t>(0, now_ms - m.stage_since_ms()));
  lines.push_back(StrCat("move ", m.id(), "  ",
                         response.collection().empty() ? "(dropped collection)" : response.collection(), " ", range,
                         "  ", m.source(), " -> ", m.target(), "   ", StateText(m),
                         ended || m.stage_since_ms() == 0 ? "" : " for " + FormatMillis(since)));
  if (m.reverses() != 0) lines.push_back(StrCat(Label("way back"), "of move ", m.reverses()));
  if (m.partner() != 0) lines.push_back(StrCat(Label("merge"), "with the chunk of move ", m.partner()));
  if (m.fold() != 0)
    lines.push_back(StrCat(Label("fold"), "moves ", m.fold(), " to ", m.fold() + m.fold_moves() - 1, " fill one copy"));
  if (m.batch() != 0)
    lines.push_back(
        StrCat(Label("batch"), "moves ", m.batch(), " to ", m.batch() + m.fold_moves() - 1, " fill one copy"));
  if (!m.cause().empty()) lines.push_back(Label("balancer") + m.cause());
  if (ended || HasOpenWindow(m)) {
    for (std::string& line : ResultLines(response)) lines.push_back(std::move(line));
    return lines;
  }
  lines.push_back(ProgressText(response));
  if (response.progress().has_mirror()) AddMirror(response.progress().mirror(), &lines);
  if (m.abort_requested()) lines.push_back(Label("abort") + "requested; the move ends as soon as that is safe");
  AddAttempts(m, &lines);
  AddDamage(m, &lines);
  if (m.reverses() != 0 && m.wish() == Migration::NO_WISH && MayAbort(m)) {
    lines.push_back(StrCat(Label("what to do"), "nothing, or terrane move rollback|rehearse|finish ", m.reverses()));
    return lines;
  }
  lines.push_back(StrCat(
      Label("what to do"),
      m.paused() && MayAbort(m) ? StrCat("terrane move resume ", m.id())
                                : StrCat("wait (terrane move watch ", m.id(), ")"),
      MayAbort(m) ? StrCat(", or terrane move abort ", m.id(), m.reverses() == 0 ? "" : ", which drops the old copy")
                  : ""));
  return lines;
}

std::vector<std::string> ReceiptLines(const v1::ShowMigrationResponse& response) {
  const Migration& m = response.migration();
  const v1::MigrationFigures& f = m.figures();
  std::vector<std::string> lines;
  for (const v1::MigrationEvent& event : m.events()) {
    lines.push_back(StrCat(
        Label(StageName(event.stage())), "attempt ", event.attempt(), ", token ", event.token(), ", ",
        &event == &m.events(0) ? UtcText(std::chrono::milliseconds(event.wall_ms()))
                               : "after " + FormatMillis(static_cast<double>(event.wall_ms() - m.created_ms()))));
  }
  AddAttempts(m, &lines);
  AddDamage(m, &lines);
  if (m.complete() != 0) {
    lines.push_back(StrCat(Label("source"), m.source(), " fenced writes at position ", m.fence(), " and reads at ",
                           m.read_fence(), ": ", SumOf(f.source_digest().documents())));
    lines.push_back(StrCat(Label("target"), m.target(), " was complete at position ", m.complete(), ": ",
                           SumOf(f.target_digest().documents())));
  }
  if (f.fence_ms() > 0) {
    lines.push_back(StrCat(Label("switch"), "fence ", FormatMillis(f.fence_ms()), ", last changes and read fence ",
                           FormatMillis(f.complete_ms()), ", commit ", FormatMillis(f.commit_ms())));
  }
  for (const std::string& rule : response.broken_rules()) lines.push_back("wrong: " + rule);
  if (m.events().empty()) {
    lines.emplace_back("its steps were not recorded, because it began before the upgrade to feature level 6");
  } else if (response.broken_rules().empty()) {
    lines.emplace_back("each step is one that the model allows");
  }
  return lines;
}

}  // namespace terrane::tools
