#include "proxy/mongo/protocol/mistake_codes.h"

#include <algorithm>
#include <string_view>

namespace terrane::mongo {
namespace {

struct CodeOfFlaw {
  Flaw flaw{};
  int32_t code = 0;
  std::string_view operand{};  // empty: any
};

struct CodesOfSubjects {
  std::string_view subjects[13];  // none: any
  CodeOfFlaw codes[12];
};

}  // namespace

std::optional<Code> CodeOfMistake(const Mistake& mistake) {
  using enum Flaw;
  // The first match counts.
  // clang-format off
  static constexpr CodesOfSubjects kRows[] = {
      // Names, paths and stages.
      {{"path"}, {{kEmpty, 40352}, {kEmptyPart, 15998}, {kLastDot, 40353}, {kDollar, 16410}, {kDot, 16412},
          {kConflict, 16406}}},
      {{"reference"}, {{kEmpty, 16872}}},
      {{"variable"}, {{kEmpty, 9}, {kUnknown, 17276}}},
      {{"expression"}, {{kConflict, 15983}}},
      {{"accumulator"}, {{kForm, 40234}, {kUnknown, 15952}, {kType, 40237}, {kConflict, 40238}}},
      {{"stage"}, {{kConflict, 40323}}},
      {{"output"}, {{kPlace, 40601}}},
      {{"$addFields", "$set"}, {{kForm, 40272}, {kConflict, 40176}}},
      {{"$bucket"}, {{kForm, 40201}, {kUnknown, 40197}, {kMissing, 40198}, {kCount, 40192}, {kConflict, 40193},
          {kValue, 40194, "boundaries"}, {kValue, 40199, "default"}, {kType, 40200, "boundaries"},
          {kType, 40196, "output"}, {kType, 40202, "groupBy"}}},
      {{"$bucketAuto"}, {{kForm, 40240}, {kUnknown, 40245}, {kMissing, 40246}, {kType, 40239, "groupBy"},
          {kType, 40241, "buckets"}, {kNotWhole, 40242}, {kValue, 40243, "buckets"}, {kType, 40244, "output"},
          {kType, 40261, "granularity"}, {kValue, 40257, "granularity"}, {kType, 40258, "value"},
          {kValue, 40260, "value"}}},
      {{"$count"}, {{kType, 40156}, {kEmpty, 40157}, {kDollar, 40158}, {kDot, 40160}}},
      {{"$densify", "$fill", "$setWindowFields", "$unionWith"}, {{kForm, 9}}},
      {{"$densify", "$fill", "$median", "$merge", "$percentile", "$replaceRoot", "$setWindowFields", "$unionWith"},
          {{kUnknown, 40415}, {kMissing, 40414}}},
      {{"$documents"}, {{kPlace, 40602}}},
      {{"$facet"}, {{kPlace, 40600}}},
      {{"$geoNear"}, {{kForm, 10065}, {kMissing, 5860400}, {kType, 16606, "distanceField"},
          {kType, 16607, "includeLocs"}}},
      {{"$group"}, {{kForm, 15947}, {kMissing, 15955}, {kDot, 40235}, {kDollar, 40236}}},
      {{"$limit"}, {{kValue, 5107201}, {kEmpty, 15958}}},
      {{"$lookup"}, {{kForm, 9}, {kUnknown, 9}, {kMissing, 9}, {kType, 9, "from"}, {kPlace, 51047}}},
      {{"$match"}, {{kForm, 15959}}},
      {{"$merge"}, {{kType, 51186, "on"}, {kType, 51134, "element"}, {kType, 51191, "whenMatched"},
          {kValue, 51273, "let"}, {kConflict, 31465, "on"}, {kConflict, 51199, "let"},
          {kConflict, 51181, "whenNotMatched"}}},
      {{"$project"}, {{kForm, 15969}, {kEmpty, 51272}, {kConflict, 31249, "inner"}, {kConflict, 31250, "outer"},
          {kConflict, 31253, "inclusion"}, {kConflict, 31254, "exclusion"}}},
      {{"$redact"}, {{kValue, 17053}}},
      {{"$replaceRoot", "$replaceWith"}, {{kForm, 40229}, {kType, 40228}}},
      {{"$sample"}, {{kForm, 28745}, {kType, 28746}, {kValue, 28747}, {kUnknown, 28748}, {kMissing, 28749}}},
      {{"$skip"}, {{kValue, 5107200}}},
      {{"$sort"}, {{kForm, 15973}, {kType, 15974}, {kValue, 15975}, {kEmpty, 15976}}},
      {{"$unionWith"}, {{kPlace, 31441}}},
      {{"$unset"}, {{kForm, 31002}, {kEmpty, 31119}, {kType, 31120}}},
      {{"$unwind"}, {{kForm, 15981}, {kType, 28808, "path"}, {kType, 28809, "preserveNullAndEmptyArrays"},
          {kType, 28810, "includeArrayIndex"}, {kUnknown, 28811}, {kMissing, 28812}, {kValue, 28818}}},
      // Numbers.
      {{"$abs", "$ceil", "$degreesToRadians", "$exp", "$floor", "$ln", "$log10", "$radiansToDegrees", "$sqrt"},
          {{kType, 28765}}},
      {{"$acos", "$acosh", "$asin", "$asinh", "$atan", "$atanh", "$cos", "$cosh", "$sin", "$sinh", "$tan", "$tanh"},
          {{kType, 28765}, {kValue, 50989}}},
      {{"$abs"}, {{kValue, 28680}}},
      {{"$add"}, {{kConflict, 16612}}},
      {{"$atan2"}, {{kType, 51044, "1"}, {kType, 51045, "2"}}},
      {{"$bitAnd", "$bitNot", "$bitOr", "$bitXor"}, {{kType, 14}}},
      {{"$ln"}, {{kValue, 28766}}},
      {{"$log"}, {{kType, 28756, "1"}, {kType, 28757, "2"}, {kValue, 28758, "1"}, {kValue, 28759, "2"}}},
      {{"$log10"}, {{kValue, 28761}}},
      {{"$mod"}, {{kType, 16611}, {kValue, 16610}}},
      {{"$pow"}, {{kType, 28762, "1"}, {kType, 28763, "2"}, {kValue, 28764}}},
      {{"$round", "$trunc"}, {{kCount, 28667}, {kType, 51081, "1"}, {kType, 16004, "2"}, {kNotWhole, 51082},
          {kValue, 51083}}},
      {{"$sqrt"}, {{kValue, 28714}}},
      // Strings.
      {{"$concat"}, {{kType, 16702}}},
      {{"$indexOfBytes"}, {{kType, 40091, "1"}, {kType, 40092, "2"}}},
      {{"$indexOfCP"}, {{kType, 40093, "1"}, {kType, 40094, "2"}}},
      {{"$indexOfArray"}, {{kType, 40090, "1"}}},
      {{"$indexOfArray", "$indexOfBytes", "$indexOfCP"}, {{kCount, 28667}, {kType, 40096}, {kNotWhole, 40096},
          {kValue, 40097}}},
      {{"$ltrim", "$rtrim", "$trim"}, {{kForm, 50696}, {kUnknown, 50694}, {kMissing, 50695}, {kType, 50699, "input"},
          {kType, 50700, "chars"}}},
      {{"$regex"}, {{kValue, 51091}, {kUnknown, 51108}}},
      {{"$regexFind", "$regexFindAll", "$regexMatch"}, {{kForm, 51103}, {kUnknown, 31024}, {kMissing, 31022, "input"},
          {kMissing, 31023, "regex"}, {kType, 51104, "input"}, {kType, 51105, "regex"}, {kType, 51106, "options"},
          {kConflict, 51107}, {kValue, 51111}}},
      {{"$replaceAll", "$replaceOne"}, {{kForm, 51751}, {kUnknown, 51750}, {kMissing, 51749, "input"},
          {kMissing, 51748, "find"}, {kMissing, 51747, "replacement"}, {kType, 51746, "input"}, {kType, 51745, "find"},
          {kType, 51744, "replacement"}}},
      {{"$split"}, {{kType, 40085, "1"}, {kType, 40086, "2"}, {kValue, 40087}}},
      {{"$strLenBytes"}, {{kType, 34473}}},
      {{"$strLenCP"}, {{kType, 34471}}},
      {{"$strcasecmp", "$toLower", "$toUpper"}, {{kType, 16007}}},
      {{"$substr", "$substrBytes"}, {{kType, 16007, "1"}, {kType, 16034, "2"}, {kType, 16035, "3"}, {kNotWhole, 31109},
          {kValue, 50752}, {kConflict, 28656, "2"}, {kConflict, 28657, "3"}}},
      {{"$substrCP"}, {{kType, 16007, "1"}, {kType, 34450, "2"}, {kNotWhole, 34451, "2"}, {kValue, 34455, "2"},
          {kType, 34452, "3"}, {kNotWhole, 34453, "3"}, {kValue, 34454, "3"}}},
      // Arrays and objects.
      {{"$allElementsTrue"}, {{kType, 17040}}},
      {{"$anyElementTrue"}, {{kType, 17041}}},
      {{"$arrayElemAt", "$first", "$last"}, {{kType, 28689, "1"}, {kType, 28690, "2"}, {kNotWhole, 28691}}},
      {{"$arrayToObject"}, {{kType, 40386, "1"}}},
      {{"$concatArrays"}, {{kType, 28664}}},
      {{"$filter"}, {{kForm, 28646}, {kUnknown, 28647}, {kMissing, 28648, "input"}, {kMissing, 28650, "cond"},
          {kType, 28651}, {kNotWhole, 327391}, {kValue, 327392}}},
      {{"$firstN", "$lastN"}, {{kForm, 5787801}}},
      {{"$firstN", "$lastN", "$maxN", "$minN"}, {{kForm, 5787900}, {kUnknown, 5787901}, {kMissing, 5787906, "n"},
          {kMissing, 5787907, "input"}, {kType, 5787902, "n"}, {kNotWhole, 5787903}, {kValue, 5787908},
          {kType, 5788200, "input"}}},
      {{"$getField"}, {{kUnknown, 3041701}, {kType, 3041704}}},
      {{"$in"}, {{kType, 40081}}},
      {{"$map"}, {{kForm, 16878}, {kUnknown, 16879}, {kMissing, 16880, "input"}, {kMissing, 16882, "in"},
          {kType, 16883}}},
      {{"$mergeObjects"}, {{kType, 40400}}},
      {{"$objectToArray"}, {{kType, 40390}}},
      {{"$range"}, {{kCount, 28667}, {kType, 34443, "1"}, {kNotWhole, 34444, "1"}, {kType, 34445, "2"},
          {kNotWhole, 34446, "2"}, {kType, 34447, "3"}, {kNotWhole, 34448, "3"}, {kValue, 34449}}},
      {{"$reduce"}, {{kForm, 40075}, {kUnknown, 40076}, {kMissing, 40077, "input"}, {kMissing, 40078, "initialValue"},
          {kMissing, 40079, "in"}, {kType, 40080}}},
      {{"$reverseArray"}, {{kType, 34435}}},
      {{"$setDifference"}, {{kType, 17048, "1"}, {kType, 17049, "2"}}},
      {{"$setEquals"}, {{kCount, 17045}, {kType, 17044, "1"}, {kType, 5887502}}},
      {{"$setField", "$unsetField"}, {{kForm, 4161100}, {kUnknown, 4161101}, {kMissing, 4161102, "field"},
          {kMissing, 4161103, "value"}, {kMissing, 4161109, "input"}, {kType, 4161105, "input"},
          {kType, 4161107, "field"}}},
      {{"$setIntersection"}, {{kType, 17047}}},
      {{"$setIsSubset"}, {{kType, 17046, "1"}, {kType, 17042, "2"}}},
      {{"$setUnion"}, {{kType, 17043}}},
      {{"$size"}, {{kType, 17124}}},
      {{"$slice"}, {{kCount, 28667}, {kType, 28724, "1"}, {kType, 28725, "2"}, {kNotWhole, 28726, "2"},
          {kType, 28727, "3"}, {kNotWhole, 28728, "3"}, {kValue, 28729}}},
      {{"$sortArray"}, {{kForm, 2942500}, {kUnknown, 2942501}, {kMissing, 2942502, "input"},
          {kMissing, 2942503, "sortBy"}, {kType, 2942504, "input"}, {kType, 2942507, "sortBy"},
          {kNotWhole, 2942506, "sortBy"}, {kValue, 2942506, "sortBy"}}},
      {{"$zip"}, {{kForm, 34460}, {kUnknown, 34464}, {kMissing, 34465}, {kValue, 34465, "inputs"},
          {kValue, 34467, "defaults"}, {kConflict, 34466}, {kType, 34461, "inputs"}, {kType, 34462, "defaults"},
          {kType, 34463, "useLongestLength"}, {kType, 34468}}},
      // Dates.
      {{}, {{kType, 40517, "timezone"}}},
      {{"$dateAdd", "$dateDiff", "$dateSubtract", "$dateTrunc"}, {{kType, 5439013, "unit"},
          {kType, 5439015, "startOfWeek"}, {kValue, 5439016, "startOfWeek"}}},
      {{"$dateAdd", "$dateSubtract"}, {{kForm, 5166400}, {kUnknown, 5166401}, {kMissing, 5166402},
          {kType, 5166403, "startDate"}, {kType, 5166405, "amount"}, {kNotWhole, 5166405}}},
      {{"$dateDiff"}, {{kForm, 5166301}, {kUnknown, 5166302}, {kMissing, 5166303, "startDate"},
          {kMissing, 5166304, "endDate"}, {kMissing, 5166305, "unit"}, {kType, 5166307}}},
      {{"$dateFromParts"}, {{kForm, 40519}, {kUnknown, 40518}, {kMissing, 40516}, {kConflict, 40489}, {kType, 40515},
          {kNotWhole, 40515}, {kValue, 40523, "year"}, {kValue, 31095, "isoWeekYear"}, {kValue, 31034}}},
      {{"$dateFromString"}, {{kForm, 40540}, {kUnknown, 40541}, {kMissing, 40542}, {kType, 40684, "format"}}},
      {{"$dateToParts"}, {{kForm, 40524}, {kUnknown, 40520}, {kMissing, 40522}, {kType, 16006, "date"},
          {kType, 40521, "iso8601"}}},
      {{"$dateToString"}, {{kForm, 18629}, {kUnknown, 18534}, {kMissing, 18628}, {kType, 16006, "date"},
          {kType, 18533, "format"}}},
      {{"$dateTrunc"}, {{kForm, 5439007}, {kUnknown, 5439008}, {kMissing, 5439009, "date"}, {kMissing, 5439010, "unit"},
          {kType, 5439012, "date"}, {kType, 5439017, "binSize"}, {kNotWhole, 5439017}, {kValue, 5439018, "binSize"}}},
      {{"$dayOfMonth", "$dayOfWeek", "$dayOfYear", "$hour", "$isoDayOfWeek", "$isoWeek", "$isoWeekYear", "$millisecond",
          "$minute", "$month", "$second", "$week", "$year"}, {{kCount, 40536}, {kUnknown, 40535}, {kMissing, 40539},
          {kType, 16006}}},
      // Other expressions.
      {{"$binarySize"}, {{kType, 51276}}},
      {{"$bsonSize"}, {{kType, 31393}}},
      {{"$cond"}, {{kUnknown, 17083}, {kMissing, 17080, "if"}, {kMissing, 17081, "then"}, {kMissing, 17082, "else"}}},
      {{"$convert"}, {{kForm, 9}, {kUnknown, 9}, {kMissing, 9}}},
      {{"$ifNull"}, {{kCount, 1257300}}},
      {{"$let"}, {{kForm, 16874}, {kUnknown, 16875}, {kMissing, 16876, "vars"}, {kMissing, 16877, "in"},
          {kType, 10065}}},
      {{"$switch"}, {{kForm, 40060, "branches"}, {kType, 40061}, {kForm, 40062, "case"}, {kMissing, 40064, "case"},
          {kMissing, 40065, "then"}, {kMissing, 40068, "branches"}, {kValue, 40066}, {kUnknown, 40067}}},
      {{"$toBool", "$toDate", "$toDecimal", "$toDouble", "$toInt", "$toLong", "$toObjectId", "$toString", "$toUUID"},
          {{kCount, 50723}}},
      {{"$tsIncrement"}, {{kType, 5687302}}},
      {{"$tsSecond"}, {{kType, 5687301}}},
      {{}, {{kCount, 16020}}},
  };
  // clang-format on
  if (mistake.subject.empty()) return std::nullopt;
  for (const CodesOfSubjects& row : kRows) {
    if (!row.subjects[0].empty() && std::ranges::count(row.subjects, std::string_view(mistake.subject)) == 0) continue;
    for (const auto& [flaw, code, operand] : row.codes) {
      if (code != 0 && flaw == mistake.flaw && (operand.empty() || operand == mistake.operand))
        return static_cast<Code>(code);
    }
  }
  return std::nullopt;
}

}  // namespace terrane::mongo
