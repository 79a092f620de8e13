# Replicas on different processors must compute the same bytes. On arm64, gcc would make `char` unsigned, and would round
# a * b + c only once.
set(TERRANE_PROCESSOR_OPTIONS)
if(CMAKE_SYSTEM_PROCESSOR STREQUAL aarch64)
  set(TERRANE_PROCESSOR_OPTIONS -fsigned-char -ffp-contract=off)
endif()
