terrane_library(streams DEPS backup)
# librdkafka is loaded at run time (kafka_library.h).
target_include_directories(streams SYSTEM PRIVATE ${RDKAFKA_INCLUDE_DIRS})
target_link_libraries(streams PRIVATE re2::re2 ${CMAKE_DL_LIBS})
