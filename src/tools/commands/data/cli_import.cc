// terrane import
#include <filesystem>

#include "absl/strings/str_format.h"
#include "common/base/clock.h"
#include "common/base/progress.h"
#include "common/base/units.h"
#include "common/runtime/process.h"
#include "tools/cli_command.h"
#include "tools/commands/cutover/cli_mysql.h"
#include "tools/commands/data/cli_import_from.h"
#include "tools/importer/importer.h"
#include "tools/importer/rejected_file.h"
#include "tools/importer/visible_key.h"
#include "tools/interrupt.h"
#include "tools/json.h"
#include "tools/repeat_command.h"

namespace terrane::tools {
namespace {

using formats::FileFormat;

// An import of more bytes than this is worth a hint how to repeat it. So is one of a pipe.
constexpr int64_t kLongInput = 4 << 20;
constexpr int kMostWorkers = 64;

struct ImportArguments {
  std::string collection, file, format, encoding, rejected, mode, resume, shard_key;
  std::string separator, columns, types;
  std::vector<std::string> missing, renames;
  int64_t skipped_lines = -1;  // not given
  bool create = false, decimal_comma = false, allow_missing_key = false, arrays = false, legacy = false;
  int workers = 4;
  std::optional<std::string> from;
  std::string mapping;
  bool compare_only = false;
  int64_t show = 0;  // 0: not given
};

absl::StatusOr<FileFormat> FormatOf(const ImportArguments& arguments) {
  if (arguments.format.empty()) return formats::FormatOfFile(arguments.file).value_or(FileFormat::kJson);
  const std::optional<FileFormat> format = formats::FormatNamed(arguments.format);
  if (!format) return InvalidArgument("--format: no format ", arguments.format, ". Formats: json, bson, csv, tsv");
  return *format;
}

absl::StatusOr<formats::CsvOptions> CsvOptionsOf(const ImportArguments& arguments, FileFormat format) {
  if (format != FileFormat::kCsv && format != FileFormat::kTsv) {
    const char* const option = !arguments.separator.empty()   ? "--separator"
                               : !arguments.columns.empty()   ? "--columns"
                               : !arguments.types.empty()     ? "--types"
                               : !arguments.missing.empty()   ? "--missing"
                               : !arguments.renames.empty()   ? "--rename"
                               : arguments.arrays             ? "--arrays"
                               : arguments.skipped_lines >= 0 ? "--skip-lines"
                               : arguments.decimal_comma      ? "--decimal-comma"
                                                              : nullptr;
    if (option != nullptr) return InvalidArgument(option, " is for tables; add --format csv if the file is one");
    return formats::CsvOptions();
  }
  formats::CsvOptions options;
  if (!arguments.separator.empty()) {
    TERRANE_ASSIGN_OR_RETURN(options.separator, ParseSeparator(arguments.separator));
  }
  options.decimal_comma = arguments.decimal_comma;
  options.columns = arguments.columns;
  options.types = arguments.types;
  options.missing = arguments.missing;
  options.renames = arguments.renames;
  options.arrays = arguments.arrays;
  if (arguments.skipped_lines >= 0) options.skipped_lines = arguments.skipped_lines;
  return options;
}

// "shop.orders  [####----]  64 %   640,112 of ~1,000,000   41,300/s   ETA 9 s". If the size is unknown, there is no
// bar.
std::string ImportedText(const std::string& collection, const ImportProgress& p, int64_t read, int64_t size,
                         double seconds) {
  const int64_t documents = p.documents + p.refused;
  const double rate = seconds > 0 ? static_cast<double>(p.documents) / seconds : 0;
  std::string text = collection + "  ";
  if (size > 0 && read > 0) {
    const double fraction = std::min(1.0, static_cast<double>(read) / static_cast<double>(size));
    // The fraction includes documents that were read but are not stored yet. Those are a few batches at most.
    StrAppend(&text, ProgressBar(fraction, 22), absl::StrFormat("  %2.0f %%   ", 100 * fraction), Count(documents),
              " of ~", Count(static_cast<int64_t>(static_cast<double>(documents) / fraction)), "   ",
              Count(static_cast<int64_t>(rate)), "/s   ETA ", FormatMillis(1000 * seconds * (1 - fraction) / fraction));
  } else {
    StrAppend(&text, Count(documents), "   ", Count(static_cast<int64_t>(rate)), "/s");
  }
  return text;
}

// The file for refused documents is next to the imported file. For a pipe it is in the current directory.
std::string RejectedPath(const ImportArguments& arguments, bool regular_file) {
  if (!arguments.rejected.empty()) return arguments.rejected;
  if (arguments.file == "-") return "stdin.rejected";
  return (regular_file ? arguments.file : arguments.collection) + ".rejected";
}

absl::StatusOr<document::ShardKeyPattern> CreateCollection(Cli& cli, client::Client& client,
                                                           const ImportArguments& arguments) {
  TERRANE_ASSIGN_OR_RETURN(const document::ShardKeyPattern pattern, ParseShardKey(arguments.shard_key));
  v1::CreateCollectionRequest request;
  request.set_name(arguments.collection);
  request.set_shard_key(pattern.spec());
  TERRANE_RETURN_IF_ERROR(client.CreateCollection(std::move(request), cli.Call()).status());
  return pattern;
}

// Returns the shard key of the collection. Creates the collection if it is missing and --create is given.
absl::StatusOr<document::ShardKeyPattern> OpenCollection(Cli& cli, client::Client& client,
                                                         const ImportArguments& arguments, bool* has_collation) {
  const absl::StatusOr<v1::CollectionInfo> info = FindCollection(cli, client, arguments.collection);
  if (absl::IsNotFound(info.status())) {
    if (arguments.create) return CreateCollection(cli, client, arguments);
    const std::string_view end = MessageOf(info.status()).ends_with('?') ? "" : ".";
    return NotFound(MessageOf(info.status()), end, " Or add --create to create it");
  }
  TERRANE_RETURN_IF_ERROR(info.status());
  *has_collation = info->collection().options().has_collation();
  TERRANE_ASSIGN_OR_RETURN(const document::ShardKeyPattern pattern, VisibleKeyOf(info->collection()));
  if (!arguments.shard_key.empty()) {
    TERRANE_ASSIGN_OR_RETURN(const document::ShardKeyPattern wanted, ParseShardKey(arguments.shard_key));
    if (wanted.spec() != pattern.spec()) {
      return InvalidArgument("--shard-key: ", arguments.collection, " exists already, with the shard key ",
                             pattern.ToString());
    }
  }
  return pattern;
}

absl::StatusOr<ImportOptions> OptionsOf(const Cli& cli, const ImportArguments& arguments) {
  ImportOptions options;
  options.collection = arguments.collection;
  if (arguments.workers > kMostWorkers) return InvalidArgument("--workers: at most ", kMostWorkers);
  options.workers = arguments.workers;
  options.allow_missing_key = arguments.allow_missing_key;
  if (cli.deadline) options.deadline = *cli.deadline;
  if (arguments.mode == "upsert") options.mode = ImportMode::kUpsert;
  options.point = ImportPoint::New(Clock::System()->Wall());
  options.resumed = !arguments.resume.empty();
  if (options.resumed) {
    absl::StatusOr<ImportPoint> point = ImportPoint::Parse(arguments.resume);
    if (!point.ok()) return Annotate(point.status(), "--resume");
    options.point = *std::move(point);
  }
  if (!arguments.shard_key.empty() && !arguments.create) {
    return InvalidArgument("--shard-key is for a collection that --create makes");
  }
  return options;
}

std::string ResumeCommand(const Cli& cli, const ImportPoint& point) {
  return RepeatCommand(cli.words, {"--resume", point.ToString()});
}

// Ends an import that has not read the whole file. Prints the command that imports the rest.
int EndedEarly(const Cli& cli, const absl::Status& status, const ImportPoint& point) {
  const bool interrupted = absl::IsCancelled(status) && Interrupted() != 0;
  const std::string message = interrupted ? "interrupted" : StrCat("the import ended early: ", MessageOf(status));
  const std::string command = ResumeCommand(cli, point);
  if (cli.json) {
    cli.err << JsonObject()
                   .Add("error", message)
                   .Add("code", FromAbsl(absl::StatusCodeToString(status.code())))
                   .Add("repeat", command)
                   .Finish()
            << std::endl;
  } else {
    cli.err << "error: " << message
            << "\nThe documents that are stored stay stored. To import the rest of the same input:\n  " << command
            << std::endl;
  }
  return interrupted ? 128 + Interrupted() : kExitFailure;
}

void PrintResult(const Cli& cli, const ImportProgress& done, double seconds, const RejectedFile& rejected) {
  if (cli.json) {
    JsonObject object;
    object.Add("documents", done.documents).Add("bytes", done.bytes).Add("refused", done.refused);
    object.Add("unchanged", done.unchanged).Add("seconds", seconds);
    if (rejected.exists()) object.Add("rejected_file", rejected.path());
    return cli.Line(object.Finish());
  }
  std::string text = StrCat("imported ", Plural(done.documents, "document"), " (", FormatBytes(done.bytes), ") in ",
                            FormatMillis(1000 * seconds));
  if (done.unchanged > 0) StrAppend(&text, "; ", Count(done.unchanged), " of them were stored before");
  if (done.refused > 0) StrAppend(&text, "; ", Plural(done.refused, "document"), " refused");
  if (rejected.exists()) StrAppend(&text, ", see ", rejected.path());
  cli.Line(text);
}

absl::StatusOr<int> RunImportFrom(Cli& cli, const ImportArguments& arguments) {
  const std::pair<const char*, bool> for_files[] = {{"FILE", !arguments.file.empty()},
                                                    {"--format", !arguments.format.empty()},
                                                    {"--encoding", !arguments.encoding.empty()},
                                                    {"--rejected", !arguments.rejected.empty()},
                                                    {"--types", !arguments.types.empty()},
                                                    {"--separator", !arguments.separator.empty()},
                                                    {"--columns", !arguments.columns.empty()},
                                                    {"--decimal-comma", arguments.decimal_comma},
                                                    {"--missing", !arguments.missing.empty()},
                                                    {"--skip-lines", arguments.skipped_lines >= 0},
                                                    {"--rename", !arguments.renames.empty()},
                                                    {"--arrays", arguments.arrays},
                                                    {"--legacy", arguments.legacy}};
  for (const auto& [name, given] : for_files) {
    if (given) return InvalidArgument("--from reads a server and takes no ", name);
  }
  if (!arguments.resume.empty()) return InvalidArgument("--from takes no --resume; the same command resumes by itself");
  if (!arguments.shard_key.empty()) {
    return InvalidArgument(
        "--from takes no --shard-key. First run: terrane collection create COLLECTION --shard-key KEY");
  }
  if (arguments.compare_only && !arguments.mode.empty()) {
    return InvalidArgument("--compare-only writes nothing and takes no --mode");
  }
  CopyOptions options{.compare_only = arguments.compare_only};
  TERRANE_ASSIGN_OR_RETURN(options.import, OptionsOf(cli, arguments));
  if (arguments.show > 0) options.named = arguments.show;
  if (relational::IsMysqlUri(*arguments.from)) {
    return ImportFromMysql(cli, {*arguments.from, arguments.collection, arguments.mapping, arguments.mode == "upsert",
                                 arguments.compare_only, options.named});
  }
  return ImportFromServer(cli, *arguments.from, arguments.collection, std::move(options));
}

absl::StatusOr<int> RunImport(Cli& cli, const ImportArguments& arguments) {
  for (const std::string& word : {arguments.collection, arguments.file}) {
    if (word.starts_with("mongodb://") || word.starts_with("mongodb+srv://") || relational::IsMysqlUri(word)) {
      return InvalidArgument("to copy from a server: terrane import [DATABASE[.COLLECTION]] --from URI");
    }
  }
  if (!arguments.mapping.empty() && !relational::IsMysqlUri(arguments.from.value_or("")))
    return InvalidArgument("--mapping needs --from mysql://...");
  if (arguments.from) return RunImportFrom(cli, arguments);
  if (arguments.compare_only) return InvalidArgument("--compare-only needs --from");
  if (arguments.show > 0) return InvalidArgument("--show needs --from");
  formats::InputOptions reading;
  TERRANE_ASSIGN_OR_RETURN(reading.format, FormatOf(arguments));
  TERRANE_ASSIGN_OR_RETURN(reading.csv, CsvOptionsOf(arguments, reading.format));
  reading.encoding = arguments.encoding;
  if (arguments.legacy && reading.format != FileFormat::kJson)
    return InvalidArgument("--legacy is for JSON; add --format json if the file has it");
  reading.shell_syntax = arguments.legacy ? formats::ShellSyntax::kRead : formats::ShellSyntax::kOffered;
  reading.interrupted = [] { return Interrupted() != 0; };
  TERRANE_ASSIGN_OR_RETURN(ImportOptions options, OptionsOf(cli, arguments));
  const InterruptWatch watch;
  TERRANE_ASSIGN_OR_RETURN(const formats::InputFile input, formats::OpenInput(arguments.file, reading));
  const int64_t size = input.file->size().value_or(0);
  const std::string rejected_path = RejectedPath(arguments, input.file->size().has_value());
  if (std::error_code error; std::filesystem::equivalent(arguments.file, rejected_path, error)) {
    return InvalidArgument("--rejected: ", rejected_path, " is the file that is imported");
  }
  TERRANE_ASSIGN_OR_RETURN(std::unique_ptr<client::Client> client, cli.Connect());
  // A misspelt collection is found before the first document is sent.
  TERRANE_ASSIGN_OR_RETURN(options.shard_key, OpenCollection(cli, *client, arguments, &options.has_collation));

  if (const std::string types = input.documents->GuessedTypes(); !types.empty() && !cli.json)
    cli.err << "types: " << types << std::endl;
  for (const std::string& doubt : input.documents->Doubts()) cli.Warn(doubt);
  RejectedFile rejected(rejected_path, {.append = options.point.done > 0, .heading = input.documents->Heading()});
  // If the file for refused documents cannot be written, they would be lost. So stop reading.
  options.interrupted = [&] { return Interrupted() != 0 || rejected.failed(); };
  const auto start = std::chrono::steady_clock::now();
  const auto seconds = [start] {
    return std::chrono::duration<double>(std::chrono::steady_clock::now() - start).count();
  };
  ImportProgress done;
  absl::Status status;
  {
    ProgressLine line(cli.err, cli.err_is_terminal, !cli.json);
    if (size == 0 || size > kLongInput) {
      // This command starts from the beginning, because nothing records how far a killed import has come.
      line.Keep("if this import is cut off, repeat it with: " + ResumeCommand(cli, {.id = options.point.id}));
    }
    status = Import(
        *client, *input.documents, options,
        [&](const ImportProgress& p) {
          line.Update(ImportedText(arguments.collection, p, input.file->position(), size, seconds()));
        },
        [&](const RefusedDocument& document) { rejected.Add(document); }, &done);
  }
  const absl::Status kept = rejected.Finish();
  if (!kept.ok()) {
    done.done = 0;  // the next import writes all refused documents again
    if (status.ok() || absl::IsCancelled(status)) status = kept;
  }
  const bool any = done.documents + done.refused > 0;
  if (status.ok() || any) PrintResult(cli, done, seconds(), rejected);
  if (!status.ok()) {
    status = Explain(*client, status, arguments.collection);
    // If the file itself is wrong, a repeated import fails as well.
    if (absl::IsNotFound(status) || (!any && absl::IsInvalidArgument(status))) return status;
    return EndedEarly(cli, status, {.id = options.point.id, .done = done.done});
  }
  if (done.refused == 0 && options.point.done == 0) rejected.RemoveOld();
  return done.refused == 0 ? kExitOk : kExitFailure;
}

}  // namespace

void AddImportCommand(Command& root, Cli& cli) {
  auto arguments = std::make_shared<ImportArguments>();
  Command& command = AddCommand(root, cli, "import",
                                "Insert the documents of a file, MongoDB or MySQL; exit code 1 if some were refused",
                                arguments, RunImport);
  command.ListedAs(kInAndOutListing);
  command.Example("terrane import shop.orders orders.json");
  command.Example("terrane import shop.customers customers.csv --types zip:string");
  command.Example("terrane import shop.orders orders.json --create --shard-key '{\"customer\": \"hashed\"}'");
  command.Example("terrane import shop --from mongodb://db1:27017");
  command.Example("terrane import --from mysql://app@db1/shop");
  command.Add("collection", &arguments->collection, kCollectionHelp).RequiredWithout("--from");
  command
      .Add("file", &arguments->file,
           "JSON, BSON, CSV or TSV, also compressed with gzip or zstd; - reads standard input")
      .RequiredWithout("--from");
  command.Add("--from", "URI",
              "In place of FILE: copy from mongodb://... or mysql://... with indexes, then compare. COLLECTION may "
              "be a database, or left out for all. Repeat the command to resume. The password may be in "
              "TERRANE_SOURCE_PASSWORD",
              [arguments](const std::string& uri) {
                arguments->from = uri;
                return absl::OkStatus();
              });
  command.Add("--mapping", &arguments->mapping, "With --from mysql://...: how tables become collections").Type("FILE");
  command.Add("--compare-only", &arguments->compare_only,
              "With --from: only compare; exit code 1 if something differs");
  command.Add("--show", &arguments->show, 1,
              "With --from: name this many documents for each kind of difference (default 20)");
  command.Add("--format", &arguments->format, "json, bson, csv or tsv (default: by the file's name, else json)");
  command.Add("--encoding", &arguments->encoding,
              "Encoding of text without a byte-order mark, such as windows-1252 (default utf-8)");
  command
      .Add("--rejected", &arguments->rejected,
           "Where refused documents go, to be corrected and imported (default FILE.rejected)")
      .Type("FILE");
  command
      .Add("--mode", &arguments->mode,
           "A document whose _id exists is refused (insert), or replaces the stored one (upsert; may be repeated); "
           "default insert")
      .Type("insert|upsert")
      .OneOf({"insert", "upsert"});
  command.Add("--allow-missing-key", &arguments->allow_missing_key, "A missing field of the shard key counts as null");

  command.Add("--create", &arguments->create, "Create the collection if it is missing");
  command.Add("--shard-key", &arguments->shard_key, StrCat("With --create. ", kShardKeyHelp)).Type("JSON");
  command
      .Add("--resume", &arguments->resume,
           "Import the rest after an interruption. The interrupted import prints the value. No document is stored "
           "twice, "
           "also if it has no _id")
      .Type("POINT");
  command
      .Add("--types", &arguments->types,
           "Types of a table's columns, such as zip:string,since:date(%d.%m.%Y) (default: guessed from the first 1,000 "
           "rows)")
      .Type("COLUMN:TYPE,..");
  command.Add("--columns", &arguments->columns, "The columns of a table without a header, such as id,name,zip:string")
      .Type("COLUMN,..");
  command.Add("--separator", &arguments->separator, kSeparatorHelp).Type("CHARACTER");
  command.Add("--skip-lines", &arguments->skipped_lines, 0, "How many lines stand before the header of a table");
  command.Add("--missing", &arguments->missing, "A cell that counts as empty, such as n/a; may be repeated")
      .Type("TEXT");
  command.Add("--decimal-comma", &arguments->decimal_comma, "Numbers of a table are written 1.234,50");
  command
      .Add("--rename", &arguments->renames,
           "Give a column of a table another name, such as No.=number; may be repeated")
      .Type("COLUMN=NAME");
  command.Add("--arrays", &arguments->arrays, "Columns such as tags[0] or tags.0 are the elements of an array");
  command.Add("--legacy", &arguments->legacy, "Also read JSON as MongoDB's shells print it: {_id: ObjectId('..')}");
  command.Add("--workers", &arguments->workers, 1,
              "How many batches are sent at the same time, at most 64 (default 4)");
}

}  // namespace terrane::tools
