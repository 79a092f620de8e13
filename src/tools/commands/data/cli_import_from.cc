#include "tools/commands/data/cli_import_from.h"

#include <algorithm>
#include <cstdlib>
#include <set>

#include "common/runtime/process.h"
#include "tools/importer/mongo_uri.h"
#include "tools/interrupt.h"
#include "tools/json.h"

namespace terrane::tools {
namespace {

std::string JsonTexts(std::vector<std::string> texts) {
  for (std::string& text : texts) text = JsonString(text);
  return JsonArray(texts);
}

std::string CopyJson(const std::string& name, const CopyResult& result, double seconds) {
  JsonObject object;
  object.Add("collection", name).Add("created", result.created).Add("written", result.written);
  object.Add("indexes", result.indexes).Add("compared", result.compared).Add("documents", result.source_documents);
  object.Add("missing", result.missing.count).AddRaw("missing_keys", JsonArray(result.missing.names));
  object.Add("extra", result.extra.count).AddRaw("extra_keys", JsonArray(result.extra.names));
  object.Add("different", result.different.count).AddRaw("different_keys", JsonArray(result.different.names));
  object.Add("refused", result.refused.count).AddRaw("refused_reasons", JsonTexts(result.refused.names));
  object.Add("expired", result.expired).AddRaw("not_copied", JsonTexts(result.not_copied));
  return object.AddRaw("notes", JsonTexts(result.notes)).Add("seconds", seconds).Finish();
}

void PrintNamed(const Cli& cli, std::string_view label, const NamedDocuments& list) {
  for (const std::string& name : list.names) cli.Line(StrCat(label, name));
  const int64_t others = list.count - std::ssize(list.names);
  if (others > 0) cli.Line(StrCat(label, Count(others), " more; --show ", list.count, " names all"));
}

void PrintCopy(const Cli& cli, const std::string& name, const CopyResult& result, bool is_view, bool compare_only,
               double seconds) {
  if (is_view && (result.created || result.not_copied.empty())) {
    cli.Line(StrCat(name, result.created ? ": new view" : ": view"));
  } else if (!result.compared) {
    cli.Line(StrCat(name, ": skipped"));
  } else {
    cli.Line(StrCat(name, result.created ? " (new, not sharded)" : "", ": ", FormatMillis(1000 * seconds)));
    if (!compare_only) cli.Line("  copied      " + Plural(result.written, "document"));
    if (result.indexes > 0) cli.Line(StrCat("  indexes     ", result.indexes, " ready"));
    cli.Line(StrCat("  compared    ", Plural(result.source_documents, "document"), ": ",
                    result.differences() == 0
                        ? "equal"
                        : StrCat(Count(result.missing.count), " missing, ", Count(result.extra.count), " extra, ",
                                 Count(result.different.count), " different")));
  }
  if (result.expired > 0) cli.Line(StrCat("  expired     ", Plural(result.expired, "document"), " on one side only"));
  PrintNamed(cli, "  missing     ", result.missing);
  PrintNamed(cli, "  extra       ", result.extra);
  PrintNamed(cli, "  different   ", result.different);
  PrintNamed(cli, "  refused     ", result.refused);
  for (const std::string& text : result.not_copied) cli.Line("  not copied  " + text);
  for (const std::string& text : result.notes) cli.Line("  note        " + text);
}

struct CopyTotals {
  int64_t collections = 0, documents = 0, differences = 0, not_copied = 0;
  bool repairable = false, extra = false;

  void Add(const CopyResult& result) {
    collections += result.compared ? 1 : 0;
    documents += result.source_documents;
    differences += result.differences();
    not_copied += std::ssize(result.not_copied);
    repairable = repairable || result.missing.count + result.different.count > result.refused.count;
    extra = extra || result.extra.count > 0;
  }

  void Print(const Cli& cli) const {
    cli.Line(StrCat("compared ", Plural(documents, "document"), " in ", Plural(collections, "collection"), ": ",
                    differences == 0 ? "no differences" : Plural(differences, "difference"),
                    not_copied == 0 ? "" : StrCat("; ", Plural(not_copied, "item"), " not copied, see above")));
    if (repairable) cli.Line("To take missing and different documents from the source, import with --mode upsert");
    if (extra) cli.Line("An import deletes nothing. To remove an extra document: terrane delete COLLECTION 'KEY'");
  }
};

// Names the collections of the copied databases that the source does not have.
absl::Status NoteOwnCollections(Cli& cli, client::Client& target, const std::vector<SourceCollection>& copied) {
  const auto database = [](const std::string& name) { return name.substr(0, name.find('.')); };
  std::set<std::string> known;  // collections and their databases
  for (const SourceCollection& collection : copied) known.insert({collection.FullName(), collection.database});
  TERRANE_ASSIGN_OR_RETURN(const v1::ListCollectionsResponse list, target.ListCollections(cli.Call()));
  for (const v1::CollectionInfo& info : list.collections()) {
    const std::string& name = info.collection().name();
    if (known.contains(name) || !known.contains(database(name))) continue;
    const CopyResult result{.notes = {"the collection is only here"}};
    cli.json ? cli.Line(CopyJson(name, result, 0))
             : PrintCopy(cli, name, result, /*is_view=*/false, /*compare_only=*/true, 0);
  }
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<int> ImportFromServer(Cli& cli, const std::string& uri, const std::string& selection,
                                     CopyOptions options) {
  std::string plain_uri = uri;
  for (const std::string& option : RemoveOptionsOfApplications(&plain_uri))
    cli.Warn(StrCat("--from: the option ", option, " is ignored"));
  const char* const password = std::getenv("TERRANE_SOURCE_PASSWORD");
  TERRANE_ASSIGN_OR_RETURN(const std::unique_ptr<MongoSource> source,
                           MongoSource::Connect(plain_uri, password != nullptr ? password : "", cli.Deadline()));
  TERRANE_ASSIGN_OR_RETURN(const std::vector<SourceCollection> collections, source->Collections(selection));
  TERRANE_ASSIGN_OR_RETURN(const std::unique_ptr<client::Client> target, cli.Connect());
  const InterruptWatch watch;
  options.import.interrupted = [] { return Interrupted() != 0; };
  CopyTotals totals;
  for (const SourceCollection& collection : collections) {
    const std::string name = collection.FullName();
    const auto start = std::chrono::steady_clock::now();
    ProgressLine line(cli.err, cli.err_is_terminal, !cli.json);
    const absl::StatusOr<CopyResult> result = CopyCollection(*source, collection, *target, options, line);
    if (!result.ok()) {
      // A signal can also make a call to the source fail.
      const absl::Status status = Interrupted() != 0 ? absl::CancelledError("interrupted") : result.status();
      return MakeStatus(status.code(), name, ": ", MessageOf(status),
                        options.compare_only ? "" : ". To resume, run the same command again");
    }
    line.Erase();
    const std::chrono::duration<double> time = std::chrono::steady_clock::now() - start;
    if (cli.json) {
      cli.Line(CopyJson(name, *result, time.count()));
    } else {
      PrintCopy(cli, name, *result, collection.type == "view", options.compare_only, time.count());
    }
    cli.out.flush();
    totals.Add(*result);
  }
  if (selection.find('.') == selection.npos) TERRANE_RETURN_IF_ERROR(NoteOwnCollections(cli, *target, collections));
  if (!cli.json) totals.Print(cli);
  return totals.differences + totals.not_copied == 0 ? kExitOk : kExitFailure;
}

}  // namespace terrane::tools
