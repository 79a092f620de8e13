terrane_library(frames DEPS common proto OpenSSL::SSL HOT)
