#include "document/collation_letters.h"

#include <algorithm>
#include <cstdint>
#include <string_view>
#include <vector>

namespace terrane::document {
namespace {

// ASCII in its order, without letters. The other control characters have no weight.
constexpr std::string_view kAsciiOrder = "\t\n\v\f\r _-,;:!?.'\"()[]{}@*/\\&#%`^+<=>|~$0123456789";

// Combining accents in their order. The others follow by their code points.
constexpr std::u16string_view kAccentOrder =
    u"\u0301\u0300\u0306\u0302\u030C\u030A\u0308\u030B\u0303\u0307\u0338\u0327\u0328\u0304\u0335";
constexpr char32_t kFirstAccent = 0x300;
constexpr char32_t kLastAccent = 0x36F;

// The rest is from the Unicode Character Database: the simple lower-case mappings and the canonical decompositions of
// Latin, Greek and Cyrillic letters. Letters with a stroke are added, and the short i of Cyrillic is a letter of its own.
constexpr std::u16string_view kCapitals =
    u"ÀÁÂÃÄÅÆÇÈÉÊËÌÍÎÏÐÑÒÓÔÕÖØÙÚÛÜÝÞĀĂĄĆĈĊ"
    u"ČĎĐĒĔĖĘĚĜĞĠĢĤĦĨĪĬĮĲĴĶĹĻĽĿŁŃŅŇŊŌŎŐŒŔŖ"
    u"ŘŚŜŞŠŢŤŦŨŪŬŮŰŲŴŶŸŹŻŽƁƂƄƆƇƉƊƋƎƏƐƑƓƔƖƗ"
    u"ƘƜƝƟƠƢƤƦƧƩƬƮƯƱƲƳƵƷƸƼǄǅǇǈǊǋǍǏǑǓǕǗǙǛǞǠ"
    u"ǢǤǦǨǪǬǮǱǲǴǶǷǸǺǼǾȀȂȄȆȈȊȌȎȐȒȔȖȘȚȜȞȠȢȤȦ"
    u"ȨȪȬȮȰȲȻȽɁɃɄɅɆɈɊɌɎͰͲͶͿΆΈΉΊΌΎΏΑΒΓΔΕΖΗΘ"
    u"ΙΚΛΜΝΞΟΠΡΣΤΥΦΧΨΩΪΫϏϘϚϜϞϠϢϤϦϨϪϬϮϴϷϹϺϽ"
    u"ϾϿЀЁЂЃЄЅІЇЈЉЊЋЌЍЎЏАБВГДЕЖЗИЙКЛМНОПРС"
    u"ТУФХЦЧШЩЪЫЬЭЮЯѠѢѤѦѨѪѬѮѰѲѴѶѸѺѼѾҀҊҌҎҐҒ"
    u"ҔҖҘҚҜҞҠҢҤҦҨҪҬҮҰҲҴҶҸҺҼҾӀӁӃӅӇӉӋӍӐӒӔӖӘӚ"
    u"ӜӞӠӢӤӦӨӪӬӮӰӲӴӶӸӺӼӾԀԂԄԆԈԊԌԎԐԒԔԖԘԚԜԞԠԢ"
    u"ԤԦԨԪԬԮḀḂḄḆḈḊḌḎḐḒḔḖḘḚḜḞḠḢḤḦḨḪḬḮḰḲḴḶḸḺ"
    u"ḼḾṀṂṄṆṈṊṌṎṐṒṔṖṘṚṜṞṠṢṤṦṨṪṬṮṰṲṴṶṸṺṼṾẀẂ"
    u"ẄẆẈẊẌẎẐẒẔẞẠẢẤẦẨẪẬẮẰẲẴẶẸẺẼẾỀỂỄỆỈỊỌỎỐỒ"
    u"ỔỖỘỚỜỞỠỢỤỦỨỪỬỮỰỲỴỶỸỺỼỾ";
constexpr std::u16string_view kSmallLetters =
    u"àáâãäåæçèéêëìíîïðñòóôõöøùúûüýþāăąćĉċ"
    u"čďđēĕėęěĝğġģĥħĩīĭįĳĵķĺļľŀłńņňŋōŏőœŕŗ"
    u"řśŝşšţťŧũūŭůűųŵŷÿźżžɓƃƅɔƈɖɗƌǝəɛƒɠɣɩɨ"
    u"ƙɯɲɵơƣƥʀƨʃƭʈưʊʋƴƶʒƹƽǆǆǉǉǌǌǎǐǒǔǖǘǚǜǟǡ"
    u"ǣǥǧǩǫǭǯǳǳǵƕƿǹǻǽǿȁȃȅȇȉȋȍȏȑȓȕȗșțȝȟƞȣȥȧ"
    u"ȩȫȭȯȱȳȼƚɂƀʉʌɇɉɋɍɏͱͳͷϳάέήίόύώαβγδεζηθ"
    u"ικλμνξοπρστυφχψωϊϋϗϙϛϝϟϡϣϥϧϩϫϭϯθϸϲϻͻ"
    u"ͼͽѐёђѓєѕіїјљњћќѝўџабвгдежзийклмнопрс"
    u"туфхцчшщъыьэюяѡѣѥѧѩѫѭѯѱѳѵѷѹѻѽѿҁҋҍҏґғ"
    u"ҕҗҙқҝҟҡңҥҧҩҫҭүұҳҵҷҹһҽҿӏӂӄӆӈӊӌӎӑӓӕӗәӛ"
    u"ӝӟӡӣӥӧөӫӭӯӱӳӵӷӹӻӽӿԁԃԅԇԉԋԍԏԑԓԕԗԙԛԝԟԡԣ"
    u"ԥԧԩԫԭԯḁḃḅḇḉḋḍḏḑḓḕḗḙḛḝḟḡḣḥḧḩḫḭḯḱḳḵḷḹḻ"
    u"ḽḿṁṃṅṇṉṋṍṏṑṓṕṗṙṛṝṟṡṣṥṧṩṫṭṯṱṳṵṷṹṻṽṿẁẃ"
    u"ẅẇẉẋẍẏẑẓẕßạảấầẩẫậắằẳẵặẹẻẽếềểễệỉịọỏốồ"
    u"ổỗộớờởỡợụủứừửữựỳỵỷỹỻỽỿ";
static_assert(kCapitals.size() == kSmallLetters.size());

struct AccentedLetters {
  char16_t accent;
  std::u16string_view with;
  std::u16string_view without;
};
constexpr AccentedLetters kAccented[] = {
    {0x300, u"àèìòùǜǹѐѝḕṑẁầằềồờừỳ", u"aeiouünеиēōwâăêôơưy"},
    {0x301, u"áéíóúýćĺńŕśźǘǵǻǽǿΐάέήίΰόύώϓѓќḉḗḯḱḿṍṓṕṹẃấắếốớứ", u"aeiouyclnrszügåæøϊαεηιϋουωϒгкçēïkmõōpũwâăêôơư"},
    {0x302, u"âêîôûĉĝĥĵŝŵŷẑậệộ", u"aeioucghjswyzạẹọ"},
    {0x303, u"ãñõĩũṽẫẵẽễỗỡữỹ", u"anoiuvâăeêôơưy"},
    {0x304, u"āēīōūǖǟǡǣǭȫȭȱȳӣӯḡḹṝ", u"aeiouüäȧæǫöõȯyиуgḷṛ"},
    {0x306, u"ăĕğĭŏŭўӂӑӗḝặ", u"aegiouужаеȩạ"},
    {0x307, u"ċėġİżȧȯḃḋḟḣṁṅṗṙṡṥṧṩṫẇẋẏẛ", u"cegIzaobdfhmnprsśšṣtwxyſ"},
    {0x308, u"äëïöüÿϊϋϔёїӓӛӝӟӥӧӫӭӱӵӹḧṏṻẅẍẗ", u"aeiouyιυϒеіаәжзиоөэучыhõūwxt"},
    {0x309, u"ảẩẳẻểỉỏổởủửỷ", u"aâăeêioôơuưy"},
    {0x30A, u"åůẘẙ", u"auwy"},
    {0x30B, u"őűӳ", u"ouу"},
    {0x30C, u"čďěľňřšťžǎǐǒǔǚǧǩǯǰȟ", u"cdelnrstzaiouügkʒjh"},
    {0x30F, u"ȁȅȉȍȑȕѷ", u"aeioruѵ"},
    {0x311, u"ȃȇȋȏȓȗ", u"aeioru"},
    {0x31B, u"ơư", u"ou"},
    {0x323, u"ḅḍḥḳḷṃṇṛṣṭṿẉẓạẹịọợụựỵ", u"bdhklmnrstvwzaeioơuưy"},
    {0x324, u"ṳ", u"u"},
    {0x325, u"ḁ", u"a"},
    {0x326, u"șț", u"st"},
    {0x327, u"çģķļņŗşţȩḑḩ", u"cgklnrstedh"},
    {0x328, u"ąęįųǫ", u"aeiuo"},
    {0x32D, u"ḓḙḽṋṱṷ", u"delntu"},
    {0x32E, u"ḫ", u"h"},
    {0x330, u"ḛḭṵ", u"eiu"},
    {0x331, u"ḇḏḵḻṉṟṯẕẖ", u"bdklnrtzh"},
    {0x335, u"đħł", u"dhl"},
    {0x338, u"ø", u"o"},
};

// What a character consists of. `base` is 0 if it cannot be taken apart.
struct LetterParts {
  char16_t base = 0;
  char16_t accent = 0;  // 0: the character is the capital of `base`
};

std::vector<LetterParts> MakeLetterParts() {
  std::vector<LetterParts> parts(0x1F00);
  for (char16_t letter = u'a'; letter <= u'z'; ++letter) parts[letter - u'a' + u'A'].base = letter;
  for (size_t i = 0; i < kCapitals.size(); ++i) parts[kCapitals[i]].base = kSmallLetters[i];
  for (const AccentedLetters& letters : kAccented) {
    for (size_t i = 0; i < letters.with.size(); ++i) parts[letters.with[i]] = {letters.without[i], letters.accent};
  }
  return parts;
}

// A character that counts as other ones, and differs from them only in the last place. Empty: it is none.
std::u16string_view SpelledOut(char32_t character) {
  switch (character) {
    case U'ß':
      return u"s\u036Fs";
    case U'æ':
      return u"a\u036Fe";
    case U'œ':
      return u"o\u036Fe";
    case U'ð':
      return u"d\u036F";
    case U'ς':
      return u"σ";
    case U'\u00A0':
      return u" ";
    default:
      return u"";
  }
}

// 0: the character is ignored. Signs come before digits, and digits before letters.
uint32_t LetterWeight(char32_t character) {
  constexpr uint32_t kAscii = 0x020000;
  constexpr uint32_t kOtherSigns = 0x030000;
  constexpr uint32_t kDigits = 0x200000;
  constexpr uint32_t kLetters = 0x210000;
  if (character >= U'a' && character <= U'z') return kLetters + character;
  if (character < 0xA0) {
    const size_t place = kAsciiOrder.find(static_cast<char>(character));
    if (place == kAsciiOrder.npos) return 0;
    return (place >= kAsciiOrder.find('$') ? kDigits : kAscii) + static_cast<uint32_t>(place);
  }
  const bool is_sign = character < 0xC0 || character == U'×' || character == U'÷' ||
                       (character >= 0x2000 && character < 0x2C00) || (character >= 0x1F000 && character < 0x20000);
  return (is_sign ? kOtherSigns : kLetters) + character;
}

void AppendCharacter(char32_t character, bool is_capital, bool is_variant, CollationWeights* weights) {
  constexpr char kPlain = kBelowAllWeights + 1;
  static const auto* const all_parts = new std::vector<LetterParts>(MakeLetterParts());
  if (const LetterParts parts = character < all_parts->size() ? (*all_parts)[character] : LetterParts();
      parts.base != 0) {
    AppendCharacter(parts.base, is_capital || parts.accent == 0, is_variant, weights);
    if (parts.accent != 0) AppendCharacter(parts.accent, false, false, weights);
  } else if (const std::u16string_view spelled = SpelledOut(character); !spelled.empty()) {
    for (const char16_t part : spelled) AppendCharacter(part, is_capital, true, weights);
  } else if (character >= kFirstAccent && character <= kLastAccent) {
    const size_t place =
        std::min(kAccentOrder.find(static_cast<char16_t>(character)), kAccentOrder.size() + character - kFirstAccent);
    weights->accents += static_cast<char>(kPlain + 1 + place);
  } else if (const uint32_t weight = LetterWeight(character); weight != 0) {
    for (const int shift : {16, 8, 0}) weights->letters += static_cast<char>(weight >> shift);
    weights->accents += kPlain;
    weights->cases += static_cast<char>(kPlain + (is_capital ? 1 : 0));
    weights->variants += static_cast<char>(kPlain + (is_variant ? 1 : 0));
  }
}

}  // namespace

void AppendWeights(char32_t character, CollationWeights* weights) {
  AppendCharacter(character, false, false, weights);
}

}  // namespace terrane::document
