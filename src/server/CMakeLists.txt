# Mains and wiring: the only place that knows everybody.
add_library(server_main STATIC advertise.cc background.cc certificate_watch.cc first_admin.cc http_port.cc open_files.cc
            process_metrics.cc protobuf_log.cc request_memory.cc server_main.cc service_manager.cc start_again.cc
            rotation_signal.cc test_disk.cc)
terrane_units(server_main)
terrane_publish_headers(server_main)
target_link_libraries(server_main PUBLIC access common geo replication rpc text version web)
terrane_precompiled(server_main)
if(NOT TERRANE_SANITIZE)
  target_link_libraries(server_main PUBLIC PkgConfig::JEMALLOC)  # sanitizers have allocators of their own
endif()

add_library(proxy_program STATIC backup_runner.cc mongo_port.cc proxy_program.cc)
target_link_libraries(proxy_program PUBLIC server_main backup console mongo)
terrane_units(proxy_program)
terrane_precompiled(proxy_program)

terrane_program(terrane-meta SOURCES meta_main.cc DEPS server_main metadata)
terrane_program(terrane-shard SOURCES shard_main.cc huge_pages.cc DEPS server_main shard)
terrane_program(terrane-proxy SOURCES proxy_main.cc DEPS proxy_program)
terrane_program(terrane-node SOURCES node_main.cc huge_pages.cc resting_files.cc DEPS proxy_program node)
file(GLOB mongod_sources CONFIGURE_DEPENDS mongod/*.cc)
terrane_program(terrane-mongod SOURCES ${mongod_sources} resting_files.cc DEPS proxy_program node PkgConfig::YAML_CPP)
