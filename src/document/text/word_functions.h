// The functions of ICU and Snowball on whose version the terms of a text depend.
#pragma once

#include <libstemmer.h>
#include <unicode/uchar.h>
#include <unicode/unorm2.h>

#include "document/libraries.h"

namespace terrane::text {

struct WordFunctions {
  // Lives as long as the process. Thread-safe.
  static const WordFunctions& Of(document::Libraries libraries);

  decltype(&u_getUnicodeVersion) unicode_version = &u_getUnicodeVersion;
  decltype(&u_isalnum) is_alphanumeric = &u_isalnum;
  decltype(&u_hasBinaryProperty) has_property = &u_hasBinaryProperty;
  decltype(&u_foldCase) fold_case = &u_foldCase;
  decltype(&unorm2_getNFCInstance) composer = &unorm2_getNFCInstance;
  decltype(&unorm2_getDecomposition) decompose = &unorm2_getDecomposition;
  decltype(&unorm2_normalize) normalize = &unorm2_normalize;
  decltype(&sb_stemmer_new) new_stemmer = &sb_stemmer_new;
  decltype(&sb_stemmer_delete) delete_stemmer = &sb_stemmer_delete;
  decltype(&sb_stemmer_stem) stem = &sb_stemmer_stem;
  decltype(&sb_stemmer_length) length_of_stem = &sb_stemmer_length;
};

}  // namespace terrane::text
