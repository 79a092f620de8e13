terrane_library(transfer DEPS ownership HOT)
