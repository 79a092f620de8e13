# What `cmake --install` installs. Packages.cmake makes Debian packages of it: one of each component.
include(GNUInstallDirs)
set(doc_dir ${CMAKE_INSTALL_DATAROOTDIR}/doc)
set(legal_files ${CMAKE_SOURCE_DIR}/LICENSE ${CMAKE_SOURCE_DIR}/NOTICE)

# Component `terrane`: the programs.
set(programs terrane terrane-meta terrane-shard terrane-proxy)
if(TARGET terrane-node)
  list(APPEND programs terrane-node terrane-mongod)
endif()
install(TARGETS ${programs} RUNTIME COMPONENT terrane)

# Debian's libstdc++ is older than the compiler's, so the programs bring theirs along.
execute_process(COMMAND ${CMAKE_CXX_COMPILER} -print-file-name=libstdc++.so.6 OUTPUT_VARIABLE libstdcxx
                OUTPUT_STRIP_TRAILING_WHITESPACE COMMAND_ERROR_IS_FATAL ANY)
file(REAL_PATH ${libstdcxx} libstdcxx)
set(runtime ${CMAKE_CURRENT_BINARY_DIR}/libstdc++.so.6)
add_custom_command(OUTPUT ${runtime} COMMAND ${CMAKE_STRIP} -o ${runtime} ${libstdcxx} DEPENDS ${libstdcxx})
install(FILES ${runtime} DESTINATION lib/terrane COMPONENT terrane)
set_target_properties(${programs} PROPERTIES INSTALL_RPATH $ORIGIN/../lib/terrane BUILD_WITH_INSTALL_RPATH ON)

set(completion ${CMAKE_CURRENT_BINARY_DIR}/completion/terrane)
add_custom_command(OUTPUT ${completion}
                   COMMAND ${CMAKE_COMMAND} -E make_directory ${CMAKE_CURRENT_BINARY_DIR}/completion
                   COMMAND terrane completion > ${completion}
                   DEPENDS terrane
                   COMMENT "completion of commands in bash")
install(FILES ${completion} DESTINATION ${CMAKE_INSTALL_DATAROOTDIR}/bash-completion/completions COMPONENT terrane)

install(FILES ${CMAKE_SOURCE_DIR}/README.md ${legal_files} DESTINATION ${doc_dir}/terrane COMPONENT terrane)
install(FILES compose.yaml grafana-dashboard.json kubernetes.yaml prometheus-alerts.yml
        DESTINATION ${CMAKE_INSTALL_DATAROOTDIR}/terrane COMPONENT terrane)
install(SCRIPT install_services.cmake COMPONENT terrane)

# Component `development`: Terrane::client and the protos.
add_library(installed_client STATIC)
foreach(library common document frames stubs rpc client proto grpc_stubs)
  target_sources(installed_client PRIVATE $<TARGET_OBJECTS:${library}>)
endforeach()
set_target_properties(installed_client PROPERTIES LINKER_LANGUAGE CXX OUTPUT_NAME terrane EXPORT_NAME client)
target_compile_features(installed_client INTERFACE cxx_std_20)
target_compile_options(installed_client INTERFACE ${TERRANE_CLIENT_OPTIONS})
target_link_libraries(installed_client INTERFACE ${TERRANE_CLIENT_LIBRARIES} bson-1.0 re2 xxhash)
target_include_directories(installed_client INTERFACE $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}/terrane>)

set(cmake_dir ${CMAKE_INSTALL_LIBDIR}/cmake/Terrane)
install(TARGETS installed_client EXPORT TerraneTargets ARCHIVE COMPONENT development)
install(CODE "set(library \"\$ENV{DESTDIR}\${CMAKE_INSTALL_PREFIX}/${CMAKE_INSTALL_LIBDIR}/libterrane.a\")
if(CMAKE_INSTALL_DO_STRIP)
  execute_process(COMMAND ${CMAKE_STRIP} --strip-debug \${library} COMMAND_ERROR_IS_FATAL ANY)
endif()" COMPONENT development)
install(EXPORT TerraneTargets NAMESPACE Terrane:: DESTINATION ${cmake_dir} COMPONENT development)
include(CMakePackageConfigHelpers)
# Programs that ask for an earlier version keep working.
write_basic_package_version_file(TerraneConfigVersion.cmake COMPATIBILITY AnyNewerVersion)
install(FILES TerraneConfig.cmake ../cmake/Re2.cmake ${CMAKE_CURRENT_BINARY_DIR}/TerraneConfigVersion.cmake
        DESTINATION ${cmake_dir} COMPONENT development)

terrane_client_headers(${CMAKE_BINARY_DIR}/client_headers)
install(DIRECTORY ${CMAKE_BINARY_DIR}/client_headers/ DESTINATION ${CMAKE_INSTALL_INCLUDEDIR}/terrane COMPONENT development)
list(JOIN TERRANE_CLIENT_PROTOS "|" protos)
install(DIRECTORY ${CMAKE_BINARY_DIR}/generated/terrane DESTINATION ${CMAKE_INSTALL_INCLUDEDIR}/terrane
        COMPONENT development FILES_MATCHING REGEX "/(${protos})(\\.grpc)?\\.pb\\.h$")
install(DIRECTORY ${CMAKE_SOURCE_DIR}/proto/terrane DESTINATION ${CMAKE_INSTALL_DATAROOTDIR}/terrane/proto
        COMPONENT development FILES_MATCHING REGEX "/(${protos})\\.proto$")
install(FILES ${legal_files} DESTINATION ${doc_dir}/libterrane-dev COMPONENT development)

# Everything that is installed.
add_custom_target(installed ALL DEPENDS ${programs} installed_client ${completion} ${runtime})
include(Packages.cmake)
