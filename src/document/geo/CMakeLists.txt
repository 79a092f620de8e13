terrane_library(geo DEPS document HOT)
# Indexes store results of this arithmetic, so no compiler may fuse a multiplication with an addition.
target_compile_options(geo PRIVATE -ffp-contract=off)
terrane_share_unit(. sphere)
