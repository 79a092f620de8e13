# The demonstration (`./dev demo`): a program of its own, and one that spoils a document below the API.
add_executable(terrane-demo demo.cc demo_main.cc growth.cc journal.cc loader.cc moves.cc orders.cc packages.cc
                            recount.cc report.cc screen.cc traffic.cc)
terrane_units(terrane-demo)
target_link_libraries(terrane-demo PRIVATE tools client document version)
terrane_precompiled(terrane-demo)
target_compile_definitions(terrane-demo PRIVATE TERRANE_SOURCE_DIR="${CMAKE_SOURCE_DIR}")
add_executable(terrane-plant plant_main.cc)
target_link_libraries(terrane-plant PRIVATE storage document ownership)
set_target_properties(terrane-demo terrane-plant PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)
