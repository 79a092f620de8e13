terrane_library(common DEPS absl::status absl::statusor absl::strings absl::str_format absl::time absl::flat_hash_map absl::synchronization spdlog::spdlog PkgConfig::XXHASH PkgConfig::TOMLPLUSPLUS Threads::Threads
                HOT)
terrane_share_unit(base limits runtime)
# A unit of their own, so that programs with the C++ client link without the libraries that these files need.
set_source_files_properties(${TERRANE_SERVER_FILES} PROPERTIES UNITY_GROUP for_servers)

# The commit that --version names. Apart from `common`, so that a commit relinks mains only.
set(version_file ${CMAKE_BINARY_DIR}/generated/version.cc)
add_custom_target(write_version BYPRODUCTS ${version_file}
  COMMAND ${CMAKE_COMMAND} -DOUTPUT=${version_file} -DSOURCE_DIR=${CMAKE_SOURCE_DIR} -DVERSION=${PROJECT_VERSION}
          -P ${CMAKE_SOURCE_DIR}/cmake/WriteVersion.cmake
  COMMENT "commit for --version")
add_library(version STATIC ${version_file})
add_dependencies(version write_version)
set_target_properties(version PROPERTIES OUTPUT_NAME terrane_version)
target_link_libraries(version PUBLIC common)
