# The arrows of docs/internals/architecture.md: compiles one-line files with the include paths of each library.
set(include_dir ${CMAKE_CURRENT_BINARY_DIR}/includes)
get_property(libraries GLOBAL PROPERTY TERRANE_LIBRARIES)
foreach(name ${libraries})
  file(GENERATE OUTPUT ${include_dir}/${name} CONTENT "$<JOIN:$<TARGET_PROPERTY:${name},INCLUDE_DIRECTORIES>,\n>\n")
endforeach()
add_test(NAME build.WrongArrowsFail
         COMMAND /usr/bin/python3 ${CMAKE_CURRENT_SOURCE_DIR}/wrong_arrows.py ${CMAKE_CXX_COMPILER} ${CMAKE_SOURCE_DIR}
                 ${include_dir})
add_test(NAME build.PlantedMistakesFitTheCode COMMAND ${CMAKE_SOURCE_DIR}/tests/mutation/patches_apply.sh)
add_test(NAME build.SkippedTestsAreNamed COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/skipped_tests.sh)
add_test(NAME build.OnlyChosenTestsAreBuilt COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/selected_targets.sh)
add_test(NAME build.OtherSystemsGetAdvice COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/other_system.sh)
add_test(NAME build.EachTestHasItsTurn COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/turns_test.py ${CMAKE_BINARY_DIR})
add_test(NAME build.CompilersFitTheMemory COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/compiler_jobs.sh)
add_test(NAME build.Debian12HasAllPackages COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/packages_exist.sh 12 bookworm)
add_test(NAME build.Debian13HasAllPackages COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/packages_exist.sh 13 trixie)
terrane_quick(build.PlantedMistakesFitTheCode build.SkippedTestsAreNamed build.OnlyChosenTestsAreBuilt build.CompilersFitTheMemory)
