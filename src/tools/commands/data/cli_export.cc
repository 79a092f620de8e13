// terrane export
#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <iostream>

#include "absl/strings/str_format.h"
#include "common/base/progress.h"
#include "common/base/units.h"
#include "common/runtime/process.h"
#include "tools/cli_command.h"
#include "tools/formats/document_writer.h"
#include "tools/interrupt.h"
#include "tools/json.h"

namespace terrane::tools {
namespace {

namespace fs = std::filesystem;

using formats::FileFormat;

struct ExportArguments {
  std::string collection, file, format, filter, separator;
  bool relaxed = false, canonical = false;
  bool decimal_comma = false, for_spreadsheet = false, no_types = false;
};

absl::StatusOr<FileFormat> FormatOf(const ExportArguments& arguments) {
  if (arguments.format.empty()) return formats::FormatOfFile(arguments.file).value_or(FileFormat::kJson);
  const std::optional<FileFormat> format = formats::FormatNamed(arguments.format);
  if (!format) return InvalidArgument("--format: no format ", arguments.format, ". Formats: ndjson, bson, csv, tsv");
  return *format;
}

absl::StatusOr<formats::OutputOptions> OptionsOf(const ExportArguments& arguments) {
  formats::OutputOptions options;
  TERRANE_ASSIGN_OR_RETURN(options.format, FormatOf(arguments));
  options.relaxed = arguments.relaxed && !arguments.canonical;
  options.decimal_comma = arguments.decimal_comma;
  options.for_spreadsheet = arguments.for_spreadsheet;
  options.types = !arguments.no_types;
  options.interrupted = [] { return Interrupted() != 0; };
  const bool table = options.format == FileFormat::kCsv || options.format == FileFormat::kTsv;
  const char* const option = !arguments.separator.empty() ? "--separator"
                             : arguments.decimal_comma    ? "--decimal-comma"
                             : arguments.for_spreadsheet  ? "--for-spreadsheet"
                             : arguments.no_types         ? "--no-types"
                                                          : nullptr;
  if (!table && option != nullptr) return InvalidArgument(option, " is for tables; add --format csv");
  // Where numbers have a decimal comma, spreadsheets expect a semicolon between the cells.
  options.separator = options.format == FileFormat::kTsv ? '\t' : options.decimal_comma ? ';' : ',';
  if (!arguments.separator.empty()) {
    TERRANE_ASSIGN_OR_RETURN(options.separator, ParseSeparator(arguments.separator));
  }
  return options;
}

// Refuses the names of compressed files, because the export is not compressed.
absl::Status CheckName(const ExportArguments& arguments) {
  for (const auto& [ending, program] : {std::pair(".gz", "gzip"), std::pair(".zst", "zstd")}) {
    if (!arguments.file.ends_with(ending)) continue;
    return InvalidArgument("export does not compress; type instead: terrane export ", arguments.collection, " - | ",
                           program, " > ", arguments.file);
  }
  return absl::OkStatus();
}

absl::Status WriteAll(Cli& cli, const ExportArguments& arguments, client::Cursor& cursor,
                      formats::DocumentWriter& writer, int64_t total, std::ostream& out, int64_t* documents,
                      int64_t* bytes) {
  ProgressLine line(cli.err, cli.err_is_terminal, !cli.json);
  const auto check = [&] {
    if (out) return absl::OkStatus();
    return MakeStatus(absl::StatusCode::kUnknown, "cannot write ", arguments.file, ": ", strerror(errno));
  };
  while (true) {
    if (Interrupted() != 0) return absl::CancelledError("interrupted; nothing was written");
    TERRANE_ASSIGN_OR_RETURN(const std::optional<std::string> document, cursor.Next());
    if (!document) break;
    TERRANE_RETURN_IF_ERROR(writer.Add(*document));
    TERRANE_RETURN_IF_ERROR(check());
    ++*documents;
    *bytes += static_cast<int64_t>(document->size());
    const double fraction = total > 0 ? std::min(1.0, static_cast<double>(*documents) / static_cast<double>(total)) : 0;
    if (*documents % 256 == 0 && total == 0) line.Update(StrCat(arguments.collection, "  ", Count(*documents)));
    if (*documents % 256 == 0 && total > 0) {
      line.Update(StrCat(arguments.collection, "  ", ProgressBar(fraction, 22),
                         absl::StrFormat("  %2.0f %%   ", 100 * fraction), Count(*documents), " of ~", Count(total)));
    }
  }
  TERRANE_RETURN_IF_ERROR(writer.Finish());
  return check();
}

// Returns the file to which `file` is a link, so that the link stays. Otherwise returns `file`.
std::string TargetOf(const std::string& file) {
  std::error_code error;
  if (!fs::is_symlink(file, error)) return file;
  const fs::path target = fs::weakly_canonical(file, error);
  return error ? file : target.string();
}

// 0: unknown. A running proxy still reaches the shards when the metadata service is lost, and then an export matters most.
absl::StatusOr<int64_t> ExpectedDocuments(Cli& cli, client::Client& client, const std::string& collection) {
  const absl::StatusOr<v1::CollectionInfo> info = FindCollection(cli, client, collection);
  if (info.ok()) return info->documents();
  if (absl::IsUnavailable(info.status()) || absl::IsDeadlineExceeded(info.status())) return 0;
  return info.status();
}

absl::StatusOr<int> RunExport(Cli& cli, const ExportArguments& arguments) {
  TERRANE_RETURN_IF_ERROR(CheckName(arguments));
  TERRANE_ASSIGN_OR_RETURN(formats::OutputOptions output, OptionsOf(arguments));
  const bool standard_output = arguments.file == "-";
  client::FindOptions find;
  find.idle_deadline = cli.Deadline();
  TERRANE_ASSIGN_OR_RETURN(find.filter, ParseQuery(arguments.filter));
  TERRANE_ASSIGN_OR_RETURN(std::unique_ptr<client::Client> client, cli.Connect());
  TERRANE_ASSIGN_OR_RETURN(const int64_t total, ExpectedDocuments(cli, *client, arguments.collection));

  std::error_code error;
  // The file gets its name when it is complete. A pipe or a device is written directly.
  const bool direct = fs::exists(arguments.file, error) && !fs::is_regular_file(arguments.file, error);
  const std::string target = direct ? arguments.file : TargetOf(arguments.file);
  const std::string temporary = direct ? target : target + ".tmp";
  output.temporary_file = standard_output || direct
                              ? (fs::temp_directory_path() / StrCat("terrane-export-", getpid())).string()
                              : temporary + ".documents";
  std::ofstream file;
  std::optional<InterruptWatch> watch;
  if (!standard_output) {
    watch.emplace();  // after Ctrl-C, remove the temporary file
    file.open(temporary, std::ios::binary | std::ios::trunc);
    if (!file) return MakeStatus(absl::StatusCode::kUnknown, "cannot write ", temporary, ": ", strerror(errno));
  }
  const auto start = std::chrono::steady_clock::now();
  int64_t documents = 0, bytes = 0;
  const std::unique_ptr<client::Cursor> cursor = client->Find(arguments.collection, std::move(find));
  if (standard_output) cli.BeginData();
  std::ostream& out = standard_output ? static_cast<std::ostream&>(cli.out) : file;
  absl::Status status =
      WriteAll(cli, arguments, *cursor, *formats::WriteDocuments(out, output), total, out, &documents, &bytes);
  if (!standard_output) {
    file.close();
    if (status.ok() && !file) {
      status = MakeStatus(absl::StatusCode::kUnknown, "cannot write ", temporary, ": ", strerror(errno));
    }
    if (status.ok() && !direct) {
      fs::rename(temporary, target, error);
      if (error) status = MakeStatus(absl::StatusCode::kUnknown, "cannot write ", target, ": ", error.message());
    }
    if (!status.ok() && !direct) {
      fs::remove(temporary, error);
    }
  }
  if (absl::IsCancelled(status)) return status;
  if (!status.ok()) return Annotate(Explain(*client, status, arguments.collection), "the export ended early");
  const double seconds = std::chrono::duration<double>(std::chrono::steady_clock::now() - start).count();
  std::ostream& report = standard_output ? cli.err : cli.out;
  if (cli.json) {
    report << JsonObject().Add("documents", documents).Add("bytes", bytes).Add("seconds", seconds).Finish() << "\n";
  } else {
    report << "exported " << Plural(documents, "document") << " (" << FormatBytes(bytes) << ") in "
           << FormatMillis(1000 * seconds) << "\n";
  }
  return kExitOk;
}

}  // namespace

void AddExportCommand(Command& root, Cli& cli) {
  auto arguments = std::make_shared<ExportArguments>();
  Command& command =
      AddCommand(root, cli, "export", "Write the documents of a collection to a file", arguments, RunExport);
  command.ListedAs(kInAndOutListing);
  command.Example("terrane export shop.orders orders.ndjson");
  command.Example("terrane export shop.customers customers.csv --for-spreadsheet");
  command.Add("collection", &arguments->collection, kCollectionHelp).Required();
  command.Add("file", &arguments->file, "- writes to standard output").Required();
  command.Add("--format", &arguments->format, "ndjson, bson, csv or tsv (default: by the file's name, else ndjson)");
  command.Add("--filter", &arguments->filter, "Export only documents that match").Type("JSON");
  command.Add("--relaxed", &arguments->relaxed, "JSON that is easy to read");
  command.Add("--canonical", &arguments->canonical, "JSON that keeps the type of every value (the default)");
  command.Add("--separator", &arguments->separator, kSeparatorHelp).Type("CHARACTER");
  command.Add("--decimal-comma", &arguments->decimal_comma, "Write the numbers of a table with a comma: 1234,50");
  command.Add("--for-spreadsheet", &arguments->for_spreadsheet,
              "A table that a spreadsheet opens correctly: with a byte-order mark, and no text becomes a formula");
  command.Add("--no-types", &arguments->no_types,
              "Leave the types out of a table's header; an import then has to guess them");
}

}  // namespace terrane::tools
