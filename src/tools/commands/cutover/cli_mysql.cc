#include "tools/commands/cutover/cli_mysql.h"

#include <unistd.h>

#include <algorithm>
#include <cstdlib>

#include "absl/strings/str_format.h"
#include "common/base/progress.h"
#include "common/runtime/process.h"
#include "tools/commands/cutover/cli_cutover_file.h"
#include "tools/cutover/mysql/catalog.h"
#include "tools/cutover/mysql/collections.h"
#include "tools/cutover/mysql/planner.h"
#include "tools/cutover/mysql/table_import.h"
#include "tools/interrupt.h"
#include "tools/prompt.h"

namespace terrane::tools {
namespace {

constexpr std::chrono::seconds kDeadlineOfBatches(30);

double SecondsSince(std::chrono::steady_clock::time_point start) {
  return std::chrono::duration<double>(std::chrono::steady_clock::now() - start).count();
}

// Returns the number of differences.
absl::StatusOr<int64_t> ImportOneTable(Cli& cli, cutover::Sides sides, size_t collection, const MysqlImport& options) {
  const relational::Shape& shape = sides.model.shapes[collection];
  const auto start = std::chrono::steady_clock::now();
  cutover::ImportedTable copy;
  if (!options.compare_only) {
    ProgressLine line(cli.err, cli.err_is_terminal, !cli.json);
    TERRANE_ASSIGN_OR_RETURN(
        copy, ImportTable(sides, collection, options.replaces,
                          ShowRows(line, shape.collection + "  copying", shape.root.table.estimated_rows)));
    line.Erase();
  }
  const double copy_seconds = SecondsSince(start);
  const auto named = static_cast<size_t>(options.named);
  copy.refused.resize(std::min(copy.refused.size(), named));
  TERRANE_ASSIGN_OR_RETURN(const cutover::Differences differences,
                           CompareWithProgress(cli, sides, collection, {.named = named}));
  if (cli.json) {
    JsonObject object;
    AddDifferences(differences, &object);
    object.Add("written", copy.written)
        .Add("zero_dates", copy.zero_dates)
        .AddRaw("refused_reasons", JsonStrings(copy.refused));
    object.AddRaw("notes", JsonStrings(copy.notes)).Add("copy_seconds", copy_seconds);
    cli.Line(object.Add("seconds", SecondsSince(start)).Finish());
  } else {
    cli.Line(StrCat(shape.collection, ": ", FormatMillis(1000 * SecondsSince(start))));
    if (!options.compare_only) cli.Line("  copied      " + Plural(copy.written, "document"));
    if (copy.zero_dates > 0) cli.Line("  left out    " + Plural(copy.zero_dates, "zero date"));
    PrintDifferences(cli, differences, "row");
    for (const std::string& text : copy.refused) cli.Line("  refused     " + text);
    for (const std::string& text : copy.notes) cli.Line("  note        " + text);
  }
  cli.out.flush();
  return differences.Count();
}

absl::StatusOr<relational::Mapping> MappingOfImport(cutover::Connection& mysql, const relational::Address& source,
                                                    const MysqlImport& options,
                                                    std::vector<cutover::Finding>* findings) {
  if (options.mapping.empty()) {
    const size_t dot = std::min(options.selection.find('.'), options.selection.size());
    return DefaultMapping(mysql, source, dot == 0 ? source.database : options.selection.substr(0, dot),
                          options.selection.substr(std::min(dot + 1, options.selection.size())), findings);
  }
  TERRANE_ASSIGN_OR_RETURN(relational::Mapping mapping, ReadMapping(options.mapping));
  mapping.source = source;
  return mapping;
}

}  // namespace

absl::StatusOr<std::unique_ptr<cutover::Connection>> ConnectToMysql(relational::Address* address, bool may_ask) {
  if (address->database.empty()) return InvalidArgument(R"(the mapping lacks "source": "mysql://USER@HOST/DATABASE")");
  const char* const given = std::getenv("TERRANE_SOURCE_PASSWORD");
  if (!address->password && given != nullptr) address->password = given;
  auto mysql = cutover::Connection::Open(*address);
  if (!absl::IsUnauthenticated(mysql.status()) || address->password || !address->option_file.empty()) return mysql;
  if (may_ask && isatty(STDIN_FILENO) != 0)
    address->password = AskSecret(StrCat("Password of ", address->user, " in MySQL: "));
  if (address->password) return cutover::Connection::Open(*address);
  return MakeStatus(mysql.status().code(), MessageOf(mysql.status()),
                    ". Set TERRANE_SOURCE_PASSWORD, or add ?option_file=FILE to the address");
}

absl::StatusOr<std::unique_ptr<client::Client>> ConnectForBatches(const Cli& cli) {
  TERRANE_ASSIGN_OR_RETURN(client::Options options, cli.ClientOptions());
  options.deadline = cli.deadline.value_or(kDeadlineOfBatches);
  return client::Client::Connect(std::move(options));
}

std::string RowsProgressText(const std::string& title, int64_t done, int64_t total, double rate) {
  total = std::max({total, done, int64_t{1}});
  const double fraction = static_cast<double>(done) / static_cast<double>(total);
  std::string text = StrCat(title, "  ", ProgressBar(fraction, 10), absl::StrFormat(" %2.0f %%  ", 100 * fraction),
                            Count(done), " of ~", Count(total));
  if (rate < 1) return text;
  return StrCat(text, "  ", Count(static_cast<int64_t>(rate)), "/s  ETA ",
                FormatMillis(1000 * static_cast<double>(total - done) / rate));
}

std::function<absl::Status(int64_t)> ShowRows(ProgressLine& line, const std::string& title, int64_t estimate) {
  return [&line, title, estimate, start = std::chrono::steady_clock::now()](int64_t rows) {
    line.Update(RowsProgressText(title, rows, estimate, static_cast<double>(rows) / SecondsSince(start)));
    return Interrupted() != 0 ? absl::CancelledError("interrupted") : absl::OkStatus();
  };
}

absl::StatusOr<cutover::Differences> CompareWithProgress(const Cli& cli, cutover::Sides sides, size_t collection,
                                                         cutover::ComparisonOptions options) {
  ProgressLine line(cli.err, cli.err_is_terminal, !cli.json);
  const relational::Shape& shape = sides.model.shapes[collection];
  options.progress = ShowRows(line, shape.collection + "  comparing", shape.root.table.estimated_rows);
  absl::StatusOr<cutover::Differences> differences = CompareCollection(sides, collection, options);
  line.Erase();
  return differences;
}

void PrintDifferences(const Cli& cli, const cutover::Differences& differences, std::string_view unit) {
  cli.Line(StrCat("  compared    ", Plural(differences.rows, unit), ": ",
                  differences.Count() == 0
                      ? "equal"
                      : StrCat(Count(differences.missing.count), " missing, ", Count(differences.extra.count),
                               " extra, ", Count(differences.different.count), " different")));
  for (const auto& [label, list] :
       {std::pair("  missing     ", &differences.missing), std::pair("  extra       ", &differences.extra),
        std::pair("  different   ", &differences.different)}) {
    for (const std::string& name : list->names) cli.Line(label + name);
    const int64_t others = list->count - std::ssize(list->names);
    if (others > 0) cli.Line(StrCat(label, Count(others), " more; --show ", list->count, " names all"));
  }
  if (differences.busy > 0)
    cli.Line(StrCat("  not judged  ", Plural(differences.busy, unit), " that changed all the time"));
}

void AddDifferences(const cutover::Differences& differences, JsonObject* object) {
  object->Add("collection", differences.collection).Add("rows", differences.rows).Add("busy", differences.busy);
  for (const auto& [name, list] : {std::pair("missing", &differences.missing), std::pair("extra", &differences.extra),
                                   std::pair("different", &differences.different)})
    object->Add(name, list->count).AddRaw(StrCat(name, "_keys"), JsonStrings(list->names));
}

std::string JsonStrings(std::vector<std::string> texts) {
  for (std::string& text : texts) text = JsonString(text);
  return JsonArray(texts);
}

absl::StatusOr<int> ImportFromMysql(Cli& cli, const MysqlImport& options) {
  if (!options.mapping.empty() && !options.selection.empty())
    return InvalidArgument("--mapping names the collections, so the command takes no COLLECTION");
  TERRANE_ASSIGN_OR_RETURN(relational::Address source, relational::ParseAddress(options.uri));
  TERRANE_ASSIGN_OR_RETURN(const auto mysql, ConnectToMysql(&source));
  std::vector<cutover::Finding> findings;
  TERRANE_ASSIGN_OR_RETURN(const relational::Mapping mapping, MappingOfImport(*mysql, source, options, &findings));
  TERRANE_ASSIGN_OR_RETURN(const relational::Model model, LoadModel(*mysql, mapping, /*cascades=*/false));
  TERRANE_ASSIGN_OR_RETURN(const auto terrane, ConnectForBatches(cli));
  TERRANE_RETURN_IF_ERROR(cutover::CollectionIds(*terrane, model).status());
  const InterruptWatch watch;
  int64_t differences = 0, left_out = 0;
  for (size_t i = 0; i < model.shapes.size(); ++i) {
    const absl::StatusOr<int64_t> found = ImportOneTable(cli, {*mysql, *terrane, model}, i, options);
    if (!found.ok()) {
      return MakeStatus(found.status().code(), model.shapes[i].collection, ": ", MessageOf(found.status()),
                        options.compare_only ? "" : ". To resume, run the same command again");
    }
    differences += *found;
  }
  for (const cutover::Finding& finding : findings) {
    const bool is_note = finding.level == cutover::Finding::Level::kNote;
    left_out += is_note ? 0 : 1;
    cli.Line(cli.json ? JsonObject().Add(is_note ? "note" : "not_copied", finding.text).Finish()
                      : StrCat(is_note ? "note: " : "not copied: ", finding.text));
  }
  if (!cli.json) {
    cli.Line(StrCat("compared ", Plural(std::ssize(model.shapes), "collection"), ": ",
                    differences == 0 ? "no differences" : Plural(differences, "difference")));
    if (differences > 0)
      cli.Line("--mode upsert replaces different documents. For tables that are still written, use terrane cutover");
  }
  return differences + left_out == 0 ? kExitOk : kExitFailure;
}

}  // namespace terrane::tools
