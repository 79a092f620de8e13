terrane_library(text DEPS document HOT)
target_link_libraries(text PRIVATE PkgConfig::ICU_COMMON ${STEMMER_LIBRARY})

# Snowball's stop words, from Debian's liblingua-stopwords-perl, and some frequent ones that it lacks.
set(more_DE " dass")
set(more_FR " ceci cela cet cette elles ici ils les leurs quel quelle quelles quels sans soi")
set(lists "#pragma once\n")
foreach(code DA DE EN ES FI FR HU IT NL NO PT RO RU SV)
  execute_process(COMMAND perl -CO -MLingua::StopWords=getStopWords
                          -e "print join ' ', sort keys %{getStopWords('${code}', 'UTF-8')}"
                  OUTPUT_VARIABLE words COMMAND_ERROR_IS_FATAL ANY)
  string(APPEND lists "inline constexpr char kStopWords${code}[] = \"${words}${more_${code}}\";\n")
endforeach()
file(CONFIGURE OUTPUT generated/stop_words.h CONTENT "${lists}")
target_include_directories(text SYSTEM PRIVATE ${CMAKE_CURRENT_BINARY_DIR}/generated)
