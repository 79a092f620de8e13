# The plugin needs the headers of exactly that clang-tidy which loads it.
find_program(TERRANE_CLANG_TIDY clang-tidy)
if(TERRANE_CLANG_TIDY)
  file(REAL_PATH ${TERRANE_CLANG_TIDY} tidy)
  cmake_path(SET llvm_headers NORMALIZE ${tidy}/../../include)
  add_library(own_code_plugin MODULE EXCLUDE_FROM_ALL own_code_plugin.cc)
  target_include_directories(own_code_plugin SYSTEM PRIVATE ${llvm_headers})
  target_compile_options(own_code_plugin PRIVATE -O0 -g0 -w)
  set_target_properties(own_code_plugin PROPERTIES CXX_STANDARD 17)

  # Parsing these headers would take most of the time of each unit. The clang beside clang-tidy has the same version.
  cmake_path(SET clang NORMALIZE ${tidy}/../clang++)
  list(TRANSFORM TERRANE_RPC_HEADERS REPLACE "(.+)" "#include \\1\n" OUTPUT_VARIABLE includes)
  string(JOIN "" includes ${includes} "#include <gmock/gmock.h>\n")
  file(CONFIGURE OUTPUT headers.h CONTENT "${includes}")
  add_custom_command(OUTPUT headers.pch DEPFILE headers.d
                     COMMAND ${clang} -xc++-header -std=c++20 -Xclang -fno-cxx-modules -fpch-instantiate-templates
                             -DGTEST_HAS_PTHREAD=1 -isystem ${TERRANE_GENERATED}
                             -MD -MF headers.d -MT ${CMAKE_CURRENT_BINARY_DIR}/headers.pch headers.h -o headers.pch
                     DEPENDS ${CMAKE_CURRENT_BINARY_DIR}/headers.h generated_messages)
  add_custom_target(lint_tools DEPENDS own_code_plugin headers.pch)
endif()

# ./dev lint finds what is planted for it.
add_test(NAME lint.PlantedWarningsFail COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/planted_warnings.sh)
add_test(NAME lint.FindsAffectedFiles COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/affected_files.sh)
